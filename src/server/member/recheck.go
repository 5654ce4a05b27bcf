package member

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/state/apply"
)

// recheckPath makes a member compare its data with its peers'. It acts only on its own result.
const recheckPath = "/quoin/recheck"

type recheckResponse struct {
	Member uint64 `json:"member"`
	// Fenced means that the member needs no alarm: a majority has just confirmed its data, or it serves no keys until one does.
	Fenced bool `json:"fenced"`
}

// raiseCorrupt is compare.Host.Alarm. The alarm blocks the writes of the majority too, so it is not raised for a member that has taken
// itself out of service.
func (m *Member) raiseCorrupt(ctx context.Context, member uint64) error {
	switch {
	case m.standing.PrefersAlarm():
	case member == m.id, m.abstains(), member != 0 && m.fencesItself(ctx, member):
		return nil
	case member == 0 && m.otherVotersFenced(ctx): // a tie, but no two members that differ are serving
		m.recheck(ctx)
		return nil
	}
	return m.raise(ctx, member, pb.AlarmType_CORRUPT)
}

func (m *Member) otherVotersFenced(ctx context.Context) bool {
	return !slices.ContainsFunc(m.topology.Voters(), func(id uint64) bool { return id != m.id && !m.fencesItself(ctx, id) })
}

// fencesItself asks a peer to recheck its data. etcd and older releases cannot.
func (m *Member) fencesItself(ctx context.Context, member uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, m.recheckTimeout()+m.cfg.RequestTimeout())
	defer cancel()
	r, err := askPeer(ctx, m, member, func(ctx context.Context, url string) (r recheckResponse, err error) {
		err = m.peers.JSON(ctx, peerhttp.Request{Method: http.MethodPost, URL: url, Path: recheckPath}, &r)
		return r, err
	})
	if err != nil {
		_, isQuoin := m.fence.Committed(member)
		return isQuoin && !errors.Is(err, peerhttp.ErrUnsupported) // it may have stopped for its repair
	}
	return r.Member == member && r.Fenced
}

func (m *Member) serveRecheck(w http.ResponseWriter, r *http.Request) {
	decided := m.recheck(r.Context())
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(recheckResponse{m.id, decided && !m.standing.PrefersAlarm()})
}

// recheckTimeout allows for one round of hashes and one of states.
func (m *Member) recheckTimeout() time.Duration { return 2 * m.cfg.RequestTimeout() }

// recheck repeats the comparison of the start. Only a majority against this member has an effect. It returns false if the member
// keeps serving without a confirmation.
func (m *Member) recheck(ctx context.Context) (decided bool) {
	if m.ServesKeys() != nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, m.recheckTimeout())
	defer cancel()
	defer context.AfterFunc(m.stopper.Context(), cancel)()
	err := m.checker.Recheck(ctx)
	if errors.Is(err, errs.ErrDiffers) {
		m.suspect()
	}
	return err == nil || m.ServesKeys() != nil
}

// hashTimes returns how long a slow peer takes to hash this member's data, in whole seconds: by reading the file, and from its running
// checksums, for which it walks the key index.
func (m *Member) hashTimes() (scan, running time.Duration) {
	const bytesPerSecond, keysPerSecond = 32 << 20, 1_000_000
	m.store.TryView(func(s *apply.State, b *backend.Backend) {
		running = time.Duration(s.KV.Keys()/keysPerSecond) * time.Second
		scan = running + time.Duration(b.SizeInUse()/bytesPerSecond)*time.Second
	})
	return scan, running
}
