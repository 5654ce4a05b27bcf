package migration

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
)

var fullMatrix = os.Getenv("INTEROP_MIGRATION") == "all"

var clusterVersions = map[lab.Kind]string{lab.Etcd34: "3.4.0", lab.Etcd35Oldest: "3.5.0", lab.Etcd35: "3.5.0", lab.Etcd36: "3.6.0"}

const finalVersion = "3.7.0"

// eachOld runs a test in parallel for the given versions, or in the full matrix for all of 3.4 and 3.5.
func eachOld(t *testing.T, test func(*testing.T, lab.Kind), kinds ...lab.Kind) {
	t.Parallel()
	if fullMatrix {
		kinds = []lab.Kind{lab.Etcd34, lab.Etcd35Oldest, lab.Etcd35}
	}
	for _, old := range kinds {
		t.Run(string(old), func(t *testing.T) {
			t.Parallel()
			lab.Binary(t, string(lab.Quoin)) // Build it before a member is down.
			test(t, old)
		})
	}
}

const snapshotCount = 100

// oldFlags is the command line of both implementations: kubeadm's flags, and every corruption check of the old version.
func oldFlags(old lab.Kind, more ...string) []string {
	flags := []string{
		"--experimental-initial-corrupt-check=true", "--experimental-watch-progress-notify-interval=5s", "--experimental-corrupt-check-time=1s",
		fmt.Sprint("--snapshot-count=", snapshotCount), "--logger=zap", "--bcrypt-cost=4", "--strict-reconfig-check=false",
	}
	if old != lab.Etcd34 {
		flags = append(flags, "--experimental-compact-hash-check-enabled=true", "--experimental-compact-hash-check-time=1s")
	}
	return append(flags, more...)
}

func startAll(t *testing.T, c *lab.Cluster, kind lab.Kind) {
	t.Helper()
	c.Start(t, slices.Repeat([]lab.Kind{kind}, len(c.Members))...)
}

// startOld bootstraps a cluster without TLS.
func startOld(t *testing.T, old lab.Kind, members int, flags ...string) *lab.Cluster {
	t.Helper()
	c := lab.PrepareCluster(t, members, oldFlags(old, flags...)...)
	startAll(t, c, old)
	awaitVersion(t, clusterVersions[old], c.Members...)
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ok is must for a call whose result does not matter: ok(t)(call()).
func ok(t *testing.T) func(any, error) {
	return func(_ any, err error) {
		t.Helper()
		must(t, err)
	}
}

// run returns the output of a program that must succeed.
func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	out := lab.RunWith(t, []string{"quoin", "quoinutl"}, program, "", args...)
	if out.Exit != 0 {
		t.Fatalf("%s %q exited with code %d:\n%s%s", program, args, out.Exit, out.Stdout, out.Stderr)
	}
	return out.Stdout
}

func idOf(t *testing.T, m *lab.Member) uint64 {
	t.Helper()
	s, err := pb.NewMaintenanceClient(m.Conn(t)).Status(lab.Context(t), &pb.StatusRequest{})
	must(t, err)
	return s.Header.MemberId
}

// lead makes m the leader of the members.
func lead(t *testing.T, m *lab.Member, members []*lab.Member) {
	t.Helper()
	testkit.WaitNoError(t, m.Name+" becomes the leader", func() error {
		leader := lab.LeaderOf(t, members...)
		if leader == m {
			return nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := pb.NewMaintenanceClient(leader.Conn(t)).MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: idOf(t, m)})
		return fmt.Errorf("%s leads instead of %s; the transfer returned %v", leader.Name, m.Name, err)
	})
}

// put retries a write until it is acknowledged, and returns its revision.
func put(t *testing.T, m *lab.Member, key string) int64 {
	t.Helper()
	kv := pb.NewKVClient(m.Conn(t))
	return lab.Succeeding(t, func() (*pb.PutResponse, error) {
		return kv.Put(lab.Context(t), &pb.PutRequest{Key: []byte(key), Value: []byte(m.Kind)})
	}).Header.Revision
}

// allKeys reads linearizably, and keeps only the revision of the header.
func allKeys(t *testing.T, m *lab.Member) *pb.RangeResponse {
	t.Helper()
	kv := pb.NewKVClient(m.Conn(t))
	r := lab.Succeeding(t, func() (*pb.RangeResponse, error) {
		return kv.Range(lab.Context(t), &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	})
	r.Header = &pb.ResponseHeader{Revision: r.Header.Revision}
	return r
}

func expectKeys(t *testing.T, m *lab.Member, want *pb.RangeResponse) {
	t.Helper()
	if got := allKeys(t, m); !proto.Equal(got, want) {
		t.Fatalf("%s (%s) has other keys: %d at revision %d, want %d at %d",
			m.Name, m.Kind, got.Count, got.Header.Revision, want.Count, want.Header.Revision)
	}
}

func awaitVersion(t *testing.T, want string, members ...*lab.Member) {
	t.Helper()
	for _, m := range members {
		client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{TLSClientConfig: m.TLSAs(m.As), DisableKeepAlives: true}}
		testkit.WaitNoError(t, "the cluster version is "+want, func() error {
			response, err := client.Get(m.ClientURL + "/version")
			if err != nil {
				return err
			}
			defer response.Body.Close()
			var got struct{ Etcdcluster string }
			if err := json.NewDecoder(response.Body).Decode(&got); err != nil || got.Etcdcluster == want {
				return err
			}
			return fmt.Errorf("%s (%s) has cluster version %s, want %s", m.Name, m.Kind, got.Etcdcluster, want)
		})
	}
}

func finalize(t *testing.T, m *lab.Member) error {
	_, err := pb.NewMaintenanceClient(m.Conn(t)).Downgrade(lab.Context(t), &pb.DowngradeRequest{Action: pb.DowngradeRequest_ENABLE, Version: "finalize"})
	return err
}

// trouble matches the log lines of a repair, a rejoin and a failed corruption check.
var trouble = regexp.MustCompile(`damage|lost its data|has rejoined|is excluded from the cluster|data inconsistency|"CORRUPT"`)

// expectHealthy expects equal member lists and hashes on idle voting members, no alarm, and no trouble since their first start.
func expectHealthy(t *testing.T, members ...*lab.Member) {
	t.Helper()
	revision := put(t, members[0], "healthy") // Old versions cannot hash the compacted revision.
	testkit.WaitNoError(t, "the members agree", func() error {
		var states []string
		for _, m := range members {
			hash, err := pb.NewMaintenanceClient(m.Conn(t)).HashKV(lab.Context(t), &pb.HashKVRequest{Revision: revision})
			if err != nil {
				return fmt.Errorf("%s (%s): %w", m.Name, m.Kind, err)
			}
			states = append(states, fmt.Sprintf("hash %d from revision %d to %d\n%s", hash.Hash, hash.CompactRevision, hash.Header.Revision, lab.Listed(t, m)))
			if got := states[len(states)-1]; got != states[0] {
				return fmt.Errorf("%s (%s) has %s\n%s (%s) has %s", m.Name, m.Kind, got, members[0].Name, members[0].Kind, states[0])
			}
		}
		return nil
	})
	for _, m := range members {
		alarms := lab.Succeeding(t, func() (*pb.AlarmResponse, error) {
			return pb.NewMaintenanceClient(m.Conn(t)).Alarm(lab.Context(t), &pb.AlarmRequest{})
		}).Alarms
		if len(alarms) > 0 {
			t.Fatalf("%s (%s) has alarms: %v", m.Name, m.Kind, alarms)
		}
		for line := range strings.Lines(m.Log()) {
			if trouble.MatchString(line) {
				t.Fatalf("%s logged %s", m.Name, line)
			}
		}
	}
}
