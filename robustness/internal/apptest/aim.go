package apptest

import (
	"fmt"
	"slices"
	"strings"

	"quoin.dev/quoin/robustness/internal/clientcheck"
)

// maxAims bounds the trials of one fault. Further requests share a trial, and the leases with the newest keys are left out.
const maxAims = 8

// aim is the part of a routine that one trial of a fault must hit. The zero value is the whole service.
type aim struct {
	requests []clientcheck.Request
	// isLease means that it is lease, which has the index rank in the routine.
	isLease bool
	lease   clientcheck.Lease
	rank    int
}

// String returns a phrase such as `put of "a"`, or "".
func (a aim) String() string {
	switch {
	case a.isLease && a.lease.Key != "":
		return fmt.Sprintf("lease of %.80q", a.lease.Key)
	case a.isLease:
		return "lease"
	}
	var names []string
	for _, r := range a.requests {
		names = append(names, r.String())
	}
	return strings.Join(names, ", and ")
}

// demand replaces that of the fault, unless it is "".
func (a aim) demand() string {
	if len(a.requests) > 0 && !slices.ContainsFunc(a.requests, func(r clientcheck.Request) bool { return r.Operation != clientcheck.Read }) {
		return "read again"
	}
	return ""
}

// in returns the aim under the names that another trial's routine has, and reports whether that has it at all.
func (a aim) in(own, origin clientcheck.Routine) (aim, bool) {
	if a.isLease {
		if a.rank >= len(own.Leases) {
			return a, false
		}
		a.lease = own.Leases[a.rank]
	}
	wanted := a.requests
	a.requests = nil
	for _, r := range wanted {
		counterpart, ok := own.Counterpart(origin, r)
		if !ok {
			return a, false
		}
		if !slices.Contains(a.requests, counterpart) {
			a.requests = append(a.requests, counterpart)
		}
	}
	return a, true
}

// aimsIn returns an aim for each trial of the fault, or why it does not apply to a routine.
func (k Kind) aimsIn(r clientcheck.Routine) (aims []aim, whyNot string) {
	if k.targets == nil {
		return []aim{{}}, ""
	}
	return k.targets(r)
}

// wholeIf returns one trial if a condition holds.
func wholeIf(applies bool, whyNot string) ([]aim, string) {
	if !applies {
		return nil, whyNot
	}
	return []aim{{}}, ""
}

func watchesOf(r clientcheck.Routine) ([]aim, string) {
	return wholeIf(r.Watches > 0, "the service keeps no watch")
}

func putsOf(r clientcheck.Routine) ([]aim, string) {
	return wholeIf(len(withOperation(r.Requests, clientcheck.Put)) > 0, "the service makes no regular put")
}

func requestsOf(r clientcheck.Routine) ([]aim, string) {
	return eachRequest(r.Requests, "the service makes no regular read or write")
}

func deletesOf(r clientcheck.Routine) ([]aim, string) {
	return eachRequest(withOperation(r.Requests, clientcheck.Delete), "the service makes no regular delete")
}

func withOperation(all []clientcheck.Request, op clientcheck.Operation) []clientcheck.Request {
	return slices.DeleteFunc(slices.Clone(all), func(r clientcheck.Request) bool { return r.Operation != op })
}

func eachRequest(requests []clientcheck.Request, whyNot string) ([]aim, string) {
	if len(requests) == 0 {
		return nil, whyNot
	}
	aims := make([]aim, min(len(requests), maxAims))
	for i, r := range requests {
		a := &aims[i%len(aims)]
		a.requests = append(a.requests, r)
	}
	return aims, ""
}

func leasesOf(r clientcheck.Routine) (aims []aim, whyNot string) {
	if len(r.Leases) == 0 {
		return nil, "the service keeps no lease alive"
	}
	for rank, l := range r.Leases[:min(len(r.Leases), maxAims)] {
		aims = append(aims, aim{isLease: true, lease: l, rank: rank})
	}
	return aims, ""
}
