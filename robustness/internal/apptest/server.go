package apptest

import (
	"cmp"
	"context"
	"errors"
	"os/exec"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/binaries"
)

// server is the members' binary and their flags.
type server struct {
	history.Binary
	flags []string
}

// helpGates are the feature gates with which quoin hides faults from clients that etcd would show them.
var helpGates = []string{"RedirectClients", "LeaderHandover", "HideLeaderChanges"}

// findServer identifies the members' binary.
func findServer(ctx context.Context, o Options) (s server, err error) {
	path := cmp.Or(o.Server, binaries.Find(binaries.Quoin, nil))
	if path == "" {
		if path, err = exec.LookPath(binaries.Quoin); err != nil {
			return s, errors.New("quoin is neither next to quoin-lab nor in PATH: name a quoin or etcd binary with --server")
		}
	}
	if s.Binary, err = binaries.Server(ctx, path); err != nil || s.Name != binaries.Quoin {
		return s, err
	}
	// No fault loses the page cache, and a busy disk would cause outages that the timeline lacks.
	s.flags = []string{"--unsafe-no-fsync"}
	for _, gate := range helpGates {
		if off := "--feature-gates=" + gate + "=false"; !o.ServerDefaults && binaries.Accepts(ctx, s.Path, off) {
			s.flags = append(s.flags, off)
		}
	}
	return s, nil
}
