package interop

import (
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"quoin.dev/quoin/e2e/interop/lab"
)

// TestEtcdHandsBackASealedDirectory lets etcd change a directory without updating quoin's checksums or its record of the synced WAL.
// That is not damage. Damage after the next start is.
func TestEtcdHandsBackASealedDirectory(t *testing.T) {
	t.Parallel()
	for _, ending := range []string{"stop", "kill", "defragment"} {
		t.Run(ending, func(t *testing.T) {
			t.Parallel()
			m := lab.StartOne(t, lab.Quoin, "--snapshot-count=40")
			w := newWriter(seed(t))
			w.write(t, m, 60)
			m.Stop(t)

			m.Start(t, lab.Etcd)
			w.write(t, m, 60)
			if ending == "defragment" {
				must[*pb.DefragmentResponse](t)(pb.NewMaintenanceClient(m.Conn(t)).Defragment(deadline(t), &pb.DefragmentRequest{}))
			}
			must[*pb.PutResponse](t)(pb.NewKVClient(m.Conn(t)).Put(deadline(t), &pb.PutRequest{Key: []byte("victim"), Value: []byte("this-was-right")}))
			written := readState(t, m, w.compacted)
			if ending == "kill" {
				m.Kill(t)
			} else {
				m.Stop(t)
			}

			for range 2 { // the first start seals the database again, and the second one verifies it
				m.Start(t, lab.Quoin)
				expectState(t, m, written)
				m.Stop(t)
			}
			if log := m.Log(); strings.Contains(log, "is damaged") {
				t.Fatalf("a false report of damage:\n%s", log)
			}

			damage(t, m, "victim", "this-was-right", "this-was-wrong")
			m.Start(t, lab.Quoin) // its WAL is complete, so it rebuilds the database
			expectState(t, m, written)
			if !strings.Contains(m.Log(), m.DB()+" is damaged") {
				t.Error("expected a report of damage that names the file")
			}
		})
	}
}
