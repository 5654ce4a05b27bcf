package faults

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"quoin.dev/quoin/e2e/interop/parity/faults/workload"
)

// The tolerances. Everything else, such as a lost lease or an ended watch, has none.
const (
	// An election takes one to two seconds at random, so the calls that start within one second may fail in addition.
	failureTolerance = time.Second
	// A call may wait for a second election round and a reconnection.
	durationTolerance = 3 * time.Second
	// Each member redirects a call with nowhere to go so often. On a busy machine it takes up to twice as many attempts.
	redirects = 9
	// Two watch streams and one for renewals may be redirected until they stay.
	streamTolerance = 3 * redirects
	// reconnectTolerance is the second exception: gRPC's backoff after 10 s without a connection, and a probe.
	reconnectTolerance = 7 * time.Second
	// An attempt that starts just before the fault ends may time out, and the next one may meet an election.
	overtimeTolerance = commandTimeout + retryInterval + durationTolerance
	// One round of checks may meet an election on both of the victim's peers.
	alarmTolerance = 2
)

// verdict accumulates the runs of a case. A measure stays suspect as long as it is worse in every run than in the reference's worst run.
type verdict struct {
	*testCase
	reference string // the name of a server
	promises  bool   // those of quoin apply too

	runs                                      int
	referenceWorst, subjectBest, subjectWorst counts
}

func (v *verdict) add(reference, subject counts) {
	if v.runs++; v.runs == 1 {
		v.referenceWorst, v.subjectBest, v.subjectWorst = counts{}, maps.Clone(subject), counts{}
	}
	for m, value := range reference {
		v.referenceWorst.raise(m, value)
	}
	for m, value := range subject {
		v.subjectWorst.raise(m, value)
	}
	for m, value := range v.subjectBest {
		v.subjectBest[m] = min(value, subject[m])
	}
}

// findings describes each measure that has exceeded its limit in every run.
func (v *verdict) findings() []string { return v.excess(v.subjectBest) }

// hints is findings for any run. They fail no case, but help to explain a failure.
func (v *verdict) hints() []string { return v.excess(v.subjectWorst) }

func (v *verdict) excess(subject counts) (found []string) {
	for _, m := range subject.measures() {
		value := subject[m]
		if value > 0 && v.promises && v.promisesNone(m) {
			found = append(found, fmt.Sprintf("%s=%d (promised: 0)", m, value))
		} else if value > v.limit(m) {
			found = append(found, fmt.Sprintf("%s=%d (%s: %d)", m, value, v.reference, v.referenceWorst[m]))
		}
	}
	return found
}

// limit returns the highest value that is no worse than the reference's.
func (v *verdict) limit(m measure) int {
	if v.reference == releasedName && m.kind == workload.List {
		return math.MaxInt // 0.6.0 turned a streamed list away, which made Kubernetes give them up.
	}
	worst, reconnect := v.referenceWorst[m], time.Duration(0)
	if v.endpoints == "balancer" && v.fault == longOutage {
		reconnect = reconnectTolerance
	}
	switch m.quantity {
	case failed:
		return worst + v.callsWithin(failureTolerance+reconnect, m.kind)
	case longestMS, longestFailureMS:
		failsToo := v.referenceWorst[measure{failed, m.kind}] > 0
		if m.quantity == longestMS && failsToo {
			break // A late success is no worse than an early failure.
		}
		if m.quantity == longestFailureMS && v.fault.partition && failsToo {
			reconnect += redirects * v.roundTrip // the third exception: a GOAWAY restarts the count of redirects
		}
		worst = max(v.referenceWorst[measure{longestMS, m.kind}], v.referenceWorst[measure{longestFailureMS, m.kind}])
		return worst + int((durationTolerance + reconnect + redirects*v.roundTrip).Milliseconds())
	case attempts:
		endpoints, _ := strconv.Atoi(v.endpoints)
		return worst + 2*redirects*(max(endpoints, 1)+1) // A GetPut is two calls.
	case streamsPerSecond:
		return worst + streamTolerance
	case outageMS:
		return worst + int(durationTolerance.Milliseconds())
	case overtimeMS:
		return worst + int(overtimeTolerance.Milliseconds())
	case falseAlarms:
		return worst + alarmTolerance
	case lostLeases, ended, endedOrBehind, failedCommands, falsePasses, unfinished:
		return worst
	case unrequested: // A watch that moves gets a progress notification. A require-leader watch moves when etcd would end it.
		if v.brief() && m.kind == workload.RequireLeader {
			return worst + v.referenceWorst[measure{ended, m.kind}]
		} else if v.brief() {
			return worst
		}
	case reopened: // A brief fault ends no stream.
		if v.brief() && !v.restarts() {
			return worst
		}
	}
	return math.MaxInt
}

// callsWithin returns how many calls of a kind the clients start within a duration, rounded up.
func (c *testCase) callsWithin(d time.Duration, kind string) int {
	interval := c.tick() * workload.TicksPerBurst
	switch kind {
	case workload.GetPut:
		interval = c.tick()
	case workload.Login:
		interval = c.fault.length / 2
	case workload.Python: // There is one such client.
		interval = workload.PythonInterval * time.Duration(c.clients)
	}
	return int(math.Ceil(float64(c.clients) * d.Seconds() / interval.Seconds()))
}

// promisesNone reports whether quoin promises 0 for a measure, whatever etcd does. It does so if one member of three is cut off for long.
func (c *testCase) promisesNone(m measure) bool {
	if c.fault != longCutOff {
		return false
	}
	switch m.quantity {
	case lateFailures:
		return c.endpoints == "3" && c.timeout == shortTimeout
	case lostLeases:
		return c.endpoints == "3"
	case stalled:
		return slices.Contains([]string{"3", "balancer"}, c.endpoints) && !c.usesToken()
	}
	return false
}
