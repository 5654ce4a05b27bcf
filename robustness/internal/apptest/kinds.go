package apptest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Kind is a type of fault.
type Kind struct {
	// What says what happens, and Demand completes "the application must".
	Name, What, Demand string

	// inject returns when the fault has taken effect.
	inject func(*injection, context.Context) error
	// hold is the least time for which the schedule then keeps it. It heals a fault without one at once.
	hold time.Duration
	// needsWrites makes the schedule skip the fault unless clients write.
	needsWrites bool
	// oneShot means that the fault ends once it has reached a client, and that the next one may replace it.
	oneShot bool
	// quick means that it soon reaches any client, and slow that a short test may exit before it takes effect.
	quick, slow bool
}

const (
	compactedWatch = "compacted-watch"
	lostLease      = "lost-lease"
	restore        = "restore"
	silent         = "silent-connection"
)

// Kinds returns all types of faults.
func Kinds() []Kind {
	return []Kind{
		{Name: "leader-change", What: "the leader crashes, and another member is elected", Demand: "retry, and continue afterwards",
			inject: (*injection).killLeader, hold: time.Second, quick: true},
		{Name: "rolling-restart", What: "the members restart one at a time", Demand: "reconnect, retry, and resume its watches",
			inject: (*injection).restartAll, oneShot: true, slow: true},
		{Name: "lost-quorum", What: "no member can reach another", Demand: "retry until the quorum is back, and continue",
			inject: (*injection).loseQuorum, hold: 2 * time.Second, quick: true},
		{Name: silent, What: "the connections to a member go silent, and stay open", Demand: "notice, and use another member",
			inject: (*injection).silence, hold: 4 * time.Second, quick: true},
		{Name: "isolated-member", What: "the client's member is cut off from the others", Demand: "not trust a quiet watch",
			inject: (*injection).isolateMember, hold: 9 * time.Second, quick: true},
		{Name: compactedWatch, What: "history is compacted while watchers are disconnected", Demand: "list again, and watch from there",
			inject: (*injection).compactWatches, hold: 2 * time.Second},
		{Name: "lost-response", What: "a write commits, and its response is lost", Demand: "not apply the write twice",
			inject: (*injection).loseResponse, hold: time.Second, needsWrites: true, oneShot: true},
		{Name: lostLease, What: "a lease expires while its holder is cut off", Demand: "stop acting as the leader, and register again",
			inject: (*injection).expireLease, hold: 3 * time.Second, slow: true},
		{Name: "nospace", What: "a NOSPACE alarm rejects writes", Demand: "report the error, and recover",
			inject: (*injection).raiseNoSpace, hold: 2 * time.Second, needsWrites: true},
		{Name: restore, What: "the cluster is restored from an older snapshot (only on request)", Demand: "cope with a revision that goes back",
			inject: (*injection).restore, hold: 3 * time.Second, needsWrites: true, oneShot: true, slow: true},
	}
}

// Find returns the fault with a name.
func Find(name string) (Kind, error) {
	var names []string
	for _, k := range Kinds() {
		if k.Name == name {
			return k, nil
		}
		names = append(names, k.Name)
	}
	return Kind{}, fmt.Errorf("unknown fault %q: choose from %s", name, strings.Join(names, ", "))
}

// Select returns the faults that --faults names. "default" stands for all but restore, and "none" alone for none.
func Select(names []string) ([]Kind, error) {
	if slices.Equal(names, []string{"none"}) {
		return nil, nil
	}
	if len(names) == 0 || slices.Contains(names, "none") {
		return nil, errors.New(`--faults takes either fault names or "none"`)
	}
	for _, name := range names {
		if _, err := Find(name); err != nil && name != "default" {
			return nil, err
		}
	}
	return slices.DeleteFunc(Kinds(), func(k Kind) bool {
		return !slices.Contains(names, k.Name) && (k.Name == restore || !slices.Contains(names, "default"))
	}), nil
}
