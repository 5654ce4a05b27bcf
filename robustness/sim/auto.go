package sim

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/plan"
)

const (
	// drainTimeout is how long a drain retries an eviction that the disruption budget refuses.
	drainTimeout = 20 * time.Second
	// convergeTimeout is how long a release may take to converge without faults. It covers a few scale-down waits and a rollout.
	convergeTimeout = 10 * time.Minute
	// limitTimeout is how long a release must stay at a limit before the operator reacts.
	limitTimeout = 15 * time.Second
)

// upgrades are the steps that change the chart's values. Step.Amount is the size.
var upgrades = map[string]func(s *statefulSet, size int){
	"resize":  (*statefulSet).resize,
	"rollout": func(s *statefulSet, _ int) { s.revision++ },
	"resize-rollout": func(s *statefulSet, size int) {
		s.resize(size)
		s.revision++
	},
}

// disruptions are the steps that act on the pod with a given ordinal. Its replacement is delayed by d.
var disruptions = map[string]func(s *statefulSet, ordinal int, d time.Duration){
	"drain": func(s *statefulSet, i int, d time.Duration) {
		for end := s.now() + drainTimeout; s.now() < end; time.Sleep(time.Second) {
			if s.evict(s.pods[i]) {
				s.unschedulable[i] = d
				return
			}
		}
	},
	"delete-claim": func(s *statefulSet, i int, d time.Duration) {
		if p := s.pods[i]; p != nil && s.audit.canLose(p.machine) {
			p.claimDeleted, s.unschedulable[i] = true, d
			p.delete()
		}
	},
	"lose-volume": func(s *statefulSet, i int, d time.Duration) {
		if s.audit.canLose(s.machines[i]) {
			s.loseNode(i, d)
		}
	},
	"lose-any-volumes": (*statefulSet).loseNode,
}

// loseNode replaces a pod and its volume without SIGTERM.
func (s *statefulSet) loseNode(ordinal int, d time.Duration) {
	s.machines[ordinal].impaired, s.unschedulable[ordinal] = true, d
	s.pods[ordinal].delete()
	s.loseVolume(s.machines[ordinal])
}

func isAutoStep(step plan.Step) bool {
	if upgrades[step.Fault] != nil {
		return step.Amount >= 0 && step.Amount <= listedMembers
	}
	return (disruptions[step.Fault] != nil || slices.Contains(autoFaults, step.Fault)) && slices.Contains(roles, step.Victims)
}

// playAuto installs a release, plays the plan, and waits for the release to converge.
func (w *world) playAuto(p *plan.Plan) {
	s := w.install()
	repeat(syncInterval, func() {
		s.sync()
		s.audit.check()
	})
	repeat(time.Second, func() { go s.audit.write() })
	if w.setup.Chart.Impatient || s.converge() {
		var steps sync.WaitGroup
		for _, step := range p.Steps {
			steps.Go(func() { s.play(step) })
		}
		steps.Wait()
		if s.converge() && s.replicas == 0 {
			s.resize(s.audit.oldSize())
			s.converge()
		}
	}
	w.record.Duration, w.ended = w.now(), true
	for _, m := range w.machines {
		w.record.Processes = append(w.record.Processes, m.exited...)
	}
}

func (w *world) install() *statefulSet {
	for range listedMembers {
		w.addMachine(false)
	}
	for _, m := range w.machines {
		m.listPeers()
	}
	for _, m := range w.machines {
		m.inCluster = false // from here on, it means that the machine has a pod
	}
	s := &statefulSet{world: w, replicas: w.setup.Members, pods: make([]*pod, listedMembers), unschedulable: make([]time.Duration, listedMembers)}
	s.audit = newAudit(s)
	w.machines[0].onLog = s.audit.onFirstMemberLog
	w.network.absent = func(host string) bool {
		return !slices.ContainsFunc(s.pods, func(p *pod) bool { return p != nil && p.scheduled && p.host == host })
	}
	return s
}

// play waits for the time of a step, plays it and records it.
func (s *statefulSet) play(step plan.Step) {
	time.Sleep(time.Duration(step.At))
	record := history.Fault{Kind: step.Fault, Injected: s.now(), Proof: "simulated"}
	if upgrade := upgrades[step.Fault]; upgrade != nil {
		upgrade(s, step.Amount)
	} else if len(s.members()) > 0 {
		s.audit.faulty = s.audit.faulty || step.Fault != "drain"
		victims, others := s.choose(step.Victims, false)
		var running sync.WaitGroup
		for _, m := range victims {
			m.logger.Info(fmt.Sprint("sim: ", step))
			record.Members = append(record.Members, m.name)
			if disrupt := disruptions[step.Fault]; disrupt != nil {
				running.Go(func() { disrupt(s, slices.Index(s.machines, m), time.Duration(step.For)) })
			} else {
				running.Go(func() { faults[step.Fault].run(m, injection{time.Duration(step.For), others}) })
			}
		}
		running.Wait()
	}
	record.Healed = s.now()
	s.record.Faults = append(s.record.Faults, record)
}

// converge waits until the release has the desired size and revision. It returns false if the run cannot continue.
func (s *statefulSet) converge() bool {
	for began, free := s.now(), s.now(); !s.failed() && !s.unchecked; time.Sleep(syncInterval) {
		pending := s.pending()
		if pending == "" {
			return true
		}
		switch l := s.audit.limit(); {
		case l == "" && s.now()-max(began, s.pendingUntil) > convergeTimeout:
			s.problem("expected size %d within %v, found: %s", s.replicas, convergeTimeout, pending)
		case l == "":
			free = s.now()
		case s.now()-free > limitTimeout:
			l.reach()
			return l != majorityLost && s.retryScaleDown()
		}
	}
	return false
}

// retryScaleDown follows the advice for a scale-down that has lost its quorum: restore the old size, and scale down again.
func (s *statefulSet) retryScaleDown() bool {
	desired := s.replicas
	if s.resize(s.audit.oldSize()); !s.converge() {
		return false
	}
	s.resize(desired)
	return s.converge()
}

// pending describes how the release differs from its desired state, or returns "".
func (s *statefulSet) pending() string {
	var found []string
	for i, p := range s.pods {
		switch name := s.machines[i].name; {
		case p == nil && i >= s.replicas:
		case p != nil && (p.terminating || i >= s.replicas):
			found = append(found, name+" is terminating")
		case !p.healthy() || time.Since(s.audit.served[p.machine]) > probePeriod:
			found = append(found, name+" is not ready")
		case p.revision != s.revision || p.size != s.replicas:
			found = append(found, name+" is outdated")
		}
	}
	if a := s.audit; len(found) > 0 || s.replicas > 0 && (len(a.voters) != s.replicas || a.oldSize() != s.replicas || a.learners > 0) {
		found = append(found, fmt.Sprintf("the voters are %v, with %d learners", a.voters, a.learners))
	}
	return strings.Join(found, ", ")
}
