package sim

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// The chart's settings.
const (
	gracePeriod      = 300 * time.Second
	maxShutdownDelay = 270 * time.Second
	minReady         = 5 * time.Second
	probePeriod      = 2 * time.Second
	failureThreshold = 3
)

// syncInterval is the mean time between two passes of the controller.
const syncInterval = 250 * time.Millisecond

// statefulSet models the StatefulSet controller with podManagementPolicy Parallel, and the kubelets. A machine is one ordinal with its
// node and its volume, which is retained after a scale-down.
type statefulSet struct {
	*world
	replicas int    // also the size in the ConfigMap
	revision int    // revision of the pod template
	pods     []*pod // by ordinal; nil if there is none
	// unschedulable is, by ordinal, how long the next pod stays pending.
	unschedulable []time.Duration
	// pendingUntil is when the last such delay ends.
	pendingUntil time.Duration
	audit        *audit
}

// pod is one pod object, from its creation until the kubelet has confirmed its deletion.
type pod struct {
	*machine
	ordinal, revision int
	size              int // the value in its size file
	scheduled         bool
	runningSince      time.Time // when its member last completed its startup
	readySince        time.Time // zero if it is not ready
	terminating       bool
	signaled          time.Time     // when its container got SIGTERM
	deleted           chan struct{} // closed when terminating is set
	claimDeleted      bool          // its volume is deleted with it
}

func (p *pod) healthy() bool   { return p != nil && !p.terminating && !p.readySince.IsZero() }
func (p *pod) available() bool { return p.healthy() && time.Since(p.readySince) >= minReady }

func (p *pod) delete() {
	if p != nil && !p.terminating {
		p.logger.Info("sim: deleting the pod")
		p.terminating = true
		close(p.deleted)
	}
}

// sleep waits for d. It returns false as soon as the pod is deleted.
func (p *pod) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-p.deleted:
	}
	return !p.terminating
}

func (m *machine) sizeFile() string { return filepath.Join(m.world.dir, m.name+".size") }

// sync is one pass of the controller. A rollout does not wait for surplus pods.
func (s *statefulSet) sync() {
	for i, p := range s.pods {
		switch {
		case i >= s.replicas:
			p.delete()
		case p == nil:
			s.pods[i] = &pod{machine: s.machines[i], ordinal: i, revision: s.revision, deleted: make(chan struct{})}
			s.machines[i].inCluster = true
			go s.runPod(s.pods[i])
		}
	}
	if s.setup.Chart.UnavailableFirst && s.replaceUnavailable() {
		return
	}
	for _, p := range slices.Backward(s.pods[:s.replicas]) {
		if p.revision != s.revision {
			p.delete()
		}
		if !p.available() {
			return
		}
	}
}

// replaceUnavailable deletes all outdated pods that are unavailable, at once. It reports whether any pod is unavailable.
func (s *statefulSet) replaceUnavailable() (found bool) {
	for _, p := range s.pods[:s.replicas] {
		if p.available() {
			continue
		}
		found = true
		if p.revision != s.revision {
			p.delete()
		}
	}
	return found
}

// resize changes the replicas and the ConfigMap. Each kubelet delivers the size file after its own random delay.
func (s *statefulSet) resize(replicas int) {
	s.logAll("replicas: %d", replicas)
	s.replicas = replicas
	for _, p := range s.pods {
		if p != nil && p.scheduled {
			go func() {
				if p.sleep(rand.N(s.setup.Chart.SizeDelay)) {
					s.deliverSize(p)
				}
			}()
		}
	}
}

func (s *statefulSet) deliverSize(p *pod) {
	p.size = s.replicas
	must(os.WriteFile(p.sizeFile(), fmt.Append(nil, p.size), 0o600))
}

// evict deletes a pod if a disruption budget with maxUnavailable 1 allows it.
func (s *statefulSet) evict(p *pod) bool {
	others := count(s.pods, func(other *pod) bool { return other != p && other.healthy() })
	if p == nil || p.scheduled && !p.terminating && others < s.replicas-1 {
		return false
	}
	p.delete()
	return true
}

// runPod is the scheduler and the kubelet. The container of a terminating pod is never restarted.
func (s *statefulSet) runPod(p *pod) {
	delay := around(s.setup.Chart.PodStart) + s.unschedulable[p.ordinal]
	if s.unschedulable[p.ordinal] > 0 {
		s.pendingUntil = max(s.pendingUntil, s.now()+delay)
	}
	s.unschedulable[p.ordinal] = 0
	for ; p.sleep(delay); delay = around(time.Second) {
		if p.holds > 0 {
			continue
		}
		if !p.scheduled {
			p.scheduled = true
			s.deliverSize(p)
		}
		s.runContainer(p)
	}
	time.Sleep(around(syncInterval))
	if p.claimDeleted {
		s.loseVolume(p.machine)
	}
	s.pods[p.ordinal], p.inCluster = nil, false
}

func (s *statefulSet) runContainer(p *pod) {
	c := &container{process: newProcess(p.machine), pod: p, audit: s.audit, sigterm: make(chan struct{})}
	p.process = c.process
	c.Go(c.main)
	go s.probe(p, c.process)
	select {
	case <-c.exiting:
	case <-p.deleted:
		if !c.exitsWithin(rand.N(s.setup.Chart.SignalDelay)) {
			p.signaled = time.Now()
			close(c.sigterm)
			if grace := s.setup.Chart.GracePeriod; !c.exitsWithin(grace) {
				s.problem("expected %s to exit within its grace period of %v, found it running", p.name, grace)
			}
		}
	}
	p.kill()
	p.readySince = time.Time{}
	if !c.drained {
		s.audit.died(p, c.abandoned)
	}
}

// probe is the readiness probe of one container.
func (s *statefulSet) probe(p *pod, of *process) {
	for failures := 0; !of.exitsWithin(around(probePeriod)); {
		ready := s.audit.probe(p.machine)
		switch failures++; {
		case p.process != of:
		case ready:
			if failures = 0; p.readySince.IsZero() {
				p.readySince = time.Now()
			}
		case failures >= failureThreshold:
			p.readySince = time.Time{}
		}
	}
}

func (s *statefulSet) loseVolume(m *machine) {
	m.logger.Info("sim: replacing the volume")
	m.swapVolume(m.newVolume())
	m.impaired, s.audit.lostAt[m] = true, time.Now()
}

func count[T any](all []T, matches func(T) bool) (n int) {
	for _, one := range all {
		if matches(one) {
			n++
		}
	}
	return n
}
