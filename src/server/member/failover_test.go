package member

import (
	"fmt"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/lease"
)

// failover is a cluster whose leader is about to fail.
type failover struct {
	*trio
	old, follower *Member
}

// crash makes the leader's address refuse connections, as after the exit of its process.
func (f failover) crash() {
	i := f.indexOf(f.old)
	_ = f.ports[i].listener.Close()
	f.resetConnections(i)
	f.old.transport.Stop()
}

// silence cuts the leader off, and resets no connection.
func (f failover) silence() { f.eachLink(f.indexOf(f.old), f.network.Cut) }

// Each request succeeds with the gate HideLeaderChanges. Without it, it fails as on etcd.
func TestHideLeaderChanges(t *testing.T) {
	const soonAfter = 500 * time.Millisecond // less than an election timeout
	cases := map[string]struct {
		request  func(*testing.T, failover) error
		timesOut bool // otherwise the error is errs.ErrLeaderChanged
	}{
		"a write after the leader has crashed": {timesOut: true, request: func(t *testing.T, f failover) error {
			f.crash()
			time.Sleep(soonAfter)
			return <-f.follower.putAsync(t, "a")
		}},
		"a write after the leader has gone silent": {timesOut: true, request: func(t *testing.T, f failover) error {
			f.silence()
			time.Sleep(soonAfter)
			return <-f.follower.putAsync(t, "a")
		}},
		"a write that a deposed leader has logged": {timesOut: true, request: func(t *testing.T, f failover) error {
			f.isolate(f.indexOf(f.old))
			end := f.old.putAsync(t, "a")
			<-f.follower.LeaderTracker.NextElection()
			f.heal()
			return <-end
		}},
		"a write that is forwarded during a transfer": {timesOut: true, request: func(t *testing.T, f failover) error {
			f.old.Node.TransferLeader(f.follower.ID)
			return <-f.follower.putAsync(t, "a")
		}},
		"a renewal that is forwarded to a silent leader": {timesOut: true, request: func(t *testing.T, f failover) error {
			granted, err := f.follower.LeaseGrant(t.Context(), auth.Identity{}, &pb.LeaseGrantRequest{TTL: 60})
			noError(t, err)
			_, err = f.follower.Leases.Renew(t.Context(), lease.ID(granted.ID)) // this opens the connection
			noError(t, err)
			f.silence()
			_, err = f.follower.Leases.Renew(t.Context(), lease.ID(granted.ID))
			return err
		}},
		"a read during an election": {request: func(t *testing.T, f failover) error {
			f.silence()
			return f.follower.ReadIndex(t.Context())
		}},
	}
	for name, c := range cases {
		for _, hide := range []bool{true, false} {
			runSimulated(t, fmt.Sprintf("%s, gate %t", name, hide), func(t *testing.T) {
				w := NewWithT(t)
				f := failover{trio: newTrio(t, func(cfg *config.Config) {
					cfg.Features = config.Features{config.FeatureHideLeaderChanges: hide}
				})}
				f.start(t, 0, 1, 2)
				f.old, f.follower = f.leaderAndFollower(t)
				w.Expect(f.follower.ReadIndex(t.Context())).To(Succeed())

				start, timeout := time.Now(), f.follower.Config.RequestTimeout()
				err := c.request(t, f)
				switch {
				case hide:
					w.Expect(err).NotTo(HaveOccurred())
				case c.timesOut:
					w.Expect(err).To(MatchError(HavePrefix(errs.ErrTimeout.Error())))
					w.Expect(time.Since(start)).To(BeNumerically("~", timeout+soonAfter, soonAfter))
				default:
					w.Expect(err).To(MatchError(errs.ErrLeaderChanged))
					w.Expect(time.Since(start)).To(BeNumerically("<", timeout))
				}
				w.Expect(f.follower.ReadIndex(t.Context())).To(Succeed(), "the cluster has recovered")
				w.Expect(f.follower.version(t, "a")).To(BeNumerically("<=", 1), "no write is applied twice")
			})
		}
	}
}
