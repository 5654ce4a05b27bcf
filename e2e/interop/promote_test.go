package interop

import (
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/quoin/e2e/interop/lab"
)

// A follower forwards a promotion to the leader, which checks the client again.
func TestPromotionThroughAFollowerWithAuth(t *testing.T) {
	t.Parallel()
	subject := lab.Subject(t)
	const accepted = "member not found" // the leader has looked for the learner
	for _, c := range []struct {
		leader, follower lab.Kind
		withCertificate  string
	}{
		{lab.Etcd, subject, "send the request to the leader"},
		{subject, lab.Etcd, accepted},
	} {
		t.Run(fmt.Sprint(c.leader, " leads"), func(t *testing.T) {
			t.Parallel()
			cluster := lab.PrepareSecureCluster(t, certtest.New(t, "ca"), 2, "--client-cert-auth", "--bcrypt-cost=4")
			cluster.Start(t, c.leader, c.follower)
			leader, follower := lead(t, cluster, c.leader), cluster.Members[1]
			furnishAuth(t, follower)
			// The leader accepts any client until it has applied AuthEnable too, which may be after the follower has.
			must[*pb.RangeResponse](t)(pb.NewKVClient(leader.Conn(t)).Range(deadline(t), &pb.RangeRequest{Key: []byte("k")}))
			withPassword := login("root")
			withPassword.Certificate = follower.As.Certificate
			for as, want := range map[lab.Identity]string{withPassword: accepted, follower.As: c.withCertificate} {
				_, err := pb.NewClusterClient(follower.ConnAs(t, as)).MemberPromote(deadline(t), &pb.MemberPromoteRequest{ID: 1})
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("as %q: got %v, want %q", as.User, err, want)
				}
			}
		})
	}
}
