package watches

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/human"
)

const (
	// intakeCopies is how often a response is in memory until its events are published: as frames or in one piece, decoded, and encoded.
	intakeCopies = 3
	// unchargedBytes is the size up to which a response does not wait for memory. That includes all without events.
	unchargedBytes = 256
	// tooLargeText begins the reason for canceling a watch whose next revision can never fit.
	tooLargeText = "the events of one revision exceed the memory limit of the proxy"
)

// intake turns the responses of one upstream stream into batches, and holds their memory meanwhile.
type intake struct {
	feed      *feed
	partial   *batch // a revision whose last fragment has not arrived
	bytes     int64  // charged for the current response, and for partial
	overdraws bool   // it has memory.overdraft
}

// admit is an upstream.Admit.
func (in *intake) admit(ctx context.Context, bytes int64) error {
	in.feed.recordResponse(bytes)
	if bytes <= unchargedBytes {
		return nil
	}
	f, m := in.feed, &in.feed.server.memory
	bytes *= intakeCopies
	if most := m.capacity.Load(); in.bytes+bytes > most {
		return status.Errorf(codes.ResourceExhausted, "%s: they need at least %s, and the proxy allows %s; give it more memory",
			tooLargeText, human.Bytes(uint64(in.bytes+bytes)), human.Bytes(uint64(most)))
	}
	f.mu.Lock()
	class := live
	if f.catchUp {
		class = behind
	}
	f.mu.Unlock()
	if !m.tryTake(class, bytes) {
		if err := in.wait(ctx, class, bytes); err != nil {
			return err
		}
	}
	in.bytes += bytes
	return nil
}

// wait charges bytes once there is memory for them.
func (in *intake) wait(ctx context.Context, c class, bytes int64) error {
	in.feed.setStarved(true)
	defer in.feed.setStarved(false)
	m := &in.feed.server.memory
	if in.bytes == 0 && bytes <= m.level(c)/2 {
		return m.take(ctx, c, bytes)
	}
	if err := in.overdraw(ctx); err != nil {
		return err
	}
	m.add(bytes)
	return nil
}

func (f *feed) setStarved(starved bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.starved = starved
}

// overdraw lets one feed at a time exceed the limit. A revision cannot be split, and feeds that each hold a part of one would wait for
// each other forever.
func (in *intake) overdraw(ctx context.Context) error {
	if in.overdraws {
		return nil
	}
	m := &in.feed.server.memory
	select {
	case m.overdraft <- struct{}{}:
		in.overdraws = true
	case <-ctx.Done():
		return ctx.Err()
	}
	if in.bytes > 0 {
		return nil
	}
	return m.take(ctx, live, 0) // what the last one took must be returned first
}

// settle returns the memory of the responses so far, except for a partial revision. That may be copied as it grows.
func (in *intake) settle() {
	if in.partial == nil {
		in.release()
		return
	}
	kept := min(in.bytes, 2*int64(in.partial.size()))
	in.feed.server.memory.add(kept - in.bytes)
	in.bytes = kept
}

// release returns all memory.
func (in *intake) release() {
	m := &in.feed.server.memory
	if in.bytes > 0 {
		m.add(-in.bytes)
	}
	if in.overdraws {
		<-m.overdraft
	}
	in.bytes, in.overdraws = 0, false
}

// add returns the revisions above seen that are complete.
func (in *intake) add(r *pb.WatchResponse, seen int64) (batches []*batch, err error) {
	header := encodeHeader(r.Header)
	for events := r.Events; len(events) > 0; {
		revision, n := events[0].Kv.GetModRevision(), 1
		for n < len(events) && events[n].Kv.GetModRevision() == revision {
			n++
		}
		if revision > seen {
			if in.partial != nil && in.partial.revision != revision {
				batches, in.partial = append(batches, in.partial), nil
			}
			if in.partial == nil {
				in.partial = &batch{revision: revision, header: header}
			}
			if err := in.partial.add(events[:n]); err != nil {
				return nil, err
			}
		}
		events = events[n:]
	}
	if in.partial != nil && !r.Fragment {
		batches, in.partial = append(batches, in.partial), nil
	}
	return batches, nil
}
