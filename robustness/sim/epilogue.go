package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/mvccpb"

	"quoin.dev/server/member"
	"quoin.dev/storage/mvcc"
	"quoin.dev/storage/state/apply"
)

// Epilogue is what follows the plan of a run, after the clients have stopped and the record is complete. Each has its own checks.
type Epilogue string

const (
	// Disaster is an outage in which any number of members lose their volumes.
	Disaster Epilogue = "disaster"
	// Fork is a disaster after which a majority starts a second history before the intact members return.
	Fork Epilogue = "fork"
	// Quiet is a series of events that lose nothing, in a cluster with few writes.
	Quiet Epilogue = "quiet"
	// Growth adds members to a cluster of one, and then replaces the volume of the first.
	Growth Epilogue = "growth"
	// Crashes is a series of requests of all kinds, with a crash right after each acknowledgement.
	Crashes Epilogue = "crashes"
	// Stall lets a member get ahead of its disk while it serves clients, and then cuts the power.
	Stall Epilogue = "stall"
	// Handover gives the leader, a follower or all members one lasting fault, and expects a handover only in the first case.
	Handover Epilogue = "handover"
)

const keyPrefix = "epilogue/"

type keys map[string]bool

// keyWriter writes the keys of an epilogue. It writes each key once.
type keyWriter struct {
	*world
	// written holds the keys whose writes were acknowledged.
	written keys
}

func (w *world) newKeyWriter() keyWriter { return keyWriter{w, keys{}} }

// playEpilogue runs the epilogue, if there is one. All members must be down.
func (w *world) playEpilogue() {
	kind := w.setup.Epilogue
	if kind == "" || w.failed() {
		return
	}
	if kind == Growth && w.reconfigured() || kind == Fork && len(w.members()) < 3 {
		kind = Disaster // it has already grown, or a majority would include every member
	}
	if kind == Handover && len(w.members()) < 3 {
		kind = Quiet
	}
	for _, m := range w.members() {
		// The checks of the run read the original volume and log.
		m.swapVolume(m.copyVolume())
		m.createLog(m.name + ".epilogue.log")
	}
	if (w.setup.slow() || w.setup.Reorder) && !w.playSteady() {
		return
	}
	switch kind {
	case Crashes:
		w.playCrashes()
	case Disaster:
		w.playDisaster()
	case Fork:
		w.playFork()
	case Quiet:
		w.playQuiet()
	case Growth:
		w.playGrowth()
	case Stall:
		w.playStall()
	case Handover:
		w.playHandover()
	}
}

func (w *world) failed() bool { return len(w.violations) > 0 }

// logAll writes a message to the server log of every member.
func (w *world) logAll(format string, args ...any) {
	for _, m := range w.members() {
		m.logger.Info("sim: " + fmt.Sprintf(format, args...))
	}
}

func anyOf[T any](choices ...T) T { return choices[rand.IntN(len(choices))] }

func shuffled(machines []*machine) []*machine {
	all := slices.Clone(machines)
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

func without(machines []*machine, m *machine) []*machine {
	return slices.DeleteFunc(slices.Clone(machines), func(other *machine) bool { return other == m })
}

// release undoes holdDown, so that the members start again.
func release(machines ...*machine) {
	for _, m := range machines {
		m.holds = 0
	}
}

// awaitRejoined gives serving members that have just rejoined the time to persist that. From then on they must not lose data.
func (w *world) awaitRejoined(members []*machine) {
	w.sleep(lineageExchangeTime)
	for _, m := range members {
		m.swapped = false
	}
}

// holdDown kills members, and keeps them down until they are released.
func holdDown(machines ...*machine) {
	for _, m := range machines {
		m.holds = 1
		m.kill()
	}
}

// write writes a few new keys through some of the given members.
func (l keyWriter) write(through []*machine) bool {
	for range 1 + rand.IntN(12) {
		if !l.retry("a write", recoveryTimeout, func() error { return l.writeOnce(anyOf(through...)) }) {
			return false
		}
	}
	return true
}

// expectServed verifies that each of the members serves all written keys.
func (l keyWriter) expectServed(members []*machine) bool {
	for _, m := range members {
		l.retry(m.name+" to serve", recoveryTimeout, func() error {
			acknowledged := maps.Clone(l.written) // writes may still be in flight
			found, _, err := m.read()
			if missing := missingKeys(found, acknowledged); err == nil && len(missing) > 0 {
				l.violation(checkOnlyCopy, "expected %s to serve every write that its cluster acknowledged, found it without %v", m.name, missing)
			}
			return err
		})
	}
	return !l.failed()
}

// expectRefusal verifies that a member serves no keys, and that it soon reports the given reason.
func (w *world) expectRefusal(m *machine, reason error) bool {
	return w.retry(m.name+" to report that its history differs", recoveryTimeout, func() error {
		err := m.call(func(ctx context.Context, running *member.Member) error {
			if err := running.NotFounded(); err != nil {
				return err
			}
			return serves(ctx, running)
		})
		if err == nil {
			w.violation(checkHistory, "expected %s to refuse because its history differs, found that it serves", m.name)
		}
		if m.displaced || errors.Is(errors.Join(append(m.status().Unwell, err)...), reason) {
			return nil
		}
		return err
	}) && !w.failed()
}

func (w *world) newKey() string {
	w.puts++
	return fmt.Sprint(keyPrefix, w.puts)
}

// put writes a new key.
func (m *machine) put() (key string, err error) {
	key = m.world.newKey()
	return key, m.propose(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key)}})
}

func (m *machine) propose(request *pb.InternalRaftRequest) error {
	return m.proposeWith(m.world.submit, request)
}

type submitFunc func(context.Context, *member.Member, *pb.InternalRaftRequest) error

func (m *machine) proposeWith(submit submitFunc, request *pb.InternalRaftRequest) error {
	return m.call(func(ctx context.Context, running *member.Member) error {
		if err := running.NotFounded(); err != nil {
			return err
		}
		return submit(ctx, running, request)
	})
}

// status returns the member's status, or the zero value if it does not respond.
func (m *machine) status() (s member.Status) {
	_ = m.call(func(_ context.Context, running *member.Member) error {
		s = running.Status()
		m.noteShown(s)
		return nil
	})
	return s
}

// leads reports whether the member takes itself for the leader.
func (m *machine) leads() bool {
	leader := m.status().Leader
	return m.isRunning() && leader == m.process.member.ID
}

// repeat calls f in the background, with a pause after each call. stop waits for the last one.
func repeat(pause time.Duration, f func()) (stop func()) {
	stopped, done := false, make(chan struct{})
	go func() {
		defer close(done)
		for ; !stopped; time.Sleep(around(pause)) {
			f()
		}
	}()
	return func() {
		stopped = true
		<-done
	}
}

// read returns the keys of the epilogue at a member, linearizably, and their revision.
func (m *machine) read() (found keys, revision int64, err error) {
	read := keys{}
	err = m.call(func(ctx context.Context, running *member.Member) error {
		if err := serves(ctx, running); err != nil {
			return err
		}
		err := running.Read(func(s *apply.State) error {
			_, err := s.KV.Range(ctx, []byte(keyPrefix), []byte(keyPrefix+"~"), mvcc.RangeOptions{}, func(row []byte) error {
				var kv mvccpb.KeyValue
				err := kv.UnmarshalVT(row)
				read[string(kv.Key)], revision = true, max(revision, kv.ModRevision)
				return err
			})
			return err
		})
		if err == nil {
			m.compareRules(running, read)
		}
		return err
	})
	return read, revision, err
}
