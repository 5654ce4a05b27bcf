package interop

import (
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
)

// After quoinutl recover, either binary starts from etcd's directory without a flag. The marker that etcd leaves in place must not
// make quoin remove the members that were added since.
func TestRecoveredDirectoryOfEtcd(t *testing.T) {
	t.Parallel()
	subject := lab.Subject(t)
	for _, first := range []lab.Kind{lab.Etcd, subject} {
		t.Run(fmt.Sprint("started by ", first), func(t *testing.T) {
			t.Parallel()
			c := lab.PrepareCluster(t, 2, "--snapshot-count=100", "--snapshot-catchup-entries=50")
			c.Start(t, lab.Etcd, lab.Etcd)
			survivor := c.Members[0]
			w := newWriter(seed(t))
			w.write(t, survivor, 150)
			read := func() *pb.RangeResponse {
				return lab.Succeeding(t, func() (*pb.RangeResponse, error) {
					return pb.NewKVClient(survivor.Conn(t)).Range(deadline(t), everything(0))
				})
			}
			before := read()
			expectBumped := func() {
				t.Helper()
				got := read()
				if got.Header.Revision != before.Header.Revision+1_000_000_000 || fmt.Sprint(got.Kvs) != fmt.Sprint(before.Kvs) {
					t.Errorf("%s has %d keys at revision %d, after %d at %d", survivor.Kind, got.Count, got.Header.Revision, before.Count, before.Header.Revision)
				}
				_, err := pb.NewKVClient(survivor.Conn(t)).Range(deadline(t), everything(before.Header.Revision+1))
				if !strings.Contains(fmt.Sprint(err), "compacted") {
					t.Errorf("reading a lost revision on %s returned %v", survivor.Kind, err)
				}
			}
			for _, m := range c.Members {
				m.Kill(t)
			}
			if out := lab.Run(t, "quoinutl", "", "recover", "--data-dir", survivor.Dir); !strings.Contains(out.Stdout, "Done.") {
				t.Fatalf("got %+v", out)
			}
			survivor.Start(t, first)
			expectBumped()
			lab.AddMember(t, survivor, lab.Absent("http://127.0.0.1:1"), true)
			survivor.Kill(t)
			survivor.Start(t, subject)
			expectBumped()
			if list := lab.MembersOf(t, survivor); len(list) != 2 || list[0].IsLearner == list[1].IsLearner {
				t.Errorf("want the survivor and the learner, got %v", list)
			}
		})
	}
}

// etcd's own --force-new-cluster panics on a learner.
func TestRecoveredLearnerOfEtcd(t *testing.T) {
	t.Parallel()
	c := lab.StartCluster(t, lab.Etcd)
	voter, learner := c.Members[0], c.Newcomer(t)
	lab.AddMember(t, voter, learner, true)
	learner.StartLearner(t, lab.Etcd)
	putKey(t, voter, "a")
	testkit.WaitFor(t, "the learner has the key", func() bool {
		got, err := pb.NewKVClient(learner.Conn(t)).Range(deadline(t), &pb.RangeRequest{Key: []byte("a"), Serializable: true})
		return err == nil && got.Count == 1
	})
	voter.Kill(t)
	learner.Kill(t)
	if out := lab.Run(t, "quoinutl", "", "recover", "--data-dir", learner.Dir); out.Exit != 0 {
		t.Fatalf("got %+v", out)
	}
	learner.Start(t, lab.Etcd)
	putKey(t, learner, "b")
	if list := lab.MembersOf(t, learner); len(list) != 1 || list[0].IsLearner {
		t.Errorf("want one voter, got %v", list)
	}
}
