package main

import (
	"context"
	"errors"
	"os"
	"slices"
	"syscall"
	"time"

	"quoin.dev/quoin/internal/cgroup"
	"quoin.dev/quoin/internal/launch"
	"quoin.dev/quoin/internal/link"
	"quoin.dev/quoin/internal/loopdisk"
	"quoin.dev/quoin/internal/loopnet"
	"quoin.dev/quoin/tools/bench/load"
	"quoin.dev/quoin/tools/bench/proc"
)

const (
	startTimeout = 15 * time.Minute // until the first response
	stopTimeout  = time.Minute
	probeTimeout = 5 * time.Second
	probePause   = 2 * time.Millisecond
)

// member is a server under measurement.
type member struct {
	*launch.Member
	dir     string // holds the data directory, the log, and the files of a row
	address string // for clients
	access  load.Access
	began   proc.Memory // after the first response

	site site
	// These are nil unless the site needs them.
	disk     *loopdisk.Disk
	cgroup   *cgroup.Group
	throttle *loopdisk.Throttle // has the same cgroup
	peerLink *link.Link
	host     *loopnet.Host
}

// newMember prepares a server in a new directory, and does not start it. Its ports are reserved until ctx is done.
func newMember(ctx context.Context, o *options, c contender, name, dir string) (*member, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	scheme := "http"
	if o.site.TLS {
		scheme = "https"
	}
	m, err := launch.New(ctx, name, c.Path, dir, scheme)
	if err != nil {
		return nil, err
	}
	m.Flags = slices.Concat([]string{"--quota-backend-bytes=8589934592"}, o.extra)
	if o.cpuProfile != "" {
		m.Flags = append(m.Flags, "--enable-pprof")
	}
	// In a process group of its own, the server does not get Ctrl-C. This program then stops it.
	m.Child.Attr = &syscall.SysProcAttr{Setpgid: true}
	return &member{Member: m, dir: dir, address: m.Endpoint()}, nil
}

// start runs the process and returns the time from its start to its first response to a linearizable get.
func (m *member) start(ctx context.Context) (time.Duration, error) {
	began := time.Now()
	if err := m.Launch(ctx); err != nil {
		return 0, err
	}
	err := m.awaitReady(ctx)
	took := time.Since(began)
	if err == nil {
		m.began, err = proc.ReadMemory(m.PID())
	}
	if err != nil {
		return 0, errors.Join(err, m.Stop())
	}
	return took, nil
}

func (m *member) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return m.WaitUntil(ctx, probePause, func() error { return load.Probe(ctx, m.address, m.access, probeTimeout) })
}

func addresses(members []*member) (out []string) {
	for _, m := range members {
		out = append(out, m.address)
	}
	return out
}

// databaseBytes returns the size of the database file.
func (m *member) databaseBytes() (int64, error) {
	info, err := os.Stat(m.DB())
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
