package kubeload

import (
	"encoding/binary"
	"fmt"
	"time"
)

// resource is a kind of Kubernetes object.
type resource int

const (
	leases resource = iota
	pods
	events
	resources // how many there are
)

var (
	prefixes   = [resources]string{"/registry/leases/", "/registry/pods/", "/registry/events/"}
	valueBytes = [resources]int{500, 10_000, 700}
)

const (
	leaseInterval = 10 * time.Second  // between the updates of one node
	podInterval   = 200 * time.Second // between the pods of one node
	podPuts       = 5
	podSteps      = podPuts + 1 // the last one is the deletion
	// podStepGap lies between the writes of one pod. It is above WriteLimit, so that in a trial that holds they do not wait for each other.
	podStepGap = 400 * time.Millisecond
	// warmup lasts until the first pod is deleted. From then on the arrival rate is constant.
	warmup     = podPuts * podStepGap
	namespaces = 100
)

// writeID identifies a write within its resource. For a pod it is pod*podSteps + step. A value starts with the ID of its write.
type writeID int64

// seedID marks the values that exist before the load starts.
const seedID writeID = -1

func stamp(value []byte, id writeID) { binary.BigEndian.PutUint64(value, uint64(id)) }

// stamped returns the ID in a value, or seedID if the value is too short for one.
func stamped(value []byte) writeID {
	if len(value) < 8 {
		return seedID
	}
	return writeID(binary.BigEndian.Uint64(value))
}

// schedule says what is written when. It is a pure function of the number of nodes.
type schedule struct{ nodes int64 }

// intended returns when a write is due, since the start of the load.
func (s schedule) intended(r resource, id writeID) time.Duration {
	nth := func(n writeID, interval time.Duration) time.Duration {
		return time.Duration(float64(n) * float64(interval) / float64(s.nodes))
	}
	switch r {
	case leases:
		return nth(id, leaseInterval)
	case pods:
		return nth(id/podSteps, podInterval) + time.Duration(id%podSteps)*podStepGap
	}
	return nth(id, podInterval/podPuts)
}

// object returns the number of the object that a write changes.
func (s schedule) object(r resource, id writeID) int64 {
	switch r {
	case leases:
		return int64(id) % s.nodes
	case pods:
		return int64(id) / podSteps
	}
	return int64(id)
}

// predecessor returns the write whose value a write replaces, and whether there is such a value.
func (s schedule) predecessor(r resource, id writeID) (_ writeID, updates bool) {
	switch {
	case r == leases:
		return max(id-writeID(s.nodes), seedID), true
	case r == pods && id%podSteps > 0:
		return id - 1, true
	}
	return seedID, false
}

// writesPerSecond is the arrival rate after the warmup.
func (s schedule) writesPerSecond() float64 {
	return float64(s.nodes) * (1/leaseInterval.Seconds() + (podSteps+podPuts)/podInterval.Seconds())
}

func deletes(r resource, id writeID) bool { return r == pods && id%podSteps == podPuts }

// key returns the key of an object. Objects that follow each other in time are not neighbors in the key space.
func key(r resource, object int64) string {
	hash := uint32(object) * 2654435761 // an odd factor maps distinct numbers to distinct hashes
	if r == leases {
		return fmt.Sprintf("%skube-node-lease/node-%08x", prefixes[r], hash)
	}
	return fmt.Sprintf("%snamespace-%02d/workload-%08x", prefixes[r], object%namespaces, hash)
}

// arrival is a write in a sequence of evenly spaced ones, whose IDs differ by stride.
type arrival struct {
	resource   resource
	id, stride writeID
	due        time.Duration
}

// arrivals returns a function that yields all writes in the order in which they are due.
func (s schedule) arrivals() func() arrival {
	heads := []arrival{{resource: leases, stride: 1}, {resource: events, stride: 1}}
	for step := range writeID(podSteps) {
		heads = append(heads, arrival{resource: pods, id: step, stride: podSteps, due: s.intended(pods, step)})
	}
	return func() arrival {
		first := &heads[0]
		for i := range heads {
			if heads[i].due < first.due {
				first = &heads[i]
			}
		}
		next := *first
		first.id += first.stride
		first.due = s.intended(first.resource, first.id)
		return next
	}
}
