package sim

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"time"

	"quoin.dev/server/member"
)

// The faults in this file make a minority lose data, concurrently with all other faults. They apply only where the loss can be detected, so
// every check still holds, and the cluster must recover by itself. disaster.go has no such limits.

// preconditionTimeout bounds how long a fault waits for its precondition, such as that all members know its victim.
const preconditionTimeout = 5 * time.Second

// wipe gives a member an empty volume.
func wipe(m *machine, s injection) {
	m.loseData(func() bool {
		if !m.awaitKnown() {
			return false
		}
		takeDown(m, s, func() { m.swapVolume(m.newVolume()) })
		return true
	})
}

// rollback copies a member's volume, lets the member continue, and then restores the copy.
func rollback(m *machine, s injection) {
	m.loseData(func() bool {
		old := m.copyVolume()
		takeDown(m, injection{}, m.kill)
		time.Sleep(s.duration)
		if !m.awaitKnown() {
			return false
		}
		takeDown(m, injection{duration: rand.N(time.Second)}, func() { m.swapVolume(old) })
		return true
	})
}

// restoreOne restores a member from a snapshot while the others continue. It must stay out until the operator empties its volume.
func restoreOne(m *machine, s injection) {
	m.loseData(func() bool {
		snapshot, err := m.saveSnapshot()
		if err != nil || !m.awaitKnown() {
			return false
		}
		m.world.twoIDs = m.world.twoIDs || m.joined
		takeDown(m, injection{}, func() { m.swapVolume(m.restoredVolume(snapshot, m.peers, 0)) })
		time.Sleep(s.duration)
		takeDown(m, injection{}, func() { m.swapVolume(m.newVolume()) })
		return true
	})
}

// loseData is like impair, for faults after which the victim may look like a new member.
func (m *machine) loseData(fault func() (hit bool)) {
	initial := m.world.machines[:m.world.setup.Members]
	// A majority of the initial members would bootstrap again if they found each other first, however much the cluster has grown.
	m.impair(func() bool { return (m.joined || impairedAreMinority(initial)) && fault() })
}

// impair runs a fault if the intact members remain a majority, and waits until the victim votes again.
func (m *machine) impair(fault func() (hit bool)) {
	w := m.world
	if m.impaired || !w.reconfiguring.TryRLock() {
		return
	}
	defer w.reconfiguring.RUnlock()
	m.impaired = true
	defer func() { m.impaired = false }()
	if !m.inCluster || !impairedAreMinority(w.members()) || !fault() {
		return
	}
	if m.joined {
		m.listPeers() // the members that it joined may all have been removed
	}
	w.retry(m.name+" to rejoin", reconfigTimeout, func() error {
		return m.call(serves)
	})
}

func impairedAreMinority(machines []*machine) bool {
	impaired := 0
	for _, m := range machines {
		if m.impaired {
			impaired++
		}
	}
	return 2*impaired < len(machines)
}

// awaitKnown waits until every intact member has saved a report from the member's current process.
func (m *machine) awaitKnown() bool {
	for deadline := time.Now().Add(m.world.setup.stretch(preconditionTimeout)); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		p := m.process
		if p != nil && !slices.ContainsFunc(m.world.members(), func(other *machine) bool { return !other.impaired && !other.knows(p) }) {
			return true
		}
	}
	return false
}

// sighting is the moment at which a member accepted a report.
type sighting struct {
	witness      *process
	segmentSyncs int
}

// knows reports whether a member has saved the identity of a process. It must do so before its next write to the WAL. The write that
// was in progress may take four syncs, if it starts a new segment.
func (m *machine) knows(p *process) bool {
	const syncsInProgress = 4
	s, seen := p.sightings[m]
	return seen && s.witness.segmentSyncs > s.segmentSyncs+syncsInProgress
}

// trackReports wraps the peer handler of a process to fill in process.sightings.
func (p *process) trackReports(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/quoin/lineage" {
			handler.ServeHTTP(w, r)
			return
		}
		response := &statusRecorder{ResponseWriter: w}
		handler.ServeHTTP(response, r)
		for _, m := range p.machine.world.machines {
			from := m.process
			if from == nil || response.status != 0 || p.machine.impaired {
				continue
			}
			if from.sightings[p.machine].witness != p && !p.machine.knows(from) && from.dialed(r.RemoteAddr) {
				from.sightings[p.machine] = sighting{p, p.segmentSyncs}
			}
		}
	})
}

// dialed reports whether the process has opened a connection from an address.
func (p *process) dialed(address string) bool {
	return slices.ContainsFunc(p.sockets, func(socket io.Closer) bool {
		c, ok := socket.(net.Conn)
		return ok && c.LocalAddr().String() == address
	})
}

// statusRecorder records the status of a response. The status stays 0 for an implicit 200 OK.
type statusRecorder struct {
	http.ResponseWriter
	status int
}

func (s *statusRecorder) WriteHeader(status int) {
	s.status = status
	s.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (s *statusRecorder) Unwrap() http.ResponseWriter { return s.ResponseWriter }

// serves returns nil if a member has published itself, votes, and serves a linearizable read.
func serves(ctx context.Context, running *member.Member) error {
	select {
	case <-running.Ready():
	case <-ctx.Done():
		return errors.Join(errors.New("it is not ready"), running.NotFounded())
	}
	if err := running.NotFounded(); err != nil {
		return err
	}
	return running.ReadLatest(ctx)
}
