// Package snapshot saves a member's database to a file. It verifies the data during the download. `quoinutl snapshot restore`
// creates a new cluster from the file.
package snapshot

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"quoin.dev/client"
	"quoin.dev/pkg/vfs"
)

// SaveWithVersion saves a member's database to dbPath and returns its storage version, such as "3.6.0". Members older than 3.6
// report none. cfg must have exactly one endpoint, since each member has its own state.
//
// It writes to a temporary .part file next to dbPath. That file replaces dbPath only when it is complete, verified
// and fsynced. An existing dbPath must be a regular file. SaveWithVersion waits for an unreachable member until the
// context is done. lg may be nil.
func SaveWithVersion(ctx context.Context, lg *zap.Logger, cfg client.Config, dbPath string) (string, error) {
	if lg == nil {
		lg = zap.NewNop()
	}
	if len(cfg.Endpoints) != 1 {
		return "", fmt.Errorf("snapshot must be requested to one selected node, not multiple %v", cfg.Endpoints)
	}
	if info, err := os.Stat(dbPath); err == nil && !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s is no file: name one, which is then replaced as a whole", dbPath)
	}
	if cfg.Logger == nil {
		cfg.Logger = lg.Named("client")
	}
	c, err := client.New(cfg)
	if err != nil {
		return "", err
	}
	defer c.Close()
	begin := time.Now()
	resp, err := c.SnapshotWithVersion(ctx)
	if err != nil {
		return "", err
	}
	defer resp.Snapshot.Close()
	size, err := save(dbPath, resp.Snapshot)
	if err != nil {
		return "", fmt.Errorf("could not save the snapshot: %w", err)
	}
	lg.Info("saved a snapshot", zap.String("endpoint", cfg.Endpoints[0]), zap.String("path", dbPath), zap.Int64("size-bytes", size),
		zap.Duration("took", time.Since(begin)), zap.String("storage-version", resp.Version))
	return resp.Version, nil
}

// save atomically writes the contents of r to path.
func save(path string, r io.Reader) (size int64, err error) {
	// Use a unique name, since another process may save to the same path.
	part, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.part")
	if err != nil {
		return 0, err
	}
	if err := part.Close(); err != nil {
		return 0, err
	}
	err = vfs.WriteFile(vfs.OS(), path, part.Name(), 0o600, func(w io.Writer) (err error) {
		size, err = io.Copy(w, r)
		return err
	})
	return size, err
}
