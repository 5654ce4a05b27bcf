package member

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"quoin.dev/server/internal/cluster/peerhttp"
	"quoin.dev/server/internal/safety/authorship"
	"quoin.dev/storage/wal"
)

// entriesPath serves authorship.Checker.Sum.
const entriesPath = "/quoin/entries"

// maxRunsBytes bounds a request for entriesPath. It holds 10,000 terms.
const maxRunsBytes = 1 << 20

func (m *Member) newAuthorship() *authorship.Checker {
	return &authorship.Checker{
		Self: m.id, Timeout: compareTimeout,
		Peers: func() []uint64 {
			return slices.DeleteFunc(slices.Clone(m.topology.Voters()), func(id uint64) bool { return id == m.id })
		},
		Records: func(each func(wal.Record) error) error {
			_, err := wal.Records(m.cfg.WALPath(), m.dir.WALOptions, each)
			return err
		},
		Ask: func(ctx context.Context, peer uint64, within authorship.Runs) (authorship.Runs, error) {
			if m.transport.ActiveSince(peer).IsZero() {
				return nil, errors.New("member: the peer is not connected")
			}
			body, _ := json.Marshal(within) // it holds only numbers
			return askPeer(ctx, m, peer, func(ctx context.Context, url string) (runs authorship.Runs, err error) {
				err = m.peers.JSON(ctx, peerhttp.Request{Method: http.MethodPost, URL: url, Path: entriesPath, Body: body}, &runs)
				if errors.Is(err, peerhttp.ErrUnsupported) {
					return nil, nil
				}
				return runs, err
			})
		},
	}
}

func (m *Member) serveEntries(w http.ResponseWriter, r *http.Request) {
	var within authorship.Runs
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRunsBytes)).Decode(&within); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	runs, err := m.authorship.Sum(within)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(runs)
}
