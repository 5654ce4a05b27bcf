package autocluster

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zapio"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/internal/base/sibling"
	"quoin.dev/storage/layout"
)

// restore restores the backup as a cluster of this member alone. The others then join it, so they cannot get different data.
// quoin-backup does the work, which keeps the object stores' libraries out of the server.
func (a *Agent) restore(ctx context.Context) error {
	a.setWaiting("restoring a backup")
	program, err := sibling.Find("quoin-backup")
	if err != nil {
		return fmt.Errorf("--bootstrap-from-backup: %w", err)
	}
	dir := filepath.Join(a.DataDir, layout.FromBackup)
	if err := errors.Join(a.FS.RemoveAll(dir), vfs.MkdirAll(a.FS, a.DataDir, dirMode)); err != nil {
		return fmt.Errorf("--bootstrap-from-backup: %w", err)
	}
	cmd := exec.CommandContext(ctx, program, "restore", "--from="+a.Backup, "--data-dir="+dir, "--name="+a.Name,
		"--initial-advertise-peer-urls="+strings.Join(a.listed[a.position].PeerURLs, ","), "--initial-cluster-token="+a.Token)
	output := &zapio.Writer{Log: a.Logger.With(zap.String("program", "quoin-backup"))}
	cmd.Stdout, cmd.Stderr = output, output
	if err := errors.Join(cmd.Run(), output.Close()); err != nil {
		return fmt.Errorf("--bootstrap-from-backup: quoin-backup failed with the messages above (%w); no cluster was created", err)
	}
	return nil
}

func (a *Agent) installRestored() error {
	// A start that was interrupted may have left directories without a log.
	if err := a.setAside(); err != nil {
		return err
	}
	if err := a.FS.Rename(filepath.Join(a.DataDir, layout.FromBackup, layout.Member), a.memberDir()); err != nil {
		return fmt.Errorf("--bootstrap-from-backup: %w", err)
	}
	return a.FS.SyncDir(a.DataDir)
}

// discardRestored deletes what is left of a restore. It is only a copy of the backup, and the next restore deletes it too.
func (a *Agent) discardRestored() { _ = a.FS.RemoveAll(filepath.Join(a.DataDir, layout.FromBackup)) }
