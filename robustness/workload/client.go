package workload

import (
	"context"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc"

	"quoin.dev/pkg/sleep"
)

// client is a goroutine that makes sequential calls, to one member at a time.
type client struct {
	w  *Workload
	id int
	// calls is the parent context of the client's calls.
	calls context.Context

	// The random source is reseeded at every step, from the seed and the step number. So a response can change the contents of a later
	// request, but not the kind of step.
	seed, step uint64
	source     *rand.PCG
	random     *rand.Rand

	rate    float64       // steps per second; 0 is unlimited
	due     time.Time     // when the next step is due
	timeout time.Duration // timeout of all calls; 0 picks a random one for each
	written int           // number of values generated

	target Target
	pinned bool // the client never switches targets
	conn   *grpc.ClientConn

	user, password, token string
}

// clientFunc is the main loop of a client. It runs until next returns false.
type clientFunc func(c *client)

func (w *Workload) client(seed uint64) *client {
	source := rand.NewPCG(seed, 0)
	c := &client{
		w: w, id: w.opts.Recorder.newClient(), calls: w.calls, seed: seed, source: source, random: rand.New(source),
		user: w.opts.User, password: w.opts.Password,
	}
	if w.opts.Patient {
		c.timeout = longTimeout
	}
	return c
}

// seedOf derives the seed of the i-th client of a kind. The seed does not depend on which other kinds run.
func seedOf(seed uint64, kind string, i int) uint64 {
	h := fnv.New64a()
	_, _ = fmt.Fprintf(h, "%d %s %d", seed, kind, i)
	return h.Sum64()
}

func (c *client) run(f clientFunc) {
	defer c.disconnect()
	f(c)
}

// next waits until the next step is due. It returns false once the workload has stopped.
func (c *client) next() bool { return c.pause(time.Until(c.advance())) }

// advance starts a new step, reseeds the random source, and returns when the step is due.
func (c *client) advance() time.Time {
	c.step++
	c.source.Seed(c.seed, c.step)
	now := time.Now()
	if c.rate > 0 {
		c.due = c.due.Add(time.Duration((0.5 + c.random.Float64()) / c.rate * float64(c.w.opts.stretch(time.Second))))
	}
	if c.due.Before(now) {
		c.due = now // do not catch up on missed steps
	}
	return c.due
}

// pause waits for d. It returns false if the workload has stopped or the recorder is full.
func (c *client) pause(d time.Duration) bool {
	if c.w.opts.Recorder.full() {
		return false
	}
	return sleep.For(c.w.load, d) == nil
}

// between returns a random duration from least to most.
func (c *client) between(least, most time.Duration) time.Duration {
	return least + time.Duration(c.random.Int64N(int64(most-least)+1))
}

// chance returns true with probability 1/n.
func (c *client) chance(n int) bool { return c.random.IntN(n) == 0 }

// value returns a value that is unique across all clients.
func (c *client) value() string {
	c.written++
	return fmt.Sprintf("c%d-%06d", c.id, c.written)
}

// lease returns a unique lease ID, with the client in the upper 32 bits and the step number in the lower 32 bits.
func (c *client) lease() int64 { return int64(c.id+1)<<32 | int64(c.step&0xffffffff) }

// connection returns the connection to the current target, and creates it if necessary.
func (c *client) connection() *grpc.ClientConn {
	if c.target.Name == "" {
		c.target = c.w.otherTarget(c.random, "")
	}
	if c.conn == nil {
		c.conn = connect(c.target.Endpoint, c.w.opts)
	}
	return c.conn
}

func (c *client) disconnect() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

// switchTarget switches to another member, unless the client is pinned.
func (c *client) switchTarget() {
	if !c.pinned {
		c.disconnect()
		c.target = c.w.otherTarget(c.random, c.target.Name)
		c.token = ""
	}
}
