package grpcproxy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/client/naming/endpoints"
	"quoin.dev/pkg/sleep"
	"quoin.dev/proxy/internal/upstream"
)

// errLeaseLost ends a registration whose lease was not renewed in time.
var errLeaseLost = errors.New("the registration lease expired")

// unregisterTimeout bounds how long a stopping proxy tries to unregister.
const unregisterTimeout = time.Second

// registerPause is the delay before retrying a registration or the watch of the other proxies.
const registerPause = time.Second

// memberServer returns the proxies from MemberList, so that clients that auto-sync their endpoints keep using the proxies.
// Membership changes are forwarded to the cluster.
type memberServer struct {
	pb.UnimplementedClusterServer
	cluster pb.ClusterClient
	self    *pb.Member

	mu    sync.Mutex // guards known
	known endpoints.Key2EndpointMap
}

func newMemberServer(c *cluster, advertised string) *memberServer {
	name, _ := os.Hostname() // the name only keeps the member from looking unstarted
	self := &pb.Member{Name: cmp.Or(name, "proxy"), ClientURLs: []string{advertised}}
	return &memberServer{cluster: pb.NewClusterClient(c), self: self, known: endpoints.Key2EndpointMap{}}
}

// MemberList implements pb.ClusterServer. It calls the cluster for the header, by which clients identify the cluster. The call
// also makes MemberList fail while the cluster is unreachable.
func (s *memberServer) MemberList(ctx context.Context, r *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	resp, err := s.cluster.MemberList(upstream.Forward(ctx), r)
	if err != nil {
		return nil, err
	}
	return &pb.MemberListResponse{Header: resp.Header, Members: s.proxies()}, nil
}

// registered returns the registered proxies, sorted by key.
func (s *memberServer) registered() []endpoints.Endpoint {
	s.mu.Lock()
	defer s.mu.Unlock()
	var list []endpoints.Endpoint
	for _, key := range slices.Sorted(maps.Keys(s.known)) {
		list = append(list, s.known[key])
	}
	return list
}

// proxies returns the registered proxies and this one, sorted by address.
func (s *memberServer) proxies() []*pb.Member {
	list := []*pb.Member{s.self}
	for _, e := range s.registered() {
		if e.Addr == s.self.ClientURLs[0] {
			continue
		}
		list = append(list, &pb.Member{Name: registeredName(e), ClientURLs: []string{e.Addr}})
	}
	slices.SortStableFunc(list, func(a, b *pb.Member) int { return cmp.Compare(a.ClientURLs[0], b.ClientURLs[0]) })
	return list
}

// proxyInfo is the metadata that a proxy registers with its address. It is stored as JSON in a string.
type proxyInfo struct {
	Name string `json:"name"`
}

func registeredName(e endpoints.Endpoint) string {
	var info proxyInfo
	if text, ok := e.Metadata.(string); ok {
		_ = json.Unmarshal([]byte(text), &info) // on error, the address serves as the name
	}
	return cmp.Or(info.Name, e.Addr)
}

// follow keeps the list of registered proxies up to date until ctx ends.
func (s *memberServer) follow(ctx context.Context, manager endpoints.Manager, log *zap.Logger) {
	for {
		changes, err := manager.NewWatchChannel(ctx)
		if err != nil && ctx.Err() == nil {
			log.Warn("failed to watch the registered proxies; retrying", zap.Error(err))
		}
		if err == nil {
			for updates := range changes {
				s.update(updates)
			}
		}
		if sleep.For(ctx, registerPause) != nil {
			return
		}
	}
}

func (s *memberServer) update(updates []*endpoints.Update) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range updates {
		if u.Op == endpoints.Delete {
			delete(s.known, u.Key)
		} else {
			s.known[u.Key] = u.Endpoint
		}
	}
}

// register keeps this proxy registered until ctx ends, and then unregisters it.
func (s *memberServer) register(ctx context.Context, c *client.Client, manager endpoints.Manager, prefix string, ttl int, log *zap.Logger) {
	for {
		err := s.registerOnce(ctx, c, manager, prefix, ttl)
		if ctx.Err() != nil {
			return
		}
		log.Warn("failed to register this proxy; retrying", zap.String("prefix", prefix), zap.Error(err))
		if sleep.For(ctx, registerPause) != nil {
			return
		}
	}
}

// registerOnce registers this proxy and blocks until the registration ends.
func (s *memberServer) registerOnce(ctx context.Context, c *client.Client, manager endpoints.Manager, prefix string, ttl int) error {
	lease, err := c.Grant(ctx, int64(ttl))
	if err != nil {
		return err
	}
	defer func() { // revoking the lease unregisters the proxy
		ctx, cancel := context.WithTimeout(c.Ctx(), unregisterTimeout)
		defer cancel()
		_, _ = c.Revoke(ctx, lease.ID) // on error, the lease expires
	}()
	renewals, err := c.KeepAlive(ctx, lease.ID)
	if err != nil {
		return err
	}
	address := s.self.ClientURLs[0]
	info, err := json.Marshal(proxyInfo{s.self.Name})
	if err != nil {
		return err
	}
	e := endpoints.Endpoint{Addr: address, Metadata: string(info)}
	if err := manager.AddEndpoint(ctx, prefix+"/"+address, e, client.WithLease(lease.ID)); err != nil {
		return err
	}
	for range renewals { // until ctx ends or the lease expires
	}
	return errLeaseLost
}
