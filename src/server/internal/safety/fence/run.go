package fence

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"go.uber.org/zap"

	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/storage/state/membership"
)

const (
	// settlePoll is how often a starting member checks whether it may vote.
	settlePoll = 10 * time.Millisecond
	// startingTimeout is how long a blank member waits for peers that are opening their data. Two blank members would otherwise
	// bootstrap an empty cluster just before the third comes up with the real one.
	startingTimeout = 10 * time.Second
)

// Run exchanges reports and acts on them until the member stops.
func (f *Fence) Run() {
	f.Stopper.Go(f.saveProgress)
	var shown condition
	for {
		members := f.Members()
		f.mu.Lock()
		f.startPolling(members)
		f.settle(members)
		err := f.advanceRejoin(members)
		f.serveRejoins()
		shown = f.show(shown, f.condition(members))
		if cluster := f.splitFrom; cluster != nil && !f.splitReported {
			f.splitReported = true
			f.Stopper.Go(func() { f.OnSplit(cluster) })
		}
		wait := exchangeInterval
		if !f.settled || f.restoring {
			wait = settlePoll
		}
		f.mu.Unlock()
		if err != nil {
			if f.flush(f.Stopper.Context(), false) == nil {
				f.OnFatal(err)
			}
			return
		}
		select {
		case <-f.wake:
		case <-time.After(wait):
		case <-f.Stopper.Done():
			return
		}
	}
}

// settle lets this member vote once every peer has responded or is down. A blank member waits again if a peer that was down starts.
func (f *Fence) settle(members []membership.Member) {
	waited, timeout := time.Since(f.started), f.silenceTimeout()
	blank := f.state.Blank()
	if f.settled && !blank || blank && waited < f.options.Listen {
		return
	}
	// The list is complete once the log is replayed up to the entry that added this member.
	pending := !slices.ContainsFunc(members, func(m membership.Member) bool { return m.ID == f.id })
	for _, m := range members {
		switch p := f.peers[m.ID]; {
		case p == nil:
		case p.starting && blank:
			pending, timeout = true, max(timeout, startingTimeout)
		case !p.contacted:
			pending = true
		}
	}
	f.settled = !pending || waited >= timeout
}

// startPolling starts a goroutine for each peer that has none. A rejoining member also asks those that only its peers know: its own
// list may be long out of date.
func (f *Fence) startPolling(members []membership.Member) {
	for _, m := range slices.Concat(f.listedByPeers(), members) {
		if m.ID == f.id || len(f.peers) >= maxPeers {
			continue
		}
		if p := f.peer(m.ID); p.poke == nil {
			p.poke = make(chan struct{}, 1)
			f.Stopper.Go(func() { f.poll(m.ID, p) })
		}
	}
}

func (f *Fence) listedByPeers() (members []membership.Member) {
	for _, p := range f.peers {
		if (f.state.Rejoining || f.state.Resuming()) && p.report != nil && p.diverged == nil &&
			(!p.report.Rejoining || f.state.History.End().Before(p.report.History.End())) {
			members = append(members, p.report.Members...)
		}
	}
	return members
}

// poll exchanges reports with one peer for as long as it is a member.
func (f *Fence) poll(id uint64, p *peer) {
	var last bases
	for turn := 0; ; {
		members, isPeer := f.Members(), f.IsPeer(id)
		f.mu.Lock()
		urls, lost := peerURLs(slices.Concat(members, f.listedByPeers()), id), f.state.Directory.Lost
		if len(urls) == 0 {
			// It was removed. Its connections stay until the transport closes them, so that it learns of the removal.
			delete(f.peers, id)
		}
		f.mu.Unlock()
		if len(urls) == 0 {
			return
		}
		wait, err := exchangeInterval, errNotJudged
		if isPeer {
			err = f.exchange(f.Stopper.Context(), id, urls[turn%len(urls)], &last)
		}
		if err != nil {
			turn++
		}
		if err != nil || lost {
			wait = retryInterval
		}
		f.attempted(id, p, err, turn >= len(urls))
		select {
		case <-p.poke:
		case <-time.After(wait):
		case <-f.Stopper.Done():
			return
		}
	}
}

// attempted records the result of an exchange. triedAll means that every URL of the peer has had its turn.
func (f *Fence) attempted(id uint64, p *peer, err error, triedAll bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil && !p.unreachable {
		f.Logger.Debug("failed to exchange history reports with a peer",
			zap.String("remote-peer-id", membership.FormatID(id)), zap.Error(err))
	}
	starting := errors.Is(err, peerhttp.ErrStarting)
	if err == nil || !p.unreachable || !p.contacted || starting != p.starting {
		defer f.announce()
	}
	p.unreachable, p.starting = err != nil, starting
	if p.unreachable && triedAll && !p.starting {
		p.contacted = true
	}
}

// saveProgress saves how far the members have written, whenever that has changed. It is the evidence against a rollback within one run,
// and about terms that a snapshot takes out of the log.
func (f *Fence) saveProgress() {
	var last lineage.State
	for running := true; running; {
		select {
		case <-f.sighted:
		case <-time.After(exchangeInterval):
		case <-f.Stopper.Done():
			running = false
		}
		f.mu.Lock()
		state, unsaved := f.durable(), f.saved < f.edits || f.savedSightings < f.sightings
		f.mu.Unlock()
		if !unsaved && (len(state.Peers) == 0 || reflect.DeepEqual(state.Peers, last.Peers) && state.History.Commit == last.History.Commit) {
			continue
		}
		if last = state; f.flush(context.Background(), true) != nil {
			return
		}
	}
}
