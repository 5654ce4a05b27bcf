package sim

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"quoin.dev/quoin/robustness/check"
	"quoin.dev/quoin/robustness/history"

	"quoin.dev/server/member"
)

// sampleInterval is how often the state of each member is recorded.
const sampleInterval = 500 * time.Millisecond

// observe records the state of the member, and whether it serves linearizable reads. It runs inside the process.
func (p *process) observe(serving context.Context, running *member.Member) {
	w := p.machine.world
	interval := w.setup.stretch(sampleInterval)
	for range time.Tick(interval) {
		ctx, cancel := context.WithTimeout(context.Background(), 2*interval)
		responded := running.ReadIndex(ctx) == nil
		cancel()
		if serving.Err() != nil {
			return
		}
		s := running.Status()
		p.machine.noteShown(s)
		state := history.State{
			At: w.now(), Member: p.machine.name, Alive: true, Answered: responded, Role: "follower",
			Leader: s.Leader, Term: s.Term, Revision: s.Revision, Committed: s.Commit, Applied: s.Applied, SizeBytes: s.DBSize,
		}
		p.leads = s.Leader == running.ID
		switch {
		case s.Learner:
			state.Role = "learner"
		case p.leads:
			state.Role = "leader"
		}
		for _, alarm := range s.Alarms {
			state.Alarms = append(state.Alarms, alarm.Alarm.String())
		}
		for _, reason := range s.Unwell {
			state.Alarms = append(state.Alarms, reason.Error())
		}
		p.checkSafeguards(s)
		if !w.ended {
			w.record.States = append(w.record.States, state)
		}
		_ = p.machine.compareConfiguration(running) // a later sample may find it with nothing to apply
	}
}

// recordFinalStates records the final state of each member, stops all members, and exports their WALs for the durability check.
func (w *world) recordFinalStates() {
	// Leases may still expire, so try until all members are seen at the same revision.
	w.retry("all members to reach the same revision", recoveryTimeout, func() error {
		w.record.Ends = nil
		for _, m := range w.members() {
			end, err := m.finalState()
			if err != nil {
				return fmt.Errorf("%s: %w", m.name, err)
			}
			w.record.Ends = append(w.record.Ends, end)
			if first := w.record.Ends[0]; end.Revision != first.Revision || end.CompactRevision != first.CompactRevision {
				return fmt.Errorf("%+v and %+v", first, end)
			}
		}
		return nil
	})
	w.compareConfigurations(w.members()...)
	for _, m := range w.machines {
		m.holds++
		m.kill()
		m.disk.exportWAL()
	}
	for _, m := range w.machines {
		w.record.Processes = append(w.record.Processes, m.exited...)
	}
}

func (m *machine) finalState() (history.End, error) {
	end := history.End{Member: m.name, DataDir: filepath.Base(m.disk.dir)}
	err := m.call(func(ctx context.Context, running *member.Member) error {
		if err := running.ReadIndex(ctx); err != nil {
			return err
		}
		for _, listed := range running.Topology.Members() {
			if listed.IsLearner {
				listed.Name += " (learner)"
			}
			end.Members = append(end.Members, listed.Name)
		}
		h, err := running.Store.HashKV(0)
		end.Revision, end.HashRevision, end.CompactRevision, end.Hash = h.Revision, h.HashRevision, h.CompactRevision, h.Hash
		return err
	})
	return end, err
}

func (w *world) reconfigured() bool {
	return slices.ContainsFunc(w.machines, func(m *machine) bool { return m.joined || !m.inCluster })
}

// hasOtherMembers reports whether the members differ from the initial ones. Adding a member and removing it again changes nothing.
func (w *world) hasOtherMembers() bool {
	return slices.ContainsFunc(w.machines, func(m *machine) bool { return m.joined == m.inCluster })
}

// noQuorum is recorded as a fault while other faults hit half of the current voters or more. The checks know only the initial ones.
const noQuorum = "no-quorum"

// countVoters starts or ends the fault noQuorum.
func (w *world) countVoters() {
	voters := w.members() // there is a learner only during faults that are global
	lost := w.reconfigured() && 2*count(voters, func(m *machine) bool { return m.faults > 0 }) >= len(voters)
	active := slices.IndexFunc(w.record.Faults, func(f history.Fault) bool { return f.Kind == noQuorum && f.Healed == 0 })
	switch {
	case lost && active < 0:
		w.record.Faults = append(w.record.Faults, history.Fault{Kind: noQuorum, Injected: w.now(), Proof: "simulated"})
	case !lost && active >= 0:
		w.record.Faults[active].Healed = w.now()
	}
}

// outageWithoutPreVote allows for about 15 failed elections. Without pre-vote, a candidate that cannot win still raises the term and
// resets the timers of the others, so half of all elections can fail.
const outageWithoutPreVote = 20 * time.Second

// checkOptions returns the options of the checks, including the faults during which the cluster may be unavailable.
func (w *world) checkOptions() check.Options {
	o := check.Options{Dir: w.dir, Bounds: map[string]check.Bound{}, AutoCompaction: w.setup.QuotaMode, Stretch: w.setup.slowdown()}
	for name, f := range faults {
		o.Bounds[name] = check.Bound{NoQuorum: f.global}
	}
	o.Bounds[majorityDamage] = check.Bound{NoQuorum: true}
	o.Bounds[noQuorum] = check.Bound{NoQuorum: true}
	if slices.Contains(w.setup.Flags, "--pre-vote=false") {
		o.Outage = w.setup.stretch(outageWithoutPreVote)
	}
	return o
}
