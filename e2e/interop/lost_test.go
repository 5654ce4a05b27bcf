package interop

import (
	"os"
	"strings"
	"testing"

	"quoin.dev/quoin/e2e/interop/lab"
)

// etcd members would count the vote of an emptied member, and cannot bring it back. It has to be replaced.
func TestEmptiedMemberAmongEtcdIsRefused(t *testing.T) {
	t.Parallel()
	c := lab.StartCluster(t, lab.Quoin, lab.Etcd, lab.Etcd)
	lost := c.Members[0]
	if _, err := lab.Client(t, lost).Put(lab.Context(t), "k", "v"); err != nil {
		t.Fatal(err)
	}
	lost.Kill(t)
	if err := os.RemoveAll(lost.Dir); err != nil {
		t.Fatal(err)
	}
	lost.Refuses(t, lab.Quoin)
	if log := lost.Log(); !strings.Contains(log, "has already been bootstrapped") || !strings.Contains(log, "remove it from the cluster") {
		t.Errorf("the log does not name the next step:\n%s", log)
	}
}
