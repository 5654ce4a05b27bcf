package parity

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// resource is a value of the capacity axis.
type resource struct {
	name       string
	stepPerGiB int
	// add adds n to those that the member has, and returns when it has confirmed them.
	add          func(m *limited, has, n int) error
	tls, sockets bool
	neverRefused bool // it is data, which only the quota limits
}

// The first one always runs.
var resources = []resource{
	{name: "watch-streams", stepPerGiB: 1000, add: addWatchStreams},
	{name: "connections", stepPerGiB: 400, add: addConnections, sockets: true},
	{name: "tls-connections", stepPerGiB: 400, add: addConnections, sockets: true, tls: true},
	{name: "json-watches", stepPerGiB: 400, add: addJSONWatches, sockets: true},
	{name: "keepalive-streams", stepPerGiB: 1000, add: addKeepAliveStreams},
	{name: "watchers", stepPerGiB: 40_000, add: addWatchers},
	{name: "leases", stepPerGiB: 40_000, add: addLeases, neverRefused: true},
	{name: "list-megabytes", stepPerGiB: 40, add: growList},
	{name: "json-list-megabytes", stepPerGiB: 12, add: growJSONList},
}

var watchedKey = []byte("w")

// inPool calls f for 0 to n-1 on 100 goroutines, and returns one of the errors.
func inPool(n int, f func(i int) error) error {
	errs := make([]error, 100)
	var workers sync.WaitGroup
	for w := range errs {
		workers.Go(func() {
			for i := w; i < n && errs[w] == nil; i += len(errs) {
				errs[w] = f(i)
			}
		})
	}
	workers.Wait()
	return cmp.Or(errs...)
}

// open starts n clients. Each returns a function that awaits its next response.
func (m *limited) open(n int, start func() (next func() error, err error)) error {
	checks := make([]func() error, n)
	err := inPool(n, func(i int) (err error) {
		if checks[i], err = start(); err != nil {
			return err
		}
		return checks[i]()
	})
	if err == nil {
		m.checks = append(m.checks, func() error { return inPool(n, func(i int) error { return checks[i]() }) })
	}
	return err
}

// watch opens a stream with a watcher for each key.
func (m *limited) watch(conn *grpc.ClientConn, keys ...[]byte) (next func() error, err error) {
	stream, err := pb.NewWatchClient(conn).Watch(m.ctx)
	if err != nil {
		return nil, err
	}
	go func() {
		for _, key := range keys { // Recv reports any error
			_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: key}}})
		}
	}()
	return func() error {
		response, err := stream.Recv()
		if response.GetCanceled() {
			return errors.New(response.CancelReason)
		}
		return err
	}, nil
}

func addConnections(m *limited, _, n int) error {
	return m.open(n, func() (func() error, error) { return m.watch(m.Conn(m.t), watchedKey) })
}

func addWatchStreams(m *limited, _, n int) error {
	conn := m.Conn(m.t)
	return m.open(n, func() (func() error, error) { return m.watch(conn, watchedKey) })
}

func addWatchers(m *limited, has, n int) error {
	keys := [][]byte{watchedKey}
	for i := 1; i < n; i++ {
		keys = append(keys, fmt.Append(nil, "/services/", has+i))
	}
	next, err := m.watch(m.Conn(m.t), keys...)
	for i := 0; i < n && err == nil; i++ {
		err = next()
	}
	if err == nil {
		m.checks = append(m.checks, next)
	}
	return err
}

func addJSONWatches(m *limited, _, n int) error {
	return m.open(n, func() (func() error, error) {
		body, err := m.request(http.MethodPost, "/v3/watch", `{"create_request":{"key":"dw=="}}`)
		lines := bufio.NewReader(body)
		return func() error {
			line, err := lines.ReadString('\n')
			if err == nil && (!strings.Contains(line, `"result"`) || strings.Contains(line, `"canceled"`)) {
				return errors.New(line)
			}
			return err
		}, err
	})
}

func addKeepAliveStreams(m *limited, _, n int) error {
	leases := pb.NewLeaseClient(m.Conn(m.t))
	lease, err := leases.LeaseGrant(m.ctx, &pb.LeaseGrantRequest{TTL: 3600})
	if err != nil {
		return err
	}
	return m.open(n, func() (func() error, error) {
		stream, err := leases.LeaseKeepAlive(m.ctx)
		return func() error {
			_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: lease.ID}) // Recv reports any error
			_, err := stream.Recv()
			return err
		}, err
	})
}

func addLeases(m *limited, _, n int) error {
	leases := pb.NewLeaseClient(m.Conn(m.t))
	return inPool(n, func(int) error {
		_, err := leases.LeaseGrant(m.ctx, &pb.LeaseGrantRequest{TTL: 3600})
		return err
	})
}

func (m *limited) putMegabytes(has, n int) (err error) {
	value := make([]byte, 100_000)
	for i := 10 * has; i < 10*(has+n) && err == nil; i++ {
		_, err = m.kv.Put(m.ctx, &pb.PutRequest{Key: fmt.Append(nil, "k", i), Value: value})
	}
	return err
}

func growList(m *limited, has, n int) error {
	if err := m.putMegabytes(has, n); err != nil {
		return err
	}
	_, err := m.kv.Range(m.ctx, &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")})
	return err
}

func growJSONList(m *limited, has, n int) error {
	if err := m.putMegabytes(has, n); err != nil {
		return err
	}
	return m.fetch(http.MethodPost, "/v3/kv/range", `{"key":"aw==","range_end":"bA=="}`)
}

// request returns the body of a successful response. The end of the test closes it.
func (m *limited) request(method, path, body string) (io.Reader, error) {
	request, err := http.NewRequestWithContext(m.ctx, method, m.ClientURL+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := m.web.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, errors.Join(errors.New(response.Status), response.Body.Close())
	}
	return response.Body, nil
}

func (m *limited) fetch(method, path, body string) error {
	response, err := m.request(method, path, body)
	if err == nil {
		_, err = io.Copy(io.Discard, response)
	}
	return err
}
