package parity

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"os"
	"runtime"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/quoin/e2e/interop/lab"
	"quoin.dev/quoin/internal/cgroup"
)

// stepTimeout ends the load of a server that thrashes at its limit instead of being killed.
const stepTimeout = time.Minute

// TestCapacity adds load to a member in a memory cgroup until it refuses or is killed. quoin must get as far as etcd, and then still work.
func TestCapacity(t *testing.T) {
	if err := cgroup.Check(); err != nil {
		t.Skipf("the capacity cases need a memory cgroup: %v", err)
	}
	limits, chosen := []int{256}, resources[:1]
	if os.Getenv("PARITY_CAPACITY") == "all" {
		limits, chosen = []int{256, 1024}, resources
	}
	for _, mib := range limits {
		for _, r := range chosen {
			t.Run(fmt.Sprintf("%dMiB/%s", mib, r.name), func(t *testing.T) { compareCapacity(t, r, mib) })
		}
	}
}

func compareCapacity(t *testing.T, r resource, mib int) {
	step, most, etcd := r.stepPerGiB*mib/1024, math.MaxInt, 0
	if r.sockets {
		var files syscall.Rlimit
		must(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files))
		most = int(min(files.Cur*7/10, 25_000)) // within the open files and the ephemeral ports
	}
	t.Run("etcd", func(t *testing.T) {
		if etcd = startLimited(t, lab.Etcd, mib, r.tls).fill(r, step, most); etcd == 0 {
			t.Error("etcd served nothing, so the case proves nothing")
		}
	})
	if r.neverRefused {
		most = etcd
	}
	t.Run("quoin", func(t *testing.T) {
		m := startLimited(t, lab.Quoin, mib, r.tls)
		if served := m.fill(r, step, most); served < etcd {
			t.Errorf("quoin served %d, and etcd %d", served, etcd)
		}
		m.expectWorking()
	})
}

// limited is a member in a memory cgroup, and its clients.
type limited struct {
	*lab.Member
	t          *testing.T
	ctx        context.Context
	hang       *time.Timer // cancels ctx
	group      *cgroup.Group
	limitBytes int64
	kv         pb.KVClient
	web        *http.Client
	// checks verify, after a put of watchedKey, that the admitted clients are still served.
	checks []func() error
}

func startLimited(t *testing.T, kind lab.Kind, mib int, secure bool) *limited {
	runtime.GC() // the clients of the previous member
	group, err := cgroup.New(int64(mib) << 20)
	must(t, err)
	t.Cleanup(func() { must(t, group.Remove()) })
	t.Setenv("TMPDIR", "/var/tmp") // files on a tmpfs would count against the limit
	m := &limited{t: t, group: group, limitBytes: int64(mib) << 20, web: &http.Client{Transport: &http.Transport{}}}
	if secure {
		m.Member = lab.PrepareSecureCluster(t, certtest.New(t, "ca"), 1).Members[0]
	} else {
		m.Member = lab.PrepareCluster(t, 1).Members[0]
	}
	m.Wrapper = group.Command(0)
	m.Start(t, kind, "--trusted-ca-file=", "--unsafe-no-fsync")
	if secure {
		m.web.Transport = &http.Transport{TLSClientConfig: m.TLSAs(lab.Identity{})}
	}
	ctx, cancel := context.WithCancel(t.Context())
	m.ctx, m.hang, m.kv = ctx, time.AfterFunc(stepTimeout, cancel), pb.NewKVClient(m.Conn(t))
	return m
}

// fill returns how many of r the member serves, rounded down to a step.
func (m *limited) fill(r resource, step, most int) (served int) {
	var err error
	var bytes int64
	for ; served < most; served += step {
		m.hang.Reset(stepTimeout)
		if err = r.add(m, served, step); err != nil {
			break
		}
		bytes, err = m.group.AnonBytes()
		must(m.t, err)
		// A connection is served only if it gets its events. That is slow to check, and in doubt only near the limit.
		if r.sockets && bytes > m.limitBytes*3/4 {
			if err = m.check(m.kv); err != nil {
				break
			}
		}
	}
	if r.sockets && err != nil && served > 0 && m.Kind == lab.Quoin {
		m.checks = m.checks[:served/step]
		if m.check(m.kv) != nil { // the last step ended in the spare places, from which the refused one has pushed it out
			served -= step
			m.checks = m.checks[:served/step]
		}
	}
	m.t.Logf("served %d in %d MiB; killed: %v; error: %v", served, bytes>>20, m.killed(), err)
	return served
}

func (m *limited) check(kv pb.KVClient) error {
	_, err := kv.Put(m.ctx, &pb.PutRequest{Key: watchedKey})
	for i := 0; i < len(m.checks) && err == nil; i++ {
		err = m.checks[i]()
	}
	return err
}

func (m *limited) killed() bool {
	kills, err := m.group.Kills()
	must(m.t, err)
	return kills > 0
}

func (m *limited) expectWorking() {
	defer func() {
		if m.killed() {
			m.t.Error("the kernel killed the member")
		}
	}()
	m.hang.Reset(stepTimeout)
	for range 3 {
		must(m.t, m.check(pb.NewKVClient(m.Conn(m.t))))
		m.web.CloseIdleConnections()
		must(m.t, m.fetch(http.MethodGet, "/livez", ""))
	}
}
