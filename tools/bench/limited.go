package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"go.uber.org/zap"

	"quoin.dev/quoin/internal/launch"
	"quoin.dev/quoin/robustness/greedy"
	"quoin.dev/quoin/robustness/node/cgroup"
	"quoin.dev/utl/restore"
)

// limitedPlayer starts a new cluster for each row, because the previous row may have killed its members.
type limitedPlayer struct {
	options   *options
	contender contender
	dir       string
	stores    string // the directory of the filled databases, which both servers share
}

// No process runs between rows, and the error of a row includes its logs.
func (p *limitedPlayer) Stop() error   { return nil }
func (p *limitedPlayer) Running() bool { return true }
func (p *limitedPlayer) Tail() string  { return "(see above)" }

func (p *limitedPlayer) measure(ctx context.Context, r *runner, row *row, round int) (_ values, err error) {
	ctx, releasePorts := context.WithCancel(ctx)
	defer releasePorts()
	database, err := p.database(ctx, row.overload.store)
	if err != nil {
		return nil, err
	}
	o := *p.options
	o.extra = slices.Concat(row.overload.flags, o.extra)
	g := &limitedGroup{group: group{options: &o, contender: p.contender, dir: filepath.Join(p.dir, row.name)}}
	defer func() {
		if err != nil {
			err = fmt.Errorf("%w\n%s", err, g.Tail())
		}
		err = errors.Join(err, g.remove())
	}()
	err = g.start(ctx, row.overload, func(n *node) error {
		return restore.Run(ctx, restore.Options{
			Snapshot: database, SkipHashCheck: true, Name: n.Name, DataDir: n.Dir, PeerURLs: []string{n.PeerURL}, InitialCluster: n.Initial,
			Logger: zap.NewNop(), Progress: func(string, int64) func(int64) { return func(int64) {} },
		})
	})
	if err != nil {
		return nil, err
	}
	return r.overload(ctx, g, row, round)
}

// database returns a database file that holds the store. A member without a memory limit writes it on first use.
func (p *limitedPlayer) database(ctx context.Context, store greedy.Store) (string, error) {
	path := filepath.Join(p.stores, fmt.Sprintf("store-%d.db", store.Keys))
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	dir := fmt.Sprint(path, ".fill-", os.Getpid())
	defer os.RemoveAll(dir)
	o := *p.options
	o.site = site{}
	m, err := startMember(ctx, &o, p.contender, dir, false, false)
	if err != nil {
		return "", err
	}
	if err := errors.Join(store.Fill(ctx, m.address), m.Stop()); err != nil {
		return "", fmt.Errorf("fill the store: %w\n%s", err, m.Tail())
	}
	return path, os.Rename(m.DB(), path)
}

// limitedGroup is a cluster in which each member has its own memory cgroup.
type limitedGroup struct {
	group
	cgroups []*cgroup.Group // in the order of the nodes
}

// start creates the data directories, and waits until the members respond. If o is nil, they have no limits.
// The caller must call remove, even after an error.
func (g *limitedGroup) start(ctx context.Context, o *overload, create func(*node) error) error {
	if o != nil {
		g.options.site.memoryBytes, g.options.site.maxFiles = o.limitBytes, o.maxFiles
	}
	for range g.options.members {
		if err := g.reserve(ctx); err != nil {
			return err
		}
	}
	launch.Bootstrap(g.nodes...)
	for _, n := range g.nodes {
		if err := create(n); err != nil {
			return err
		}
		if o == nil {
			syscall.Sync() // or the member's first fsync would write the whole database
			continue
		}
		// A cached page counts against the cgroup that first touched it. The member must pay for its database, as in a container.
		if err := dropPageCache(n.DB()); err != nil {
			return err
		}
		g.cgroups = append(g.cgroups, n.cgroup)
	}
	for _, n := range g.nodes {
		if err := n.Launch(ctx); err != nil {
			return err
		}
	}
	for _, n := range g.nodes {
		if err := n.awaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// remove kills the members, since an overloaded one may take minutes to shut down, and deletes their cgroups and data.
func (g *limitedGroup) remove() (err error) {
	for _, n := range g.nodes {
		err = errors.Join(err, n.Kill(), n.conn.Close())
	}
	return errors.Join(err, removeAll(g.dir))
}
