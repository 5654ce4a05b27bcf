package longevity

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"

	"quoin.dev/pkg/tlsfiles/certtest"

	"quoin.dev/quoin/internal/launch"
	"quoin.dev/quoin/robustness/internal/binaries"
	"quoin.dev/quoin/robustness/internal/supervisor"
)

// The roles of the members. Each ages in its own way.
const (
	permanent = iota // its process lasts for the whole run
	restarted        // its data directory does
	replaced         // it lasts for one round
	roles
)

var roleNames = [roles]string{"permanent", "restarted", "replaced"}

// revisionBump makes the revision pass 2^32 in the first rounds.
const revisionBump = 1<<32 - 500

// serverFlags lower the limits of what a member keeps on purpose, so that it reaches them early.
var serverFlags = []string{
	"--snapshot-count=500", "--max-wals=2", "--max-snapshots=2", "--auth-token-ttl=30",
	"--bcrypt-cost=4", "--enable-pprof", "--client-cert-auth", "--peer-client-cert-auth",
}

// optionalFlags are passed to the servers that accept them.
var optionalFlags = []string{"--snapshot-catchup-entries=500", "--scrub-interval=1m"}

type cluster struct {
	members [roles]atomic.Pointer[member]
	backup  *launch.Member
	flags   []string

	ca       *certtest.Authority
	rootLeaf certtest.Leaf
	rootTLS  *tls.Config
	user     atomic.Pointer[user]
}

// member is a server, and root's connection to it.
type member struct {
	*launch.Member
	*client
	releasePorts context.CancelFunc
}

func (c *cluster) member(role int) *member { return c.members[role].Load() }

func (c *cluster) all() []*member {
	return []*member{c.member(permanent), c.member(restarted), c.member(replaced)}
}

// DataDir returns the directory with the data, backups and certificates of a run. The report does not need it.
func DataDir(dir string) string { return filepath.Join(dir, "data") }

// newProcess returns a process that dies with the lab, and inherits none of its settings.
func (r *run) newProcess(ctx context.Context, name, binary, scheme string) (*launch.Member, error) {
	p, err := launch.New(ctx, name, binary, DataDir(r.Dir), scheme)
	if err != nil {
		return nil, err
	}
	p.Node, p.Env = &launch.Child{Attr: supervisor.ChildAttr()}, binaries.Env()
	p.LogFile = filepath.Join(r.Dir, name+".log")
	return p, nil
}

func (r *run) newMember(ctx context.Context, role int) (m *member, err error) {
	m = &member{}
	ctx, m.releasePorts = context.WithCancel(ctx)
	if m.Member, err = r.newProcess(ctx, fmt.Sprint(roleNames[role], "-", r.round), r.Server.Path, "https"); err != nil {
		return nil, err
	}
	m.Flags, m.LogFile = r.flags, filepath.Join(r.Dir, roleNames[role]+".log")
	m.client, err = dial(m.Endpoint(), r.rootTLS)
	return m, err
}

func (m *member) close() error {
	defer m.releasePorts()
	return errors.Join(m.conn.Close(), m.Kill())
}

// start starts members, and waits until they are ready.
func start[M launch.Embedder](ctx context.Context, members ...M) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	return launch.Start(ctx, members...)
}

func (r *run) bootstrap(ctx context.Context) error {
	tlsFlags, err := r.createCertificates()
	if err != nil {
		return err
	}
	r.flags = slices.Concat(serverFlags, tlsFlags)
	for _, flag := range optionalFlags {
		if binaries.Accepts(ctx, r.Server.Path, flag) {
			r.flags = append(r.flags, flag)
		}
	}
	for role := range roles {
		m, err := r.newMember(ctx, role)
		if err != nil {
			return err
		}
		r.members[role].Store(m)
	}
	launch.Bootstrap(r.all()...)
	if err := r.restoreBumped(ctx); err != nil {
		return err
	}
	if err := start(ctx, r.all()...); err != nil {
		return err
	}
	return r.enableAuth(ctx)
}

// restoreBumped creates the data directories from an empty database, at a high revision.
func (r *run) restoreBumped(ctx context.Context) error {
	empty, err := r.newProcess(ctx, "empty", r.Server.Path, "http")
	if err != nil {
		return err
	}
	launch.Bootstrap(empty)
	if err := errors.Join(start(ctx, empty), empty.Stop()); err != nil {
		return err
	}
	for _, m := range r.all() {
		err := execute(ctx, r.Utl, "snapshot", "restore", empty.DB(), "--skip-hash-check",
			fmt.Sprint("--bump-revision=", int64(revisionBump)), "--mark-compacted",
			"--name="+m.Name, "--data-dir="+m.Dir, "--initial-cluster="+m.Initial, "--initial-advertise-peer-urls="+m.PeerURL)
		if err != nil {
			return err
		}
	}
	return errors.Join(os.RemoveAll(empty.Dir), os.Remove(empty.LogFile))
}

func execute(ctx context.Context, binary string, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env, cmd.SysProcAttr = binaries.Env(), supervisor.ChildAttr()
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}

// shutDown kills all processes. One that outlasts this dies with the lab.
func (c *cluster) shutDown() {
	if c.backup != nil {
		_ = c.backup.Kill()
	}
	for _, m := range c.all() {
		if m != nil {
			_ = m.close()
		}
	}
}
