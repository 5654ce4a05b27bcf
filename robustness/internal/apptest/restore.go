package apptest

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/internal/binaries"
	"quoin.dev/quoin/robustness/internal/relay"
	"quoin.dev/quoin/robustness/internal/supervisor"
)

const errNoUtl = unmet("restore needs quoinutl or etcdutl: put one in the directory of the server or of quoin-lab")

// snapshot is the backup that restore returns to.
type snapshot struct {
	path string
	// revision was read after saving, so the snapshot has no later one.
	revision int64
}

func (in *injector) saveSnapshot(ctx context.Context) error {
	m := in.members[0]
	return retry(ctx, "save a snapshot", func(ctx context.Context) error {
		if _, err := m.header(ctx); err != nil { // Now the member has every acknowledged write.
			return err
		}
		if err := m.download(ctx, in.snapshot.path); err != nil {
			return err
		}
		header, err := m.header(ctx)
		in.snapshot.revision = header.GetRevision()
		return err
	})
}

func (m *member) download(ctx context.Context, path string) error {
	stream, err := m.Snapshot(ctx, &pb.SnapshotRequest{})
	if err != nil {
		return err
	}
	var data []byte
	for {
		part, err := stream.Recv()
		if err == io.EOF {
			return os.WriteFile(path, data, 0o600)
		} else if err != nil {
			return err
		}
		data = append(data, part.Blob...)
	}
}

func (f *injection) restore(ctx context.Context) error {
	if f.utl == "" {
		return errNoUtl
	}
	if f.scheduled() {
		if err := f.saveSnapshot(ctx); err != nil {
			return err
		}
		if err := sleep.For(ctx, time.Duration(f.step.For)); err != nil {
			return err
		}
	}
	var before *pb.ResponseHeader
	if err := retry(ctx, "read the revision", func(ctx context.Context) (err error) { before, err = f.members[0].header(ctx); return err }); err != nil {
		return err
	}
	if before.Revision <= f.snapshot.revision {
		return unmet("no client has written since the snapshot")
	}
	f.begin("restoring all members from a snapshot", f.exposure(relay.All, relay.All), f.members...)
	if err := f.kill(); err != nil {
		return err
	}
	f.stopFollowing()
	f.checker.Restored()
	f.follow(ctx)
	for _, m := range f.members {
		if err := f.restoreMember(ctx, m); err != nil {
			return err
		}
	}
	if err := f.start(ctx); err != nil {
		return err
	}
	// Clients are still refused, so they cannot have raised the revision again.
	return retry(ctx, "verify the restore", func(ctx context.Context) error {
		after, err := f.members[0].header(ctx)
		if err != nil {
			return err
		}
		if after.Revision >= before.Revision {
			return fmt.Errorf("the revision is %d, and was %d", after.Revision, before.Revision)
		}
		f.prove("the revision went back from %d to %d", before.Revision, after.Revision)
		return f.admitClients()
	})
}

func (f *injection) restoreMember(ctx context.Context, m *member) error {
	if err := os.RemoveAll(m.Dir); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, f.utl, "snapshot", "restore", f.snapshot.path, "--name="+m.Name, "--data-dir="+m.Dir,
		"--initial-cluster="+m.Initial, "--initial-cluster-token="+m.Token, "--initial-advertise-peer-urls="+m.PeerURL)
	cmd.Env, cmd.SysProcAttr = binaries.Env(), supervisor.ChildAttr()
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}
