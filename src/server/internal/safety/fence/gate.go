package fence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/consensus/peerhttp"
)

// admitTimeout is how long a connection waits for the exchange of reports that decides about it. The exchange continues, and a
// later connection uses its result.
const admitTimeout = 2 * exchangeInterval

var (
	errFenced     = errors.New("this member is currently excluded from the cluster")
	errNotJudged  = errors.New("the history check with this peer has not completed; it needs the path " + peerhttp.LineagePath)
	errOtherAlive = errors.New("another process is running as this member")
)

// Process implements peer.Gate.
func (f *Fence) Process() string { return fmt.Sprintf("%x/%x", f.id, f.process) }

// parseProcess reads what Process returns. Both results are 0 for etcd, which sends nothing.
func parseProcess(text string) (member, process uint64) {
	first, second, _ := strings.Cut(text, "/")
	member, _ = strconv.ParseUint(first, 16, 64)
	process, _ = strconv.ParseUint(second, 16, 64)
	return member, process
}

// Admit implements peer.Gate.
func (f *Fence) Admit(ctx context.Context, id uint64, text string) (context.Context, error) {
	_, process := parseProcess(text)
	ctx, cancel := context.WithTimeout(ctx, admitTimeout)
	defer cancel()
	for poked := false; ; poked = true {
		waited := ctx.Err() != nil
		f.mu.Lock()
		admitted, err := f.decide(id, process, waited)
		if p := f.peers[id]; !poked && errors.Is(err, errNotJudged) {
			signal(f.wake)
			if p != nil {
				signal(p.poke)
			}
		}
		changed := f.changed
		f.mu.Unlock()
		if !errors.Is(err, errNotJudged) || waited || errors.Is(f.Stopper.Await(ctx, changed), errs.ErrStopped) {
			return admitted, err
		}
	}
}

// decide returns the verdict on a process, or errNotJudged. The caller holds mu.
func (f *Fence) decide(id, process uint64, waited bool) (context.Context, error) {
	p := f.peers[id]
	switch {
	case f.state.Directory.Lost || f.state.Conflict != "":
		return nil, errFenced
	case process == 0, p != nil && p.etcd && p.reached == process, p == nil && f.filtered && waited:
		return f.decideEtcd(p, waited)
	case p == nil:
		return nil, errNotJudged
	case p.admission != nil && p.admission.process == process:
		leads := f.Node.Leader() == f.id
		if f.saved < p.admission.edits || leads && f.savedSightings < p.admission.sightings {
			return nil, errNotJudged
		}
		return p.admission.ctx, nil
	case p.report != nil && p.report.Directory.Process() == process:
		return nil, cmp.Or(p.diverged, p.forgot, errNotJudged)
	}
	return nil, errNotJudged
}

// decideEtcd admits a peer that sends no reports. A member that has never had a leader first tries to get that peer's member list,
// which shows whether it has served before. It gives up if the peer can call but cannot be called.
func (f *Fence) decideEtcd(p *peer, waited bool) (context.Context, error) {
	switch {
	case f.state.History.Elected():
	case p == nil, !p.etcd && !(p.unreachable && waited):
		return nil, errNotJudged
	case p.diverged != nil:
		return nil, p.diverged
	}
	if f.etcd == nil {
		f.etcd = newAdmission(0, 0)
	}
	return f.etcd.ctx, nil
}
