package fence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// admitTimeout is how long a connection waits for the exchange of reports that decides about it.
const admitTimeout = 2 * exchangeTimeout

var (
	errFenced     = errors.New("this member takes no part in the cluster at present")
	errNotJudged  = errors.New("no report was exchanged with this process")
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
		f.mu.Lock()
		admitted, err := f.decide(id, process)
		if p := f.peers[id]; !poked && errors.Is(err, errNotJudged) {
			signal(f.wake)
			if p != nil {
				signal(p.poke)
			}
		}
		changed := f.changed
		f.mu.Unlock()
		if !errors.Is(err, errNotJudged) || f.Stopper.Await(ctx, changed) != nil {
			return admitted, err
		}
	}
}

// decide returns the verdict on a process, or errNotJudged. The caller holds mu.
func (f *Fence) decide(id, process uint64) (context.Context, error) {
	if f.state.Directory.Lost || f.conflict != nil {
		return nil, errFenced
	}
	p := f.peers[id]
	if process == 0 && f.trustsUnasked(p) {
		if len(f.peers) >= maxPeers && p == nil {
			return nil, errNotJudged
		}
		p = f.peer(id)
		f.admit(p, 0)
	}
	switch {
	case p == nil:
		return nil, errNotJudged
	case p.admission != nil && p.admission.process == process:
		if process != 0 && f.saved < p.admission.edits {
			return nil, errNotJudged
		}
		return p.admission.ctx, nil
	case p.report != nil && p.report.Directory.Process() == process, p.etcd && process == 0:
		return nil, cmp.Or(p.diverged, p.forgot, errNotJudged)
	}
	return nil, errNotJudged
}

// trustsUnasked reports whether an etcd member is admitted although it could not be asked for its member list, because it is not
// listed here yet or its peer URL is wrong. Only a member that has never had a leader needs that list.
func (f *Fence) trustsUnasked(p *peer) bool {
	if p == nil || p.poke == nil {
		return f.state.History.Elected() && (p == nil || p.admission == nil)
	}
	return p.unreachable && p.diverged == nil && (p.report == nil || time.Since(p.heard) > staleAfter)
}
