package compare

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/consensus/peerhttp"
)

// RecheckPath makes a member compare its data with its peers'. It acts only on its own result.
const RecheckPath = "/quoin/recheck"

type recheckResponse struct {
	Member uint64 `json:"member"`
	// Fenced means that the member needs no alarm: a majority has just confirmed its data, it serves no keys until one does,
	// or it is stopping.
	Fenced bool `json:"fenced"`
}

// Alarm implements Findings. The alarm blocks the writes of the majority too, so it is not raised for a member that has taken
// itself out of service.
func (a *Arbiter) Alarm(ctx context.Context, member uint64) error {
	switch {
	case a.Standing.PrefersAlarm():
	case member == a.ID, a.abstains(), member != unknownMember && a.fencesItself(ctx, member):
		return nil
	case member == unknownMember && a.otherVotersFenced(ctx): // a tie, but no two members that differ are serving
		a.recheck(ctx)
		return nil
	}
	return a.Alarms.Raise(ctx, member, pb.AlarmType_CORRUPT)
}

func (a *Arbiter) otherVotersFenced(ctx context.Context) bool {
	return !slices.ContainsFunc(a.Peers.Voters(), func(id uint64) bool { return id != a.ID && !a.fencesItself(ctx, id) })
}

// fencesItself asks a peer to recheck its data. etcd and older releases cannot.
func (a *Arbiter) fencesItself(ctx context.Context, member uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, a.recheckTimeout()+a.Config.RequestTimeout())
	defer cancel()
	r, err := a.Peers.recheck(ctx, member)
	if err != nil {
		return a.Peers.runsQuoin(member) && !errors.Is(err, peerhttp.ErrUnsupported) // it may have stopped for its repair
	}
	return r.Member == member && r.Fenced
}

// ServeRecheck serves RecheckPath.
func (a *Arbiter) ServeRecheck(w http.ResponseWriter, r *http.Request) {
	decided := a.recheck(r.Context())
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(recheckResponse{a.ID, decided && !a.Standing.PrefersAlarm()})
}

// recheckTimeout allows for one round of hashes and one of states.
func (a *Arbiter) recheckTimeout() time.Duration { return 2 * a.Config.RequestTimeout() }

// recheck repeats the comparison of the start. Only a majority against this member has an effect. It returns false if the member
// keeps serving without a confirmation.
func (a *Arbiter) recheck(ctx context.Context) (decided bool) {
	if a.Health.Check(health.ServeKeys) != nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, a.recheckTimeout())
	defer cancel()
	defer context.AfterFunc(a.Stopper.Context(), cancel)()
	err := a.checker.Recheck(ctx)
	if errors.Is(err, errs.ErrDiffers) {
		a.Differs()
	}
	stopping := a.Stopper.Context().Err() != nil // its next start compares again
	return err == nil || stopping || a.Health.Check(health.ServeKeys) != nil
}
