package apptest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"quoin.dev/quoin/robustness/internal/clientcheck"
)

// Kind is a type of fault.
type Kind struct {
	// What says what happens, and Demand completes "the application must".
	Name, What, Demand string

	// inject returns when the fault has taken effect.
	inject func(*injection, context.Context) error
	// hold is the least time for which the lab then keeps it. It heals a fault without one at once.
	hold time.Duration
	// targets returns what the fault can hit in a routine, or why it does not apply. Without it, the fault applies to any service.
	targets func(clientcheck.Routine) (aims []aim, whyNot string)
	// needsWrites makes the schedule of a test skip the fault unless clients write.
	needsWrites bool
	// oneShot means that the fault ends once it has reached a client, and that the next one may replace it.
	oneShot bool
	// quick means that it soon reaches any client, and slow that a short test may exit before it takes effect.
	quick, slow bool
	// stops means that its targets refuse connections for a while.
	stops bool
	// long means that it outlasts the retries of many clients.
	long bool
}

const (
	compactedWatch = "compacted-watch"
	expiredToken   = "expired-token"
	outage         = "outage"
	startupOutage  = "startup-outage"
	isolatedMember = "isolated-member"
	lostRequest    = "lost-request"
	lostLease      = "lost-lease"
	restore        = "restore"
	silent         = "silent-connection"
)

// Kinds returns all types of faults.
func Kinds() []Kind {
	return []Kind{
		{Name: "leader-change", What: "the client's member crashes while it is the leader", Demand: "retry, and continue afterwards",
			inject: (*injection).killLeader, hold: time.Second, quick: true, stops: true},
		{Name: "rolling-restart", What: "the members restart one at a time", Demand: "reconnect, retry, and resume its watches",
			inject: (*injection).restartAll, oneShot: true, slow: true, stops: true},
		// A member ends require-leader streams after up to 4 s without a leader, and requests after 7 s.
		{Name: "lost-quorum", What: "no member can reach another", Demand: "retry until the quorum is back, and continue",
			inject: (*injection).loseQuorum, hold: 6 * time.Second, quick: true},
		{Name: silent, What: "the connections to a member go silent, and stay open", Demand: "notice, and use another member",
			inject: (*injection).silence, hold: 4 * time.Second, quick: true},
		{Name: isolatedMember, What: "the client's member is cut off from the others", Demand: "not trust a quiet watch",
			inject: (*injection).isolateMember, hold: 9 * time.Second, quick: true},
		{Name: compactedWatch, What: "history is compacted while watchers are disconnected", Demand: "list again, and watch from there",
			inject: (*injection).compactWatches, hold: 2 * time.Second, targets: watchesOf},
		{Name: "lost-response", What: "a request is executed, and its response is lost", Demand: "not apply the write twice",
			inject: (*injection).loseResponse, hold: time.Second, targets: requestsOf, needsWrites: true, oneShot: true},
		{Name: lostRequest, What: "a delete is lost before it reaches a member (default only with --for)", Demand: "delete again, or cope with the key",
			inject: (*injection).loseDelete, hold: time.Second, targets: deletesOf, needsWrites: true, oneShot: true},
		{Name: lostLease, What: "a lease expires while its holder is cut off", Demand: "stop acting as the leader, and register again",
			inject: (*injection).expireLease, hold: 3 * time.Second, targets: leasesOf, slow: true},
		{Name: "nospace", What: "a NOSPACE alarm rejects writes", Demand: "report the error, and recover",
			inject: (*injection).raiseNoSpace, hold: 2 * time.Second, targets: putsOf, needsWrites: true},
		{Name: restore, What: "the cluster is restored from an older snapshot (only on request)", Demand: "cope with a revision that goes back",
			inject: (*injection).restore, hold: 3 * time.Second, targets: putsOf, needsWrites: true, oneShot: true, slow: true, stops: true},
		{Name: expiredToken, What: "the client's tokens expire (needs --auth)", Demand: "authenticate again, also for its streams",
			inject: (*injection).expireTokens, hold: time.Second, oneShot: true},
		{Name: outage, What: "all members are down for about 50 s (default only with --for)", Demand: "back off, and never give up",
			inject: (*injection).stopAll, hold: outageTime, slow: true, stops: true, long: true},
		{Name: startupOutage, What: "the service starts during an outage (needs --for; only on request)", Demand: "retry its startup, or exit",
			inject: (*injection).restartInOutage, hold: outageTime, slow: true, stops: true, long: true},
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

// Select returns the faults that --faults names. "default" stands for those that suit the options, and "none" alone for none.
func Select(names []string, o Options) ([]Kind, error) {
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
	optional := map[string]bool{restore: true, startupOutage: true, outage: o.For == 0, lostRequest: o.For == 0, expiredToken: o.User == nil}
	return slices.DeleteFunc(Kinds(), func(k Kind) bool {
		return !slices.Contains(names, k.Name) && (optional[k.Name] || !slices.Contains(names, "default"))
	}), nil
}
