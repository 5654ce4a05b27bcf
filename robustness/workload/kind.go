package workload

import (
	"fmt"
	"strings"
)

// Kind is a type of workload. The zero value of each kind has defaults that suit a small cluster; nonzero fields override them.
type Kind interface {
	// Name returns the name that Find accepts.
	Name() string
	// clientFuncs returns one function for each client.
	clientFuncs() []clientFunc
}

// kinds lists all kinds, with their default settings.
var kinds = []Kind{Mixed{}, Leases{}, Locks{}, Watches{}, Auth{}, Kubernetes{}, Counters{}, Large{}, Compactor{}, Subscribers{}, Readers{}}

// Names returns the names of all kinds.
func Names() (names []string) {
	for _, k := range kinds {
		names = append(names, k.Name())
	}
	return names
}

// Find returns the kind with the given name.
func Find(name string) (Kind, error) {
	for _, k := range kinds {
		if k.Name() == name {
			return k, nil
		}
	}
	return nil, fmt.Errorf("workload: unknown type %q; the types are %s", name, strings.Join(Names(), ", "))
}

// or returns value, or fallback if value is the zero value.
func or[T comparable](value, fallback T) T {
	var none T
	if value == none {
		return fallback
	}
	return value
}

// paced returns n clients that each run do at the given rate, in steps per second.
func paced(n int, rate float64, do func(c *client, i int)) (all []clientFunc) {
	for i := range n {
		all = append(all, func(c *client) {
			c.rate = rate
			do(c, i)
		})
	}
	return all
}
