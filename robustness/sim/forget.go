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

// The faults in this file make a minority forget, among all other faults. They hit only where the loss can be noticed, so every
// check still applies, and the cluster must heal by itself. disaster.go has no such limits.

// meetTimeout is how long a fault waits for its victim to be known to all members.
const meetTimeout = 5 * time.Second

// wipe gives a member an empty volume.
func wipe(m *machine, s strike) {
	m.forget(func() bool {
		if !m.awaitKnown() {
			return false
		}
		takeDown(m, s, func() { m.swapVolume(m.newVolume()) })
		return true
	})
}

// rollback takes a copy of a member's volume, lets the member go on, and puts the copy back.
func rollback(m *machine, s strike) {
	m.forget(func() bool {
		old := m.copyVolume()
		takeDown(m, strike{}, m.kill)
		time.Sleep(s.duration)
		if !m.awaitKnown() {
			return false
		}
		takeDown(m, strike{duration: rand.N(time.Second)}, func() { m.swapVolume(old) })
		return true
	})
}

// restoreOne restores a member from a snapshot while the others continue. It must stay out until the operator empties its volume.
func restoreOne(m *machine, s strike) {
	m.forget(func() bool {
		snapshot, err := m.saveSnapshot()
		if err != nil || m.joined || !m.awaitKnown() {
			return false
		}
		takeDown(m, strike{}, func() { m.swapVolume(m.restoredVolume(snapshot, 0)) })
		time.Sleep(s.duration)
		takeDown(m, strike{}, func() { m.swapVolume(m.newVolume()) })
		return true
	})
}

// forget is weaken for faults after which the victim may look like a new member.
func (m *machine) forget(fault func() (hit bool)) {
	founders := m.world.machines[:m.world.setup.Members]
	// A majority of the founders would bootstrap again if they found each other first, however much the cluster has grown.
	m.weaken(func() bool { return (m.joined || isMinority(founders)) && fault() })
}

// weaken runs a fault if the intact members stay a majority, and waits until the victim votes again.
func (m *machine) weaken(fault func() (hit bool)) {
	w := m.world
	if m.forgetful || !w.reconfiguring.TryRLock() {
		return
	}
	defer w.reconfiguring.RUnlock()
	m.forgetful = true
	defer func() { m.forgetful = false }()
	if !m.inCluster || !isMinority(w.members()) || !fault() {
		return
	}
	if m.joined {
		m.listPeers() // those that it joined may all be gone
	}
	w.retry(m.name+" to rejoin", reconfigTimeout, func() error {
		return m.call(serves)
	})
}

func isMinority(machines []*machine) bool {
	forgetful := 0
	for _, m := range machines {
		if m.forgetful {
			forgetful++
		}
	}
	return 2*forgetful < len(machines)
}

// awaitKnown waits until every intact member has accepted a report of the member's present process.
func (m *machine) awaitKnown() bool {
	for deadline := time.Now().Add(meetTimeout); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		p := m.process
		if p != nil && !slices.ContainsFunc(m.world.members(), func(other *machine) bool { return !other.forgetful && !p.knownTo[other] }) {
			return true
		}
	}
	return false
}

// noteReports wraps the peer handler of a process to fill in process.knownTo.
func (p *process) noteReports(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/quoin/lineage" {
			handler.ServeHTTP(w, r)
			return
		}
		response := &statusRecorder{ResponseWriter: w}
		handler.ServeHTTP(response, r)
		for _, m := range p.machine.world.machines {
			if from := m.process; from != nil && !from.knownTo[p.machine] && response.status == 0 && !p.machine.forgetful && from.dialed(r.RemoteAddr) {
				from.knownTo[p.machine] = true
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

// statusRecorder notes the status of a response. It stays 0 for a plain success.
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
