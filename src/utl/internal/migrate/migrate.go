package migrate

import (
	"errors"
	"fmt"
	"os"

	"go.uber.org/zap"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/wal"
	"quoin.dev/utl/internal/storefile"
)

// Options of a migration.
type Options struct {
	DataDir string
	Target  Version
	// Force sets the version even if the WAL has entries that the target does not support, or if there is no migration path.
	Force bool
	File  storefile.Options
}

// Run migrates the data directory to o.Target. It logs a warning if the cluster version still keeps that etcd from starting.
func Run(o Options) (err error) {
	db := storefile.InDataDir(o.DataDir)
	if _, err := os.Stat(db); err != nil {
		return err
	}
	b, err := storefile.Write(db, o.File)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	if err := o.migrate(b); err != nil {
		return err
	}
	o.warnIfClusterIsNewer(b)
	return nil
}

// warnIfClusterIsNewer only warns, because etcdutl succeeds in this case. The cluster version is replicated state, so it cannot be
// lowered in one member's files.
func (o *Options) warnIfClusterIsNewer(b *backend.Backend) {
	view := b.View()
	defer view.Close()
	cluster, err := parseFull(schema.ClusterVersion(view))
	if err != nil || !o.Target.less(cluster) { // a new or restored member may have none
		return
	}
	advice := fmt.Sprintf("start the cluster and run `quoinctl downgrade enable %s`", o.Target)
	if below := (Version{newest.Major, newest.Minor - 1}); o.Target.less(below) {
		advice = fmt.Sprintf("run etcd %s on all members, then `etcdctl downgrade enable %s`", below, o.Target)
		if below.less(cluster) {
			advice = fmt.Sprintf("start the cluster and run `quoinctl downgrade enable %s`; %s", below, advice)
		}
	}
	o.File.Logger.Warn("the target etcd version will not start on this directory, because the cluster version is newer",
		zap.Stringer("target-version", o.Target), zap.Stringer("cluster-version", cluster), zap.String("advice", advice))
}

func (o *Options) migrate(b *backend.Backend) error {
	logger := o.File.Logger
	current, err := currentVersion(b)
	if err != nil {
		return err
	}
	if current == o.Target {
		logger.Info("storage version up-to-date", zap.Stringer("storage-version", o.Target))
		return nil
	}
	err = o.applySteps(b, current)
	if err == nil || !o.Force {
		return err
	}
	logger.Info("normal migrate failed, trying with force", zap.Error(err))
	return o.force(b)
}

// currentVersion returns the storage version. A file without one counts as 3.5, since etcd 3.5 did not write it.
func currentVersion(b *backend.Backend) (Version, error) {
	text := storefile.Version(b)
	if text == "" {
		return oldest, nil
	}
	return parseFull(text)
}

// applySteps migrates to the target one minor version at a time, in a single transaction.
func (o *Options) applySteps(b *backend.Backend, from Version) error {
	way, err := steps(from, o.Target)
	if err != nil {
		return err
	}
	if o.Target.less(from) {
		needed, err := o.minWALVersion()
		if err != nil {
			return err
		}
		if o.Target.less(needed) {
			return fmt.Errorf("cannot downgrade storage, WAL contains newer entries, as the target version (%s) is lower than the version (%s) detected from WAL logs",
				o.Target.Full(), needed.Full())
		}
	}
	for _, v := range way {
		put(b, v)
		o.File.Logger.Info("updated storage version", zap.String("new-storage-version", v.Full()))
	}
	b.Commit(backend.Applied{})
	return b.Flush()
}

func put(b *backend.Backend, v Version) {
	text := v.Full()
	if v == oldest {
		text = ""
	}
	schema.PutStorageVersion(b, text)
}

// minWALVersion returns the oldest version that supports all WAL entries that a member may still replay. It streams
// every segment, as etcd does at its start.
func (o *Options) minWALVersion() (needed Version, err error) {
	dir := layout.WALDir(o.DataDir)
	marks, err := wal.Marks(dir, wal.Options{Logger: o.File.Logger})
	if err != nil {
		return needed, fmt.Errorf("failed to read the WAL: %w", err)
	}
	var from uint64
	for _, m := range marks {
		from = max(from, m.Index)
	}
	_, err = wal.Records(dir, wal.Options{Logger: o.File.Logger}, func(r wal.Record) error {
		if r.Entry == nil || r.Entry.GetIndex() <= from {
			return nil
		}
		of, err := needs(r.Entry)
		needed = needed.max(of)
		return err
	})
	return needed, err
}

func (o *Options) force(b *backend.Backend) error {
	put(b, o.Target)
	b.Commit(backend.Applied{})
	if err := b.Flush(); err != nil {
		return err
	}
	if o.Target == oldest {
		o.File.Logger.Warn("forcefully cleared storage version")
	} else {
		o.File.Logger.Warn("forcefully set storage version", zap.Stringer("storage-version", o.Target))
	}
	return nil
}
