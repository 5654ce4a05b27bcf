package redirect

// Client says what a client does after a redirect.
type Client int

// The clients.
const (
	OtherClient   Client = iota // it would fail the call
	EtcdClient                  // it retries, whether or not it has another endpoint
	WillingClient               // it has said that it has other members to try
	StayingClient               // quoin's, with no other member to try
)

// Kind groups the calls that a client repeats in the same way.
type Kind int

// The kinds of calls.
const (
	OtherCall Kind = iota
	Get            // Range: etcd's client retries it after any error with code Unavailable
	Write          // of keys or leases
	Stream         // a watch or keepalive stream, which Go clients open again
)

// Request describes a call.
type Request struct {
	Client         Client
	Kind           Kind
	Need           Need
	RequiresLeader bool // by its metadata
	ForLearners    bool // a learner serves it
	AboutMember    bool // a member serves it even if it accepts no clients
	Stays          bool // it has been redirected often enough
}

// State describes a member. The zero value serves every call.
type State struct {
	NoRedirects bool
	Learner     bool
	Closed      bool // a condition denies accepting clients
	Starting    bool
	Electing    bool // it lost its leader less than an election timeout ago
	Leaderless  bool // it has no leader, for whatever time
	Verdict     Reason
	// PlainFailover means that the feature gate HideLeaderChanges is off.
	PlainFailover bool
}

// Action is what happens to a call.
type Action int

// The actions.
const (
	Serve          Action = iota
	Wait                  // until the state changes, and at most for the request timeout
	Redirect              // unless Tracker finds that the call stays; then decide again
	RefuseLearner         // with etcd's error
	RefuseNoLeader        // likewise
	RefuseClosed          // with code Unavailable and the reason
)

// Decision is the result of Decide.
type Decision struct {
	Action Action
	Reason Reason // of a redirect
	// Backoff delays the response to a call that cannot leave, so that its client's attempts last longer. Such a redirect is final.
	Backoff bool
}

// Decide admits a call. The first finding that concerns it applies.
func Decide(r Request, s State) Decision {
	redirectable := !s.NoRedirects && (r.Client == EtcdClient || r.Client == WillingClient) && r.Need != Nothing
	leaves := redirectable && !r.Stays
	orRedirect := func(reason Reason, otherwise Decision) Decision {
		if leaves {
			return Decision{Action: Redirect, Reason: reason}
		}
		return otherwise
	}
	needsStart := r.Need >= Leader || r.Need == SoundData && r.RequiresLeader
	// Go clients repeat a write that has waited in vain, but give up after a handler's timeout.
	repeatsWrite := r.Kind == Write && !r.RequiresLeader && (r.Client == EtcdClient || r.Client == StayingClient)

	switch {
	case s.Learner && !r.ForLearners:
		return orRedirect(NotServing, Decision{Action: RefuseLearner})
	case s.Closed && !r.AboutMember:
		return orRedirect(NotServing, turnAway(r, redirectable))
	case s.Starting && needsStart && (leaves || repeatsWrite || r.Client == EtcdClient): // etcd's client gets here only through a proxy
		return orRedirect(NotServing, Decision{Action: Wait})
	case r.RequiresLeader && s.Electing && !s.PlainFailover: // an etcd follower would not have noticed the leader's crash yet
		return Decision{Action: Wait}
	case r.RequiresLeader && s.Leaderless:
		return orRedirect(NoLeader, Decision{Action: RefuseNoLeader})
	case leaves && s.Verdict.denies(r.Need):
		return Decision{Action: Redirect, Reason: s.Verdict}
	case leaves && s.Leaderless && r.Need >= Leader: // once it is proposed, it cannot be redirected
		return Decision{Action: Wait}
	case s.Leaderless && repeatsWrite:
		return Decision{Action: Wait}
	case s.Leaderless && s.PlainFailover && r.Kind == Write: // for etcd's error, which has the code DeadlineExceeded
		return Decision{Action: Wait}
	}
	return Decision{Action: Serve}
}

// turnAway decides on a call that stays on a member that accepts no clients. A Go client gets an error that it retries.
func turnAway(r Request, redirectable bool) Decision {
	if redirectable && r.Kind != Get && r.Kind != Stream {
		return Decision{Action: Redirect, Reason: NotServing, Backoff: true}
	}
	return Decision{Action: RefuseClosed, Backoff: redirectable || r.Client == EtcdClient && r.Kind == Stream}
}
