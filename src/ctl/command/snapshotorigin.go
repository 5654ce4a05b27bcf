package command

import (
	"context"
	"fmt"
	"io"
	"time"

	"quoin.dev/client"
	"quoin.dev/client/snapshot"
	"quoin.dev/pkg/plain"
)

// originTimeout bounds the second status request, which only refines the revision while the snapshot is already open.
const originTimeout = 2 * time.Second

// snapshotOrigin describes the member that a snapshot comes from. The snapshot stream has no header, so the member's status is
// requested before and after the stream is opened.
type snapshotOrigin struct {
	before, after *client.StatusResponse // nil if the request failed
	err           error                  // of the first request
}

// check fails if the member has never had a leader and holds no data. A quoin member refuses such a snapshot itself, but etcd does
// not. If the status is not available, the snapshot request decides.
func (o *snapshotOrigin) check(ctx context.Context, c *client.Client) error {
	o.before, o.err = c.Status(ctx, "")
	if s := o.before; snapshot.NeverHadData(ctx, c, s) {
		return fmt.Errorf("member %x has never had a leader and holds no data: take the snapshot from another member", s.Header.MemberId)
	}
	return nil
}

// opened is called when the first part of the snapshot has arrived.
func (o *snapshotOrigin) opened(ctx context.Context, c *client.Client) {
	if o.before == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, originTimeout)
	defer cancel()
	o.after, _ = c.Status(ctx, "") // without it, the revision is reported as a lower bound
}

func (o *snapshotOrigin) print(w io.Writer) {
	if o.before == nil {
		plain.Fprintf(w, "Warning: the snapshot may be stale: the member's status is not available (%v)\n", o.err)
		return
	}
	first, last := o.before.GetHeader(), o.after.GetHeader()
	revision := fmt.Sprintf("revision %d", first.GetRevision())
	if last.GetRevision() != first.GetRevision() {
		revision += " or later"
	}
	member := fmt.Sprintf("member %x", first.GetMemberId())
	if last != nil && last.MemberId != first.GetMemberId() { // the endpoint is a proxy or a load balancer
		member = "a member"
	}
	plain.Fprintf(w, "Snapshot of %s of cluster %x at %s\n", member, first.GetClusterId(), revision)
	if o.before.Leader == 0 {
		plain.Fprintln(w, "Warning: the snapshot may be stale: the member has no leader. If the cluster has one, take the snapshot from another member.")
	}
	for _, text := range o.before.Errors {
		if text != "etcdserver: no leader" {
			plain.Fprintf(w, "Warning: the snapshot may be stale: the member reports: %s\n", text)
		}
	}
}
