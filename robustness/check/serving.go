package check

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/quoin/robustness/check/model"
	"quoin.dev/quoin/robustness/history"
)

const (
	// maxClusterIdle is how long the whole cluster may acknowledge no write before individual members are exempt from responding.
	maxClusterIdle = 2 * time.Second
	// startBound is how long a process may take to start. It has to read and sync its files on a disk that the lab shares with other users.
	startBound = 30 * time.Second
	// hangBound is how long a member may take to react to a hung disk: one election timeout to notice it, and one to transfer leadership.
	hangBound = 4 * time.Second
)

// clusterWideFaults are the fault kinds that can affect members other than their targets, because any member may need the degraded links.
var clusterWideFaults = []string{"bridge", "broken-link", "delay", "loss", "slow-link", "reset", "flap"}

// hangFaults are the fault kinds under which a member must report that it is not ready, and give up leadership.
var hangFaults = []string{"freeze-disk", "freeze-wal"}

// exemption is a period in which a member need not respond. within is how long the member may take to respond afterwards.
type exemption struct{ from, to, within time.Duration }

// serving checks that a member without a fault responds while the others make progress, and that a member with a hung disk reports it.
func serving(_ context.Context, e *evidence, v *verdictBuilder) {
	responses, longest := 0, time.Duration(0)
	for _, m := range e.Members {
		times := e.responseTimes(m.Name)
		if m.Learner || len(e.States) == 0 {
			continue // a learner rejects requests that need a quorum
		}
		responses += len(times)
		exemptions := e.exemptions(m.Name)
		for from := time.Duration(0); ; {
			to := e.Loaded
			if len(times) > 0 {
				to, times = times[0], times[1:]
			}
			silent, overdue := silence(from, to, e.effectiveBound(defaultBound), exemptions)
			longest = max(longest, silent)
			if overdue > 0 {
				v.report(history.Finding{At: overdue, Text: fmt.Sprintf("expected %s, which had no fault, to respond by %s, %s, since writes were being acknowledged; "+
					"found no response from %s to %s", m.Name, at(overdue), e.since(overdue), at(from), at(to))})
			}
			if from = to; to >= e.Loaded {
				break
			}
		}
	}
	samples := e.checkHungDisks(v)
	if responses > 0 {
		v.Judged = fmt.Sprintf("%d probe responses, longest unexplained silence %.2f s", responses, longest.Seconds())
	}
	if samples > 0 {
		v.Judged += fmt.Sprintf("; %d samples of members with a hung disk", samples)
	}
}

// responseTimes returns the sorted times at which a member served a request that needs a quorum.
func (e *evidence) responseTimes(member string) []time.Duration {
	var times []time.Duration
	for i := range e.States {
		if s := &e.States[i]; s.Member == member && s.Answered && s.At <= e.Loaded {
			times = append(times, s.At)
		}
	}
	for i := range e.Operations {
		if op := &e.Operations[i]; op.Member == member && op.Outcome == history.OK && needsQuorum(op) && op.Return <= e.Loaded {
			times = append(times, op.Return)
		}
	}
	slices.Sort(times)
	return times
}

// needsQuorum reports whether op is a put, delete, lease grant, or linearizable range or transaction. A member can serve those only with a
// quorum.
func needsQuorum(op *history.Operation) bool {
	switch op.Request.(type) {
	case *pb.PutRequest, *pb.DeleteRangeRequest, *pb.LeaseGrantRequest:
		return true
	case *pb.RangeRequest, *pb.TxnRequest:
		return !model.Serializable(op.Request)
	}
	return false
}

// exemptions returns the periods in which a member need not respond, ordered by start time: while a fault affects it, while it is down,
// while there is no quorum, and while the whole cluster is idle, which the available check covers.
func (e *evidence) exemptions(member string) []exemption {
	var all []exemption
	bound, recoveryBound := e.effectiveBound(defaultBound), e.effectiveBound(quorumRecoveryBound)
	for i := range e.Faults {
		f := &e.Faults[i]
		affected := slices.Contains(f.Members, member) && !isMild(f.Kind) || slices.Contains(clusterWideFaults, f.Kind)
		if affected || !e.quorumAt(f.Injected) {
			all = append(all, exemption{faultStart(f), e.end(f.Healed), recoveryBound})
		}
	}
	downSince := time.Duration(0) // when the member's previous process exited
	for _, p := range e.Processes {
		if p.Member == member {
			all = append(all, exemption{downSince, p.Started, e.effectiveBound(startBound)})
			downSince = e.end(p.Ended)
		}
	}
	if downSince > 0 {
		all = append(all, exemption{downSince, e.Loaded, recoveryBound})
	}
	last := time.Duration(0)
	for _, t := range append(e.writeAckTimes(), e.Loaded) {
		if t-last > e.options.stretch(maxClusterIdle) {
			all = append(all, exemption{last, t, bound})
		}
		last = t
	}
	slices.SortFunc(all, func(a, b exemption) int { return cmp.Compare(a.from, b.from) })
	return all
}

// effectiveBound returns bound, or the scenario's bound for any fault of this run if that is larger.
func (e *evidence) effectiveBound(bound time.Duration) time.Duration {
	bound = e.options.stretch(bound)
	for i := range e.Faults {
		bound = max(bound, e.options.Bounds[e.Faults[i].Kind].Within)
	}
	return bound
}

// end returns the end time t, or the end of the workload if t is 0.
func (e *evidence) end(t time.Duration) time.Duration {
	if t == 0 {
		return e.Loaded
	}
	return t
}

// silence examines the interval between two responses. It returns the longest period without an exemption, and the time at which the second
// response became overdue, or 0 if it was in time.
func silence(from, to, bound time.Duration, exemptions []exemption) (longest, overdue time.Duration) {
	last, until := from, from+bound
	for _, x := range append(exemptions[:len(exemptions):len(exemptions)], exemption{from: to, to: to + 1}) {
		if x.to <= from || x.from > to {
			continue
		}
		if longest = max(longest, x.from-last); x.from > until {
			return longest, until
		}
		last, until = max(last, x.to), max(until, x.to+x.within)
	}
	return longest, 0
}

// checkHungDisks reports members that remain the leader or report no error while their disk hangs. It returns the number of state samples
// that it examined.
func (e *evidence) checkHungDisks(v *verdictBuilder) (samples int) {
	for i := range e.Faults {
		f := &e.Faults[i]
		if !slices.Contains(hangFaults, f.Kind) {
			continue
		}
		for _, m := range e.Members {
			// Only quoin guarantees to report a hung disk.
			if slices.Contains(f.Members, m.Name) && strings.HasPrefix(m.Program, "quoin") {
				samples += e.checkHungDisk(m.Name, f, v)
			}
		}
	}
	return samples
}

func (e *evidence) checkHungDisk(member string, f *history.Fault, v *verdictBuilder) (samples int) {
	reportedLeader, reportedSilent := false, false
	bound := e.options.stretch(hangBound)
	for _, s := range e.States {
		if s.Member != member || s.Role == "" || s.At < f.Injected+bound || s.At >= e.end(f.Healed) || !e.gotWrites(member, f.Injected, s.At) {
			continue
		}
		samples++
		if !reportedLeader && s.Role == "leader" {
			reportedLeader = true
			v.report(history.Finding{At: s.At, Text: fmt.Sprintf("expected %s to give up leadership within %v of %s, found that it was still the leader at %s", member, bound, f.Kind, at(s.At))})
		}
		if !reportedSilent && len(s.Alarms) == 0 {
			reportedSilent = true
			v.report(history.Finding{At: s.At, Text: fmt.Sprintf("expected %s to report that it is not ready within %v of %s, found no such report at %s", member, bound, f.Kind, at(s.At))})
		}
	}
	return samples
}

// gotWrites reports whether no fault kept writes from reaching a member in a period. An idle member cannot notice that its disk hangs.
func (e *evidence) gotWrites(member string, from, to time.Duration) bool {
	return !slices.ContainsFunc(e.Faults, func(f history.Fault) bool {
		cutOff := slices.Contains(f.Members, member) && !isMild(f.Kind) && !slices.Contains(hangFaults, f.Kind)
		return f.Injected <= to && e.end(f.Healed) > from && (cutOff || !e.quorumAt(max(from, f.Injected)))
	})
}
