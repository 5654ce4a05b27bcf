package migrate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/operate/scratch"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/human"
)

// maxTrials is how many snapshots must show a difference in a lease, user or role.
const maxTrials = 3

// trial compares the cluster with quoin on one snapshot.
//
// Keys are compared at the snapshot's revision. Leases, users and roles have no history, so they are read just before and just
// after the snapshot begins, and the copy must agree wherever those two agree. That misjudges an item that changed and changed back
// in between, such as a short-lived lease. So such a difference counts only if further snapshots show it too.
type trial struct {
	live     reader
	progress *term.Progress
	dbBytes  int64
	withKeys bool

	before, after inventory
	storedMembers []string
	revision      int64
	auth          bool
	keys          tally
	tables        []tally // leases, users and roles
}

func (r *rehearser) checkData(ctx context.Context, live *client.Client, dbBytes int64, p *term.Progress) error {
	run := func(withKeys bool) (*trial, error) {
		t := &trial{live: reader{live, &r.Options}, progress: p, dbBytes: dbBytes, withKeys: withKeys}
		return t, scratch.With(r.Programs, r.ScratchDir, dbBytes, func(dir *scratch.Dir) error { return t.run(ctx, dir) })
	}
	first, err := run(true)
	if err != nil {
		return err
	}
	for n := 1; n < maxTrials && slices.ContainsFunc(first.tables, func(t tally) bool { return t.different > 0 }); n++ {
		p.Printf("Leases, users or roles may have changed during the snapshot; taking another one.")
		next, err := run(false)
		if err != nil {
			return err
		}
		for i := range first.tables {
			first.tables[i].confirm(next.tables[i])
		}
	}
	p.Printf("Deleted the copy.")
	r.result.Revision, r.auth = first.revision, first.auth
	r.record(p, checkStoredMembers(r.result.Members, first.storedMembers)...)
	r.record(p, first.keys.check())
	for _, t := range first.tables {
		r.record(p, t.check())
	}
	return nil
}

func (t *trial) run(ctx context.Context, dir *scratch.Dir) (err error) {
	t.progress.Detail("reading users, roles and leases")
	if t.before, err = t.live.inventory(ctx, reader.readAuth, reader.readLeases); err != nil {
		return fmt.Errorf("failed to read the cluster: %w", err)
	}
	t.progress.Printf("Copying %s to %s.", human.Bytes(uint64(t.dbBytes)), dir.Path)
	if err := t.download(ctx, dir); err != nil {
		return fmt.Errorf("failed to take a snapshot: %w", err)
	}
	t.progress.Detail("restoring the snapshot and starting quoin")
	if t.storedMembers, err = dir.MemberIDs(ctx); err != nil {
		return err
	}
	return dir.Serve(ctx, func(ctx context.Context, c *client.Client) error {
		if err := t.compare(ctx, reader{c, t.live.options}); err != nil {
			return fmt.Errorf("failed to compare the copy with the cluster: %w", err)
		}
		return nil
	})
}

func (t *trial) download(ctx context.Context, dir *scratch.Dir) error {
	snapshot, err := t.live.Snapshot(ctx) // returns once the content is fixed
	if err != nil {
		return err
	}
	defer snapshot.Close()
	var reading sync.WaitGroup
	var readErr error
	reading.Go(func() { t.after, readErr = t.live.inventory(ctx, reader.readLeases, reader.readAuth) })
	err = dir.Save(io.TeeReader(snapshot, &meter{progress: t.progress}))
	reading.Wait()
	return cmp.Or(err, readErr)
}

// meter shows how much has been written to it.
type meter struct {
	progress *term.Progress
	bytes    uint64
}

func (m *meter) Write(p []byte) (int, error) {
	m.bytes += uint64(len(p))
	m.progress.Detail("received %s", human.Bytes(m.bytes))
	return len(p), nil
}

func (t *trial) compare(ctx context.Context, copied reader) error {
	t.progress.Detail("comparing leases, users and roles")
	// The leases and the revision come first, before the copy expires any.
	found, err := copied.inventory(ctx, reader.readLeases, reader.readAuth)
	if err != nil {
		return err
	}
	leases, err := compareLeases(ctx, t.live, copied, t.before.leases, t.after.leases, found.leases)
	if err != nil {
		return err
	}
	auth, err := ask(ctx, copied, copied.AuthStatus) // etcd 3.4 cannot be asked
	if err != nil {
		return err
	}
	t.auth = auth.Enabled
	t.revision, t.tables = found.revision, []tally{
		leases, compareTable("users", t.before.users, t.after.users, found.users), compareTable("roles", t.before.roles, t.after.roles, found.roles),
	}
	switch {
	case !t.withKeys:
	case found.revision < t.before.revision || found.revision > t.after.revision:
		t.keys = tally{name: "keys", different: 1, items: []string{
			fmt.Sprintf("the revision is %d instead of %d to %d", found.revision, t.before.revision, t.after.revision),
		}}
	default:
		t.keys, err = compareKeys(ctx, t.live.get, copied.get, found.revision, func(done int) { t.progress.Detail("compared %d keys", done) })
	}
	return err
}
