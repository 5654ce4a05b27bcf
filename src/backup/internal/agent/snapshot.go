package agent

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"
)

// snapshotStall is how long a snapshot may deliver nothing. A member whose disk hangs still answers pings.
const snapshotStall = 2 * time.Minute

// Snapshot opens a snapshot. Its last Read fails unless it is whole.
func (m *Member) Snapshot(ctx context.Context) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	stall := time.AfterFunc(snapshotStall, func() { cancel(fmt.Errorf("received no data for %v: check the member's disk", snapshotStall)) })
	r, err := m.client.Snapshot(ctx)
	if err != nil {
		return nil, m.explain(ctx, "snapshot", cmp.Or(context.Cause(ctx), err))
	}
	return &snapshot{r, ctx, stall}, nil
}

type snapshot struct {
	io.ReadCloser
	ctx   context.Context
	stall *time.Timer // also releases ctx after the last Read
}

func (s *snapshot) Read(p []byte) (int, error) {
	s.stall.Reset(snapshotStall)
	n, err := s.ReadCloser.Read(p)
	return n, cmp.Or(context.Cause(s.ctx), err)
}
