package budget

import (
	"context"
	"crypto/rand"
	"sync"
)

// TicketKey is the gRPC metadata key under which the JSON gateway names the Relay of a call.
const TicketKey = "quoin-relay"

// relayCopies is how often a relayed response is in memory at its peak: as frames, in one piece, decoded, and as JSON.
// A watch stream shares the frames, and is done with the piece while it waits for its client.
const relayCopies, relayEventCopies = 4, 3

// Relay is the hold of an HTTP request that the JSON gateway forwards to the gRPC server. The server charges its responses to it,
// and they stay charged until the gateway has written them.
type Relay struct {
	Hold
	ticket string

	sizesMu sync.Mutex
	sizes   []int64 // of the responses that the gateway has yet to write, oldest first
}

// NewRelay begins a relayed call, which the caller must Close. Error: ErrBusy.
func (c *Client) NewRelay(kind Kind, resetter Resetter) (*Relay, error) {
	r := &Relay{Hold: Hold{copies: relayCopies, stall: stall{relayed: true}}, ticket: rand.Text()}
	if kind == Watch {
		r.copies = relayEventCopies
	}
	if err := c.Begin(&r.Hold, kind, resetter); err != nil {
		return nil, err
	}
	c.b.relays.Store(r.ticket, r)
	return r, nil
}

// Relay returns the open relay with the given ticket, or nil.
func (b *Budget) Relay(ticket string) *Relay {
	found, _ := b.relays.Load(ticket)
	r, _ := found.(*Relay)
	return r
}

// Ticket returns a name for the relay that clients cannot guess.
func (r *Relay) Ticket() string { return r.ticket }

// Forward charges a response that the server sends to the gateway.
func (r *Relay) Forward(bytes int64) {
	r.Sending(bytes, 0)
	r.sizesMu.Lock()
	defer r.sizesMu.Unlock()
	r.sizes = append(r.sizes, bytes)
}

// Written releases the oldest response.
func (r *Relay) Written() {
	r.sizesMu.Lock()
	defer r.sizesMu.Unlock()
	if len(r.sizes) > 0 {
		r.Sent(r.sizes[0])
		r.sizes = r.sizes[1:]
	}
}

// Close releases everything.
func (r *Relay) Close() {
	r.client.b.relays.Delete(r.ticket)
	r.Release()
}

type clientKey struct{}

// WithClient returns the context for the requests of an HTTP connection.
func WithClient(ctx context.Context, c *Client) context.Context {
	return context.WithValue(ctx, clientKey{}, c)
}

// ClientOf returns the account that WithClient stored, or nil.
func ClientOf(ctx context.Context) *Client {
	c, _ := ctx.Value(clientKey{}).(*Client)
	return c
}
