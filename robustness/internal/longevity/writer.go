package longevity

import (
	"context"
	"fmt"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/pkg/sleep"
)

const (
	writers = 8
	// sessionInterval paces each writer.
	sessionInterval = 200 * time.Millisecond
	keysPerSession  = 4
)

// writer is a series of clients, one at a time, that own a prefix. No other client writes there, so every response has one correct value.
type writer struct {
	run *run
	id  int
	// written is the number of keys that it has created, and revision that of the last one.
	written, revision int64
	// pending is the rest of the current session. repeated is set if its first step has been tried before.
	pending  []step
	repeated bool

	client *client // nil between connections
	token  string
	dialed int
}

// step is a request and the check of its response. It can be repeated after an error.
type step func(context.Context) error

// work runs the writer's sessions of one round.
func (w *writer) work(ctx context.Context) error {
	began := time.Now()
	for i := range (w.run.Connections + writers - 1) / writers {
		if err := sleep.For(ctx, time.Until(began.Add(time.Duration(i)*sessionInterval))); err != nil {
			return err
		}
		if err := w.session(ctx); err != nil {
			return fmt.Errorf("%s after %d keys: %w", w.prefix(), w.written, err)
		}
	}
	return nil
}

// session connects, replaces the oldest keys, reads them back, and disconnects. It first completes a session that has failed.
func (w *writer) session(ctx context.Context) error {
	defer w.disconnect()
	if len(w.pending) == 0 {
		for range keysPerSession {
			w.pending = append(w.pending, w.grant, w.put, w.revoke)
		}
		w.pending = append(w.pending, w.abandonLease, w.list, w.renew, w.watch)
	}
	for ; len(w.pending) > 0; w.pending = w.pending[1:] {
		if err := retry(ctx, w.attempt); err != nil {
			return err
		}
	}
	w.run.count(&w.run.totals.Connections)
	return nil
}

// attempt tries the next step. After an error, the next attempt goes to another member.
func (w *writer) attempt(ctx context.Context) (err error) {
	if w.client == nil {
		err = w.connect(ctx)
	}
	if err == nil {
		if w.token != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, "token", w.token)
		}
		err = w.pending[0](ctx)
		w.repeated = err != nil
	}
	if err != nil {
		w.disconnect()
	}
	return err
}

// connect connects from a new loopback address, with a new user agent. Every other client logs in; the rest rely on their certificate.
func (w *writer) connect(ctx context.Context) (err error) {
	w.dialed++
	serial, user := w.dialed*writers+w.id, w.run.user.Load()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, byte(1+serial>>16%254), byte(serial>>8), byte(serial))}}
	w.client, err = dial(w.run.member(serial%roles).Endpoint(), user.tls, grpc.WithUserAgent(fmt.Sprint("client-", serial)),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return dialer.DialContext(ctx, "tcp", address)
		}))
	if err != nil || w.dialed%2 == 0 {
		return err
	}
	response, err := w.client.Authenticate(ctx, &pb.AuthenticateRequest{Name: user.name, Password: user.name})
	w.token = response.GetToken()
	return err
}

func (w *writer) disconnect() {
	if w.client != nil {
		w.client.conn.Close()
	}
	w.client, w.token = nil, ""
}
