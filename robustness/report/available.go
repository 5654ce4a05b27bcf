package report

import (
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/quoin/robustness/history"
)

// shortestGap is the shortest period without an acknowledged write that is shown as a gap.
const shortestGap = 500 * time.Millisecond

// availability records when writes were acknowledged during the period in which clients sent them.
type availability struct {
	// marks holds the sorted times of all acknowledgements, and of the first and last write calls. Writes that get no response therefore
	// produce a gap, but the time after clients stop writing does not.
	marks []time.Duration
	// acked holds only the times of the acknowledgements.
	acked []time.Duration
	// threshold is the minimum length of a gap. It scales with the workload, so that the spacing of slow writes does not count.
	threshold time.Duration
}

// gap is the interval between two marks.
type gap struct{ from, to time.Duration }

func (g gap) length() time.Duration { return g.to - g.from }

func newAvailability(r *history.Record) *availability {
	var first, last time.Duration
	anyWrite := false
	a := &availability{}
	for _, o := range r.Operations {
		if !isWrite(o) {
			continue
		}
		if !anyWrite {
			first, anyWrite = o.Call, true
		}
		first, last = min(first, o.Call), max(last, o.Call)
		if o.Outcome == history.OK {
			a.acked = append(a.acked, o.Return)
		}
	}
	if !anyWrite {
		return a
	}
	slices.Sort(a.acked)
	a.threshold = max(shortestGap, 10*median(a.acked))
	a.marks = slices.Concat([]time.Duration{first}, a.acked, []time.Duration{last})
	slices.Sort(a.marks)
	return a
}

// isWrite reports whether an operation is a request to change keys. A transaction counts if the branch that it took contains a write.
// Without a response, either branch counts.
func isWrite(o history.Operation) bool {
	switch r := o.Request.(type) {
	case *pb.PutRequest, *pb.DeleteRangeRequest:
		return true
	case *pb.TxnRequest:
		if response, ok := o.Response.(*pb.TxnResponse); ok && response != nil {
			if response.Succeeded {
				return changes(r.Success)
			}
			return changes(r.Failure)
		}
		return changes(r.Success) || changes(r.Failure)
	}
	return false
}

func changes(ops []*pb.RequestOp) bool {
	return slices.ContainsFunc(ops, func(op *pb.RequestOp) bool {
		if t := op.GetRequestTxn(); t != nil {
			return changes(t.Success) || changes(t.Failure)
		}
		return op.GetRequestPut() != nil || op.GetRequestDeleteRange() != nil
	})
}

// median returns the median interval between sorted times.
func median(times []time.Duration) time.Duration {
	var lengths []time.Duration
	for i := 1; i < len(times); i++ {
		lengths = append(lengths, times[i]-times[i-1])
	}
	slices.Sort(lengths)
	return percentile(lengths, 500)
}

// between returns the gaps within [from, to], clipped to that interval, that are at least minLength long.
func (a *availability) between(from, to, minLength time.Duration) []gap {
	var gaps []gap
	for i := 1; i < len(a.marks); i++ {
		g := gap{max(from, a.marks[i-1]), min(to, a.marks[i])}
		if g.length() > 0 && g.length() >= minLength {
			gaps = append(gaps, g)
		}
	}
	return gaps
}

func (a *availability) longest(from, to time.Duration) time.Duration {
	var longest time.Duration
	for _, g := range a.between(from, to, 0) {
		longest = max(longest, g.length())
	}
	return longest
}

// gaps returns the gaps of the whole run that reach the threshold.
func (a *availability) gaps() []gap {
	return a.between(0, a.end(), a.threshold)
}

func (a *availability) end() time.Duration {
	if len(a.marks) == 0 {
		return 0
	}
	return a.marks[len(a.marks)-1]
}

func (a *availability) unavailable() Unavailable {
	u := Unavailable{LongestMS: ms(a.longest(0, a.end())), ThresholdMS: ms(a.threshold), Gaps: []Gap{}}
	for _, g := range a.gaps() {
		u.TotalMS += ms(g.length())
		if len(u.Gaps) < maxGaps {
			u.Gaps = append(u.Gaps, Gap{ms(g.from), ms(g.to)})
		}
	}
	return u
}

// faults summarizes each fault with the write outage that clients observed after its injection.
func (a *availability) faults(list []history.Fault) []Fault {
	faults := []Fault{}
	for _, f := range list {
		fault := Fault{
			Kind: clean(f.Kind), Members: []string{}, Detail: clean(f.Detail), InjectedMS: ms(f.Injected), HealedMS: ms(f.Healed), Proof: clean(f.Proof),
			LongestMS: ms(a.longest(f.Injected, a.until(f, list))), RecoveredMS: -1, Demand: clean(f.Demand), Reached: clean(f.Reached),
		}
		for _, m := range f.Members {
			fault.Members = append(fault.Members, clean(m))
		}
		if i, _ := slices.BinarySearch(a.acked, f.Healed); f.Healed > 0 && i < len(a.acked) {
			fault.RecoveredMS = ms(a.acked[i] - f.Healed)
		}
		faults = append(faults, fault)
	}
	return faults
}

// until returns the end of the period that is attributed to f: the injection of the next fault after f was healed, or the last mark.
func (a *availability) until(f history.Fault, list []history.Fault) time.Duration {
	end := a.end()
	if f.Healed == 0 {
		return end
	}
	for _, other := range list {
		if other.Injected > max(f.Injected, f.Healed) {
			end = min(end, other.Injected)
		}
	}
	return end
}
