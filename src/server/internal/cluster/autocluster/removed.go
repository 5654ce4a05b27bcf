package autocluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/internal/data/aside"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/forcenew"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/state/membership"
)

const (
	asideTimeLayout = "20060102T150405.000Z"
	dirMode         = 0o700
)

func (a *Agent) memberDir() string { return layout.MemberDir(a.DataDir) }

// checkRemoved finds a removal that raft does not report, because the member is fenced, or knows none of the present members.
func (a *Agent) checkRemoved(ctx context.Context, m *Member) {
	for _, p := range a.ask(ctx, a.listed) {
		if p.ready() && p.report.ClusterID == m.ClusterID && p.report.AskerRemoved {
			m.ReportRemoved(p.report.ID)
			return
		}
	}
}

// markRemoved makes the next Prepare wait. If it fails, the member starts, and learns of its removal again.
func (a *Agent) markRemoved(id uint64) {
	if err := layout.Removed.Write(a.FS, a.memberDir(), []byte(membership.FormatID(id)+"\n")); err != nil {
		a.Logger.Warn("failed to record that the member was removed", zap.Error(err))
	}
}

// Prepare returns when the data directory may be opened. It waits while quoinutl has paused the member. A removed member waits until
// it can join again, and only then sets its data aside. Errors: that of ctx, and those of the disk.
func (a *Agent) Prepare(ctx context.Context) error {
	defer a.setState(Starting)
	for forcenew.Paused(a.DataDir) {
		if err := a.wait(ctx, "quoinutl has paused it"); err != nil {
			return err
		}
	}
	if a.outdated {
		a.outdated = false
		return a.setAside()
	}
	data, err := layout.Removed.Read(a.FS, a.memberDir())
	if err != nil {
		return nil // opening the directory explains any other error better
	}
	a.setState(Removed)
	id, _ := membership.ParseID(strings.TrimSpace(string(data)))
	for {
		peers := a.ask(ctx, a.listed)
		running, size := newest(peers), peers[a.position].report.Size
		reason := "it was removed, and keeps its data until a cluster with a quorum responds"
		switch {
		case running != nil && running.ready() && slices.Contains(membership.IDs(running.report.Members), id):
			return layout.Removed.Remove(a.FS, a.memberDir()) // the notice came from a peer that had left the cluster
		case a.position >= size:
			reason = "it was removed; " + notIncluded(size)
		case running != nil && running.ready():
			return a.setAside()
		}
		if err := a.wait(ctx, reason, unreachable(peers)...); err != nil {
			return err
		}
	}
}

// setAside renames the member directory, if there is one. A separate WAL moves into it first, so a crash leaves the marker in place.
func (a *Agent) setAside() error {
	if _, err := a.FS.Stat(a.memberDir()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	to := filepath.Join(a.DataDir, layout.RemovedPrefix+time.Now().UTC().Format(asideTimeLayout))
	err := a.moveWAL()
	if err == nil {
		err = a.FS.Rename(a.memberDir(), to)
	}
	if err == nil {
		err = a.FS.SyncDir(a.DataDir)
	}
	if err != nil {
		return fmt.Errorf("member: set the data of a removed member aside: %w", err)
	}
	a.Logger.Info("set the data of a removed member aside; joining as a new member", zap.String("dir", to))
	return nil
}

func (a *Agent) moveWAL() error {
	if a.WALDir == "" {
		return nil
	}
	entries, err := a.WALFS.ReadDir(a.WALDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	set := aside.Set{FS: a.FS, Path: layout.WALDir(a.DataDir)}
	if filepath.Clean(a.WALDir) == set.Path {
		return nil
	}
	if err := vfs.MkdirAll(a.FS, set.Path, dirMode); err != nil {
		return err
	}
	// A killed process may not have synced the marker, or the removal of the last file.
	if err := a.FS.SyncDir(a.memberDir()); err != nil {
		return err
	}
	if err := a.WALFS.SyncDir(a.WALDir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		if e.IsDir() {
			continue // such as lost+found
		}
		if err := set.Move(a.WALFS, filepath.Join(a.WALDir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// pruneAside deletes the directories that were set aside, except the newest if it takes at most freeBytes. A container has no rm, and a
// full volume would stop the member. The member must hold the cluster's data again.
func (a *Agent) pruneAside(freeBytes int64) {
	entries, _ := a.FS.ReadDir(a.DataDir) // the member would fail without its directory
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		stamp, ours := strings.CutPrefix(e.Name(), layout.RemovedPrefix)
		_, err := time.Parse(asideTimeLayout, stamp)
		return !ours || err != nil
	})
	for i, e := range entries {
		if dir := filepath.Join(a.DataDir, e.Name()); i < len(entries)-1 || treeBytes(dir) > freeBytes {
			err := a.FS.RemoveAll(dir)
			a.Logger.Info("deleting the data of a removed member", zap.String("dir", dir), zap.Error(err))
		}
	}
}

func treeBytes(dir string) (bytes int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error { // what is unreadable counts as empty
		if err == nil && !info.IsDir() {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}

func (a *Agent) freeBytes() int64 {
	free, err := backend.FreeBytes(a.DataDir)
	if err != nil {
		return math.MaxInt64
	}
	return free
}
