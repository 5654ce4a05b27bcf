//go:build linux

package fault

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"quoin.dev/client"
	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/robustness/cluster"
)

func wipe(context.Context, *loss) (filler, error) {
	return func(context.Context, *cluster.Member, string) error { return nil }, nil
}

// rollback copies the directories while all victims are paused, as a snapshot of their virtual machines would. As a result, no copy records
// that another one is out of date.
func rollback(ctx context.Context, l *loss) (filler, error) {
	l.rolledBack = true
	copies := map[*cluster.Member]string{}
	var errs []error
	for _, m := range l.Victims {
		errs = append(errs, m.Pause(ctx))
	}
	for _, m := range l.Victims {
		copies[m] = m.DataDir() + ".copy"
		errs = append(errs, copyTree(m.DataDir(), copies[m]))
	}
	for _, m := range l.Victims {
		errs = append(errs, m.Resume(ctx))
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	_ = sleep.For(ctx, l.age())
	return func(_ context.Context, m *cluster.Member, dir string) error {
		return os.Rename(filepath.Join(copies[m], "member"), filepath.Join(dir, "member"))
	}, ctx.Err()
}

func (l *loss) age() time.Duration { return time.Duration(l.Step.Amount) * time.Millisecond }

// restore gives the victims an old snapshot. If all members are victims, they get two or three different ones.
func restore(ctx context.Context, l *loss) (filler, error) {
	var files []string
	for _, name := range []string{"oldest", "older"} {
		file, err := l.saveSnapshot(ctx, name)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
		_ = sleep.For(ctx, l.age()/2)
	}
	variants := l.drawVariants(len(files) + 1)
	return func(ctx context.Context, m *cluster.Member, dir string) error {
		return l.restoreSnapshot(ctx, m, dir, append(files, l.backup)[variants[m]])
	}, ctx.Err()
}

// restoreBumped gives all victims one snapshot. It bumps the revision on all of them if other members remain, and otherwise on some.
func restoreBumped(ctx context.Context, l *loss) (filler, error) {
	file, err := l.saveSnapshot(ctx, "older")
	variants := l.drawVariants(2)
	return func(ctx context.Context, m *cluster.Member, dir string) error {
		if variants[m] == 0 {
			return l.restoreSnapshot(ctx, m, dir, file, "--bump-revision=1000000", "--mark-compacted")
		}
		return l.restoreSnapshot(ctx, m, dir, file)
	}, err
}

// drawVariants assigns one of n restore variants to each victim. If all members are victims, at least two of them differ. Otherwise all
// victims get variant 0, and differ from the members that keep their data.
func (l *loss) drawVariants(n int) map[*cluster.Member]int {
	variants, count := map[*cluster.Member]int{}, make([]int, n)
	distinct := l.random.Perm(n)[:2]
	for place, m := range l.shuffled(l.Victims) {
		switch {
		case len(l.others) > 0:
		case place < len(distinct):
			variants[m] = distinct[place]
		default:
			variants[m] = l.random.IntN(n)
		}
		count[variants[m]]++
	}
	l.restored = true
	l.outvoted = slices.DeleteFunc(slices.Clone(l.Victims), func(m *cluster.Member) bool { return count[variants[m]] > len(l.all)/2 })
	return variants
}

// saveSnapshot saves a snapshot that contains all writes acknowledged before the call, and returns its path.
func (l *loss) saveSnapshot(ctx context.Context, name string) (string, error) {
	m := l.Victims[0]
	if r := l.readEventually(ctx, m, 0); r.Error != "" {
		return "", fmt.Errorf("read %s before its snapshot: %s", m.Name, r.Error)
	}
	path := fmt.Sprintf("%s.%s.db", m.DataDir(), name)
	return path, l.withClient(m, func(c *client.Client) error {
		snapshot, err := c.Snapshot(ctx)
		if err != nil {
			return err
		}
		defer snapshot.Close()
		data, err := io.ReadAll(snapshot)
		if err != nil {
			return err
		}
		return os.WriteFile(path, data, 0o600)
	})
}

// restoreSnapshot runs quoinutl with the cluster's bootstrap flags, which preserves the cluster ID and the member IDs.
func (l *loss) restoreSnapshot(ctx context.Context, m *cluster.Member, dir, file string, flags ...string) error {
	var initial []string
	for _, peer := range l.all {
		initial = append(initial, peer.Name+"="+peer.PeerURL)
	}
	args := append([]string{"snapshot", "restore", file, "--name=" + m.Name, "--data-dir=" + dir,
		"--initial-cluster=" + strings.Join(initial, ","), "--initial-advertise-peer-urls=" + m.PeerURL}, flags...)
	if out, err := exec.CommandContext(ctx, l.Utl, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("quoinutl snapshot restore: %w: %s", err, bytes.TrimSpace(out))
	}
	l.detail("restored %s from %s", m.Name, strings.Join(append([]string{filepath.Base(file)}, flags...), " "))
	return nil
}

func isEmpty(dir string) (bool, error) {
	entries, err := os.ReadDir(dir)
	return len(entries) == 0, err
}

func copyTree(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			return os.MkdirAll(filepath.Join(to, path), 0o700)
		}
		return copySparse(filepath.Join(from, path), filepath.Join(to, path))
	})
}

// copySparse copies a file and skips blocks of zeros. Most of a WAL segment is preallocated, and the member is paused during the copy.
func copySparse(from, to string) (err error) {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, target.Close()) }()
	const blockBytes = 256 << 10
	block, zeros := make([]byte, blockBytes), make([]byte, blockBytes)
	for offset := int64(0); ; {
		n, err := source.Read(block)
		if errors.Is(err, io.EOF) {
			return target.Truncate(offset)
		}
		if err == nil && !bytes.Equal(block[:n], zeros[:n]) {
			_, err = target.WriteAt(block[:n], offset)
		}
		if err != nil {
			return err
		}
		offset += int64(n)
	}
}
