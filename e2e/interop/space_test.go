package interop

import (
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
)

// TestKubernetesCompactsUnderNoSpaceInMixedClusters commits the API server's transaction through quoin while alarms are raised, with
// either kind as the leader and with auth on (etcd#14595). etcd must apply it too, and keep the alarms. Then quoin clears its own
// alarm, and leaves etcd's.
func TestKubernetesCompactsUnderNoSpaceInMixedClusters(t *testing.T) {
	t.Parallel()
	subject := lab.Subject(t)
	if subject == lab.Etcd {
		t.Skip("etcd rejects the transaction")
	}
	c := lab.PrepareCluster(t, 3, "--bcrypt-cost=4")
	c.Start(t, subject, lab.Etcd, subject)
	furnishAuth(t, c.Members[0])
	c.Speak(login("root"))
	quoin, etcd := c.Members[0], c.Members[1]
	maintenance := pb.NewMaintenanceClient(etcd.Conn(t))
	alarms := func() []*pb.AlarmMember {
		return lab.Succeeding(t, func() (*pb.AlarmResponse, error) { return maintenance.Alarm(deadline(t), &pb.AlarmRequest{}) }).Alarms
	}
	idOf := func(m *lab.Member) uint64 {
		return must[*pb.StatusResponse](t)(pb.NewMaintenanceClient(m.Conn(t)).Status(deadline(t), &pb.StatusRequest{})).Header.MemberId
	}

	const key = "compact_rev_key"
	client := lab.ClientAs(t, login("root"), quoin)
	for version, kind := range []lab.Kind{subject, lab.Etcd} {
		lead(t, c, kind)
		for _, m := range []*lab.Member{quoin, etcd} {
			raise := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: idOf(m), Alarm: pb.AlarmType_NOSPACE}
			lab.Succeeding(t, func() (*pb.AlarmResponse, error) { return maintenance.Alarm(deadline(t), raise) })
		}
		claim := must[*clientv3.TxnResponse](t)(client.Txn(deadline(t)).If(clientv3.Compare(clientv3.Version(key), "=", version)).
			Then(clientv3.OpPut(key, fmt.Sprint(version))).Else(clientv3.OpGet(key)).Commit())
		if !claim.Succeeded {
			t.Errorf("%s leads: the guard failed: %v", kind, claim)
		}
		for _, m := range c.Members {
			_, err := pb.NewKVClient(m.Conn(t)).Put(deadline(t), &pb.PutRequest{Key: []byte(key)})
			if err == nil || !strings.Contains(err.Error(), "space exceeded") {
				t.Errorf("%s leads: a plain put through %s ended with %v", kind, m.Name, err)
			}
		}
		expectEqualMembers(t, c.Members, key, 1)
	}

	testkit.WaitFor(t, "at most one alarm remains", func() bool { return len(alarms()) <= 1 })
	if left := alarms(); len(left) != 1 || left[0].MemberID != idOf(etcd) {
		t.Errorf("expected only the alarm of etcd, found %v", left)
	}
}
