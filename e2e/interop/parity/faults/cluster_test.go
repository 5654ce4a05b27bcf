package faults

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"quoin.dev/pkg/testkit"
	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/quoin/e2e/interop/lab"
	"quoin.dev/quoin/internal/cgroup"
	"quoin.dev/quoin/internal/loopdisk"
)

const user, password = "root", "secret"

// oneThread saves the CPU time that the scheduler of a mostly idle process spends on looking for work.
const oneThread = "GOMAXPROCS=1"

// run is a case on one server.
type run struct {
	*testCase
	t     *testing.T
	ctx   context.Context
	ca    *certtest.Authority
	tools tools

	cluster    *lab.Cluster
	members    []*lab.Member // the victim is first
	victim     *lab.Member
	metricsURL map[*lab.Member]string // without TLS
	network    *lab.Network
	disk       *loopdisk.Disk // the victim's, if it can be frozen or throttled
	throttle   *loopdisk.Throttle
	cpu        *cgroup.Group // the victim's, if it can be starved
	// direct has a connection to each member, which bypasses the clients' path.
	direct []pb.KVClient
	conns  []*grpc.ClientConn // those of direct

	victimRemoved bool          // by the operator
	victimStopped chan struct{} // closed once a rolling restart has stopped it
}

func (r *run) startCluster(binary string) {
	cluster := r.prepareCluster()
	r.cluster, r.members, r.victim, r.metricsURL = cluster, cluster.Members, cluster.Members[0], map[*lab.Member]string{}
	for _, m := range r.members {
		r.metricsURL[m] = "http://" + lab.FreeAddress(r.t)
		m.Binary, m.Extra = binary, []string{"--listen-metrics-urls=" + r.metricsURL[m]}
		m.Wrapper = []string{"nice", "-n", "5"} // This process relays for all clusters, and must not wait for a CPU.
		if !r.costlyLogins() {
			m.Env = []string{oneThread}
		}
	}
	if r.fault.configure != nil {
		r.fault.configure(r)
	}
	r.network = cluster.StartRelayed(r.t, 0)
	r.placeLeader()
	if r.login != "none" {
		r.enableAuth()
	}
	if r.usesToken() {
		cluster.Speak(lab.Identity{User: user, Password: password})
	}
	for _, m := range r.members {
		r.awaitReady(m)
		conn := m.Conn(r.t)
		kv := pb.NewKVClient(conn)
		testkit.WaitNoError(r.t, "log in", func() error { // now, since later calls have short timeouts
			_, err := revision(r.ctx, kv)
			return err
		})
		r.direct, r.conns = append(r.direct, kv), append(r.conns, conn)
	}
	if r.operation == backup {
		r.mustPut(&pb.PutRequest{Key: []byte(markerKey)})
	}
	if r.fault.fill != nil {
		r.fault.fill(r)
	}
}

func (r *run) prepareCluster() *lab.Cluster {
	var flags []string
	if !r.costlyLogins() {
		flags = append(flags, "--bcrypt-cost=4")
	}
	switch r.login {
	case "certificate":
		return lab.PrepareClientTLSCluster(r.t, r.ca, 3, append(flags, "--client-cert-auth")...)
	case "jwt":
		flags = append(flags, "--auth-token=jwt,sign-method=ES256,priv-key="+r.ca.Issue("jwt").Key)
	}
	return lab.PrepareCluster(r.t, 3, flags...)
}

// newMember prepares a member with the settings of the victim's peers. Its peer traffic is not relayed.
func (r *run) newMember() *lab.Member {
	peer := r.members[1]
	m := r.cluster.Newcomer(r.t, peer.Flags...)
	m.Binary, m.Wrapper, m.Env = peer.Binary, peer.Wrapper, peer.Env
	m.PeerURL = strings.Replace(m.PeerURL, "https:", "http:", 1)
	return m
}

// leader returns the member that must lead when the fault begins.
func (r *run) leader() *lab.Member {
	if r.role == "leader" {
		return r.victim
	}
	return r.members[2]
}

func (r *run) placeLeader() {
	testkit.WaitNoError(r.t, "move the leader", func() error {
		current := lab.LeaderOf(r.t, r.members...)
		if current == r.leader() {
			return nil
		}
		_, err := pb.NewMaintenanceClient(current.Conn(r.t)).MoveLeader(r.ctx, &pb.MoveLeaderRequest{TargetID: r.leader().ID})
		return err
	})
	lab.LeaderOf(r.t, r.members...)
}

func (r *run) enableAuth() {
	auth := pb.NewAuthClient(r.leader().Conn(r.t))
	_, err := auth.UserAdd(r.ctx, &pb.AuthUserAddRequest{Name: user, Password: password})
	must(r.t, err)
	_, err = auth.UserGrantRole(r.ctx, &pb.AuthUserGrantRoleRequest{User: user, Role: "root"})
	must(r.t, err)
	_, err = auth.AuthEnable(r.ctx, &pb.AuthEnableRequest{})
	must(r.t, err)
}

// probeTimeout is the default of a Kubernetes probe.
const probeTimeout = time.Second

func (r *run) fetch(m *lab.Member, path string, timeout time.Duration) ([]byte, error) {
	response, err := (&http.Client{Timeout: timeout}).Get(r.metricsURL[m] + path)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s of %s: %s: %s", path, m.Name, response.Status, body)
	}
	return body, err
}

func (r *run) probe(m *lab.Member) error {
	_, err := r.fetch(m, "/readyz", probeTimeout)
	return err
}

func (r *run) awaitReady(m *lab.Member) {
	must(r.t, m.WaitUntil(r.ctx, 100*time.Millisecond, func() error { return r.probe(m) }))
}

// metric returns the value of a series without labels.
func (r *run) metric(m *lab.Member, name string) (float64, error) {
	page, err := r.fetch(m, "/metrics", 30*time.Second)
	if err != nil {
		return 0, err
	}
	match := regexp.MustCompile(`\n` + name + ` (\S+)`).FindSubmatch(page)
	if match == nil {
		return 0, fmt.Errorf("%s has no metric %s", m.Name, name)
	}
	return strconv.ParseFloat(string(match[1]), 64)
}

// mustMetric is metric for a member that the operator cannot have stopped.
func (r *run) mustMetric(m *lab.Member, name string) float64 {
	value, err := r.metric(m, name)
	must(r.t, err)
	return value
}
