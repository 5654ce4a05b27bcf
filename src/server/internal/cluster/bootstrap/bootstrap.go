// Package bootstrap introduces a member to its cluster: it finds the identity of one that starts without data, and publishes its
// name and URLs.
//
// A member without data either founds a new cluster or joins a running cluster that has added it.
package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"quoin.dev/pkg/clusterurl"
	"quoin.dev/server/errs"
	"quoin.dev/storage/state/membership"
)

// Limits on requests to other members.
const (
	requestTimeout = 10 * time.Second
	resolveTimeout = 30 * time.Second
	joinTimeout    = 2 * time.Second // for reachable members to learn that this one was added
	joinRetryPause = 100 * time.Millisecond
)

// Errors that a caller may want to tell apart.
var (
	// errNoAnswer means that no other member returned its member list.
	errNoAnswer = errors.New("could not retrieve cluster information from the given URLs")
	// ErrIncompatible means that this member does not support the cluster version, or that no member reported one.
	ErrIncompatible = errors.New("incompatible with current running cluster")
)

// Options hold the bootstrap flags and the means to query other members.
type Options struct {
	Name              string
	InitialCluster    string
	Token             string
	AdvertisePeerURLs []string
	MaxLearners       int
	// OwnID is the member's ID if its data directory exists but its log is empty, and 0 if there is no directory. Such a member
	// has lost nothing, so it may rejoin even if it has served: it can publish its client URLs through the leader before it has
	// stored any entry.
	OwnID uint64
	// Rejoin accepts the identity of a member that has served before, if its cluster can bring it back without a vote.
	Rejoin            bool
	Version           string // etcd API version of this member, "3.7.3"
	MinClusterVersion string // oldest cluster version that it can join

	Client *http.Client
	// LookupHost resolves a host name to addresses, as net.Resolver.LookupHost does.
	LookupHost func(ctx context.Context, host string) ([]string, error)
	// Log receives errors from individual members while others may still respond. It may be nil.
	Log func(message string, member string, err error)
	// RetryPause is the time between two attempts to resolve a name; 0 is one second.
	RetryPause time.Duration
}

// Found makes this member a founder of a new cluster. Every founder computes the same identity from the same flags.
//
// Peers that still run as another cluster do not prevent this. Operators rebuild a cluster in place by restarting one member at a
// time with an empty directory and a new token. If its own cluster is running and knows this member as one that has served, or
// under a new ID, it joins instead. Found fails if it was removed, if it cannot rejoin, or if another cluster is waiting for it.
func Found(ctx context.Context, o Options) (membership.Identity, error) {
	founders, err := o.founders(ctx)
	if err != nil {
		return membership.Identity{}, err
	}
	found, own, err := o.asFounder()
	if err != nil {
		return membership.Identity{}, err
	}
	identity, running := found, false // running: a peer belongs to the cluster that the flags describe
	var refusal error
	_, _ = o.fetchMembers(ctx, others(founders, o.Name), func(r remoteCluster) error {
		switch {
		case r.clusterID == found.ClusterID:
			if err := o.checkReporter(ctx, r); err != nil {
				refusal = err
				return nil
			}
			placed, final, err := o.placeIn(ctx, r, found)
			if final || !running || placed.MemberID != found.MemberID {
				identity, refusal, running = placed, err, true
			}
			if final {
				return nil
			}
		case running:
		case own.ID != o.OwnID && slices.ContainsFunc(r.members, func(m membership.Member) bool { return m.ID == own.ID && hasServed(m) }):
			refusal = &errs.AlreadyBootstrappedError{ID: own.ID}
			return nil
		default:
			if former, served := o.servedIn(ctx, r); served && own.ID != o.OwnID && o.hasTokenOf(r) {
				refusal = &errs.AlreadyBootstrappedError{ID: former.ID} // it was added, so its ID does not follow from the flags
				return nil
			}
			refusal = cmp.Or(refusal, o.checkNotExpected(ctx, found, own, r))
		}
		return errKeepLooking
	})
	if refusal != nil {
		return membership.Identity{}, refusal
	}
	return identity, nil
}

// asFounder returns the identity that the flags describe, and this member's entry in it. The flags must list this member.
func (o Options) asFounder() (membership.Identity, membership.Member, error) {
	members, err := membership.ParseInitialCluster(o.InitialCluster, o.Token)
	if err != nil {
		return membership.Identity{}, membership.Member{}, err
	}
	own := members[slices.IndexFunc(members, func(m membership.Member) bool { return m.Name == o.Name })]
	return membership.Identity{MemberID: own.ID, ClusterID: membership.ClusterID(membership.IDs(members)), Members: members}, own, nil
}

// errKeepLooking rejects a response because another peer may know better: it may belong to the new cluster already, or have applied
// a later membership change.
var errKeepLooking = errors.New("another peer may have a newer member list")

// hasServed reports whether a member has ever published its client URLs.
func hasServed(m membership.Member) bool { return len(m.ClientURLs) > 0 }

// checkNotExpected returns an error if another cluster is serving and is waiting for this member to start.
func (o Options) checkNotExpected(ctx context.Context, found membership.Identity, own membership.Member, r remoteCluster) error {
	if !slices.ContainsFunc(r.members, hasServed) {
		return nil
	}
	i := slices.IndexFunc(r.members, func(m membership.Member) bool {
		return !hasServed(m) && SameURLs(ctx, o.LookupHost, m.PeerURLs, own.PeerURLs)
	})
	if i < 0 {
		return nil
	}
	// That cluster lists this member as unstarted, and it will keep running.
	theirs := membership.FormatID(r.clusterID)
	if r.members[i].Name == "" {
		return fmt.Errorf("%w: this member was added to the running cluster %s; "+
			"start it with --initial-cluster-state=existing and the --initial-cluster that `member add` printed", errs.ErrPeersInOtherCluster, theirs)
	}
	return fmt.Errorf("%w: the flags describe cluster %s, but the peers run cluster %s, which is waiting for this member; "+
		"start all initial members with the same --initial-cluster and --initial-cluster-token", errs.ErrPeersInOtherCluster,
		membership.FormatID(found.ClusterID), theirs)
}

// Join returns the identity that a running cluster assigned to this member when it was added. It fails if this member has served
// before and cannot rejoin. If the cluster is being rebuilt in place with a new token, this member is one of its founders.
func Join(ctx context.Context, o Options) (membership.Identity, error) {
	founders, err := o.founders(ctx)
	if err != nil {
		return membership.Identity{}, err
	}
	running, own, err := o.findCluster(ctx, founders)
	if errors.Is(err, errRebuilding) {
		identity, _, err := o.asFounder()
		return identity, err
	} else if err != nil {
		return membership.Identity{}, err
	}
	learners := 0
	for _, m := range running.members {
		if m.IsLearner {
			learners++
		}
	}
	if learners > o.MaxLearners {
		return membership.Identity{}, membership.ErrTooManyLearners
	}
	if err := o.checkCompatible(ctx, running.members, own.ID); err != nil {
		return membership.Identity{}, err
	}
	return membership.Identity{MemberID: own.ID, ClusterID: running.clusterID, Members: running.members, Joins: true}, nil
}

// errFounding means that a cluster is waiting for this member and has never served.
var errFounding = errors.New("the cluster has not finished bootstrapping")

// errRebuilding means that the cluster which the flags describe is waiting for this member, while the one that it has served in
// still runs. It must then start as a founder. Its history begins with an empty database, so package fence does not let it vote for
// a member that was restored. A member that joins has no history, and would give that one a quorum.
var errRebuilding = errors.New("the cluster is being rebuilt in place")

// findCluster finds the running cluster that --initial-cluster describes, and this member's entry in it. A peer that has not yet
// applied the addition of this member returns a stale list, possibly with a predecessor at the same URLs. A peer that has not yet
// been replaced returns the list of the former cluster. So findCluster considers every response, and retries.
//
// It prefers a serving cluster that is waiting for this member. It accepts a cluster that is still being founded if no peer
// reports that this member has served, or if the flags describe exactly that cluster, with a new token; see errRebuilding. A member
// that has lost its data must not help to found a cluster that was started by mistake.
func (o Options) findCluster(ctx context.Context, founders clusterurl.Founders) (found remoteCluster, own membership.Member, err error) {
	end := time.Now().Add(joinTimeout)
	served := map[uint64]bool{}
	var lost error // the error to return if no cluster accepts this member
	var rejoin *remoteCluster
	oldToken := false // a cluster in which this member has served was bootstrapped with its token
	for {
		var founding remoteCluster
		var founder membership.Member // this member's entry in founding
		found, err = o.fetchMembers(ctx, others(founders, o.Name), func(r remoteCluster) error {
			// The flags of a member that joined long ago need not list the present members.
			if former, ok := o.servedIn(ctx, r); ok {
				lost, oldToken = &errs.AlreadyBootstrappedError{ID: former.ID}, oldToken || o.hasTokenOf(r)
				if _, err := o.takeOver(r, former); err == nil && rejoin == nil {
					rejoin = &r
				}
			}
			byName, err := o.match(ctx, founders, r.members)
			own = byName[o.Name]
			if err != nil {
				if _, listed := o.listedAs(ctx, r); !listed {
					err = fmt.Errorf("%w; the cluster has no member with this member's peer URLs: run `quoinctl member add` first", err)
				}
				return fmt.Errorf("error validating peerURLs of the running cluster %s against --initial-cluster %s: %w",
					membership.FormatID(r.clusterID), founders, err)
			}
			if hasServed(own) {
				served[own.ID] = true
			}
			switch {
			case own.ID == o.OwnID:
				return nil
			case served[own.ID]:
				lost = &errs.AlreadyBootstrappedError{ID: own.ID}
				return lost
			case !slices.ContainsFunc(r.members, hasServed):
				founding, founder = r, own
				return errFounding
			}
			return nil
		})
		if err != nil && founder.ID != 0 {
			rebuilds := lost != nil && !oldToken && o.describes(founding)
			switch {
			case rebuilds && founding.rejoins:
				return founding, founder, errRebuilding
			case rebuilds, lost == nil: // etcd would not send a restored database to a founder
				return founding, founder, nil
			}
		}
		if errors.Is(err, errFounding) {
			err = lost
		}
		if errors.Is(err, errNoAnswer) {
			return remoteCluster{}, own, fmt.Errorf("cannot fetch cluster info from peer urls: %w", err)
		}
		if err != nil && rejoin != nil && time.Now().After(end) {
			own, _ = o.listedAs(ctx, *rejoin)
			return *rejoin, own, nil
		}
		if err == nil || ctx.Err() != nil || time.Now().After(end) {
			return found, own, err
		}
		time.Sleep(joinRetryPause)
	}
}

// founders parses --initial-cluster and checks it against this member's name and advertised peer URLs.
func (o Options) founders(ctx context.Context) (clusterurl.Founders, error) {
	founders, err := clusterurl.ParseFounders(o.InitialCluster)
	if err != nil {
		return nil, fmt.Errorf("error setting up initial cluster: %w", err)
	}
	urls, ok := founders[o.Name]
	if !ok {
		return nil, fmt.Errorf("couldn't find local name %q in the initial cluster configuration", o.Name)
	}
	if founders.DuplicateURL() {
		return nil, fmt.Errorf("initial cluster %s has duplicate url", founders)
	}
	advertised := slices.Sorted(slices.Values(o.AdvertisePeerURLs))
	same, err := o.sameURLs(ctx, advertised, urls)
	if err != nil {
		same = fmt.Errorf("failed to compare the URLs by IP address: %w", err)
	}
	if same == nil {
		return founders, nil
	}
	if missing := without(urls, advertised); len(missing) > 0 {
		return nil, fmt.Errorf("--initial-cluster has %s but missing from --initial-advertise-peer-urls=%s (%w)",
			o.Name+"="+strings.Join(missing, ","+o.Name+"="), strings.Join(advertised, ","), same)
	}
	return nil, fmt.Errorf("--initial-advertise-peer-urls has %s but missing from --initial-cluster=%s (%w)",
		strings.Join(without(advertised, urls), ","), founders, same)
}

func without(list, drop []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return slices.Contains(drop, s) })
}

// others returns the sorted peer URLs of all members except name.
func others(founders clusterurl.Founders, name string) []string {
	var urls []string
	for other, list := range founders {
		if other != name {
			urls = append(urls, list...)
		}
	}
	slices.Sort(urls)
	return urls
}

// match maps each name in --initial-cluster to the running member with the same peer URLs.
func (o Options) match(ctx context.Context, founders clusterurl.Founders, running []membership.Member) (map[string]membership.Member, error) {
	if len(founders) != len(running) {
		return nil, fmt.Errorf("member count is unequal (%d in --initial-cluster, %d in the cluster)", len(founders), len(running))
	}
	// Equal texts come first, because the name of a member that is down may not resolve.
	byName, unmatched := map[string]membership.Member{}, slices.Clone(running)
	for _, name := range founders.Names() {
		if i := slices.IndexFunc(unmatched, func(m membership.Member) bool { return sameText(m.PeerURLs, founders[name]) }); i >= 0 {
			byName[name] = unmatched[i]
			unmatched = slices.Delete(unmatched, i, i+1)
		}
	}
	for _, name := range founders.Names() {
		if _, matched := byName[name]; matched {
			continue
		}
		i, err := o.findByAddress(ctx, founders[name], unmatched)
		if err != nil {
			return nil, err
		}
		if i < 0 {
			return nil, fmt.Errorf("PeerURLs: no match found for member %s with %s in the running cluster", name, strings.Join(founders[name], ","))
		}
		byName[name] = unmatched[i]
		unmatched = slices.Delete(unmatched, i, i+1)
	}
	return byName, nil
}

// findByAddress returns the index of the member whose peer URLs resolve to the same addresses as urls, or -1.
func (o Options) findByAddress(ctx context.Context, urls []string, members []membership.Member) (int, error) {
	for i, m := range members {
		if difference, err := o.sameURLs(ctx, m.PeerURLs, urls); err != nil || difference == nil {
			return i, err
		}
	}
	return -1, nil
}

func (o Options) log(message, member string, err error) {
	if o.Log != nil {
		o.Log(message, member, err)
	}
}
