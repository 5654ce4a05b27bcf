// Package scratch reads a copy of a cluster's data with the programs that are installed beside quoinctl.
//
// A Source reads keys from a snapshot or a backup, without a member. A Dir runs a temporary member on a private copy.
// The member is restored as a new cluster of one, so it knows no real peer. It listens on loopback, and both ports require a
// certificate whose key is in the private directory.
package scratch

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"quoin.dev/pkg/human"
	"quoin.dev/pkg/vfs"
)

const (
	snapshotFile = "snapshot.db"
	// reserveBytes covers two WAL segments, and leaves as much again for other users of the disk.
	reserveBytes = 256 << 20
)

// Dir is a private directory for one snapshot and the member that runs on it.
type Dir struct {
	Path     string
	programs Programs
}

// With creates a directory in parent if a database of dbBytes fits there twice, calls use, and deletes the directory.
func With(programs Programs, parent string, dbBytes int64, use func(*Dir) error) (err error) {
	const advice = "choose another directory with --scratch-dir"
	free, err := vfs.FreeBytes(parent)
	if err != nil {
		return fmt.Errorf("cannot use %s: %w; "+advice, parent, err)
	}
	if needed := 2*dbBytes + reserveBytes; free < needed {
		return fmt.Errorf("the copy needs %s, but %s has %s free; "+advice, human.Bytes(uint64(needed)), parent, human.Bytes(uint64(free)))
	}
	path, err := os.MkdirTemp(parent, "quoin-rehearsal-")
	if err != nil {
		return fmt.Errorf("%w; "+advice, err)
	}
	defer func() {
		if failure := os.RemoveAll(path); failure != nil {
			err = errors.Join(err, fmt.Errorf("delete %s yourself, since it holds the cluster's data: %w", path, failure))
		}
	}()
	return use(&Dir{path, programs})
}

// Save stores the snapshot.
func (d *Dir) Save(snapshot io.Reader) error {
	// Syncing gigabytes at once could stall a real member on the same disk.
	_, err := vfs.Save(vfs.NoSync(vfs.OS()), filepath.Join(d.Path, snapshotFile), snapshot)
	return err
}

// MemberIDs returns the hexadecimal IDs of the members that the snapshot's database lists.
func (d *Dir) MemberIDs(ctx context.Context) (ids []string, err error) {
	out, err := d.utility(ctx, "bbolt", "dump", snapshotFile, "members", "--write-out=json")
	for rows := json.NewDecoder(bytes.NewReader(out)); err == nil && rows.More(); {
		var row struct{ Key string }
		err = rows.Decode(&row)
		ids = append(ids, row.Key)
	}
	return ids, err
}

func (d *Dir) utility(ctx context.Context, args ...string) ([]byte, error) {
	cmd, log := command(ctx, d.programs.Utility, args...), new(tail)
	cmd.Dir, cmd.Stderr = d.Path, log
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("quoinutl %s %s failed on the snapshot (%w), so do not migrate yet:\n%s", args[0], args[1], err, log)
	}
	return out, nil
}
