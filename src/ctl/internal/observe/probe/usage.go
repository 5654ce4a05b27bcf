package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/api/usagepb"
	"quoin.dev/client"
	"quoin.dev/client/pages"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

// usageWait bounds how long a diagnosis waits for the consumers, which it can do without.
const usageWait = 2 * time.Second

// ErrUnsupported means that a member lacks a request: it is etcd, an older quoin, or a proxy.
var ErrUnsupported = errors.New("the member does not report its usage")

// Members runs the part of a round that needs no quorum. It fails unless the endpoints return the member list of one cluster.
func (p *Prober) Members() ([]diagnosis.Member, error) {
	f, err := p.authenticated(func() (diagnosis.Facts, error) { return p.discover(nil) })
	if err == nil && f.Split != "" {
		return nil, fmt.Errorf("the endpoints belong to different clusters (%s); list the endpoints of only one cluster", f.Split)
	}
	if err == nil && len(f.Members) == 0 {
		err = errors.New(f.Read)
	}
	return f.Members, err
}

// Top sets Top of the members that have responded in this round, and returns each member's error.
func (p *Prober) Top(members []diagnosis.Member, request *usagepb.TopRequest, timeout time.Duration) []error {
	ctx, cancel := p.requestContext(timeout)
	defer cancel()
	errs := make([]error, len(members))
	var asking sync.WaitGroup
	for i := range members {
		m := &members[i]
		if m.Status == nil {
			errs[i] = errors.New(m.Trouble)
			continue
		}
		t := p.target(m.Endpoint)
		if errs[i] = t.noUsage; errs[i] != nil {
			continue
		}
		c, err := p.connect(t)
		if errs[i] = err; err != nil {
			continue
		}
		asking.Go(func() {
			m.Top, err = usagepb.NewUsageClient(c.ActiveConnection()).Top(ctx, request)
			errs[i] = usageError(c, err)
		})
	}
	asking.Wait()
	for i, err := range errs {
		p.auth.check(err)
		if errors.Is(err, ErrUnsupported) || errors.Is(err, rpctypes.ErrPermissionDenied) {
			p.target(members[i].Endpoint).noUsage = err
		}
	}
	return errs
}

// Space asks a member what fills its database.
func (p *Prober) Space(m diagnosis.Member, timeout time.Duration) (*usagepb.SpaceResponse, error) {
	c, err := p.connect(p.target(m.Endpoint))
	if err != nil {
		return nil, err
	}
	ctx, cancel := p.requestContext(timeout)
	defer cancel()
	space, err := usagepb.NewUsageClient(c.ActiveConnection()).Space(ctx, &usagepb.SpaceRequest{})
	return space, usageError(c, err)
}

// Scan measures the current keys of a member without the Usage service by reading them all, a page at a time.
func (p *Prober) Scan(m diagnosis.Member) (*usagepb.SpaceResponse, error) {
	c, err := p.connect(p.target(m.Endpoint))
	if err != nil {
		return nil, err
	}
	reader := pages.New(func(_ context.Context, key string, opts ...client.OpOption) (*client.GetResponse, error) {
		ctx, cancel := p.requestContext(p.timeout)
		defer cancel()
		return c.Get(ctx, key, opts...)
	}, "", 0, client.WithSerializable())
	var builder usagepb.SpaceBuilder
	for {
		page, err := reader.Next(p.cfg.Context)
		if errors.Is(err, io.EOF) {
			space := builder.Response()
			space.Header = &pb.ResponseHeader{Revision: reader.Revision()}
			return space, nil
		}
		if err != nil {
			return nil, err
		}
		for _, kv := range page.Kvs {
			builder.Add(kv.Key, int64(kv.SizeVT()), 0, 0)
		}
	}
}

func usageError(c *client.Client, err error) error {
	switch code := status.Code(err); {
	case err == nil:
		return nil
	case code == codes.Unimplemented:
		return ErrUnsupported
	case code == codes.DeadlineExceeded:
		return context.DeadlineExceeded
	case isRejection(err):
		return rpctypes.Error(err)
	}
	return errors.New(explainTransport(failureCause(c, err)))
}

// probeUsage finds the top consumers for a diagnosis. It ignores failures, such as that the user is not root.
func (p *Prober) probeUsage(f *diagnosis.Facts) {
	timeout := min(p.timeout, usageWait)
	p.Top(f.Members, &usagepb.TopRequest{}, timeout)
	if i := slices.IndexFunc(f.Members, func(m diagnosis.Member) bool { return m.Top != nil && m.Full() }); i >= 0 {
		f.Members[i].Space, _ = p.Space(f.Members[i], timeout)
	}
}
