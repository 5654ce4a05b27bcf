package leasekeeper

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/storage/leasepb"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/storage/state/lease"
)

func TestLeaderListsLeasesByDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFakeLeader(t)
		f.grant(t, 8, time.Minute)
		list, _, err := f.List()
		w.Expect(list, err).To(Equal([]lease.Lease{{ID: 8, TTL: 60}, {ID: testLease, TTL: 600}}))
		f.Health.SetDamaged()
		list, _, err = f.List()
		w.Expect(err).To(MatchError(errs.ErrDamaged))
		w.Expect(list).To(BeEmpty())
	})
}

func TestTimeToLiveNeedsALiveLeaseAndAReadIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFakeLeader(t)
		ask := func(id int64, keys bool) (*pb.LeaseTimeToLiveResponse, error) {
			return f.TimeToLive(t.Context(), &pb.LeaseTimeToLiveRequest{ID: id, Keys: keys})
		}
		f.grant(t, 8, 5*time.Second)
		f.state.Leases.Attach(8, []byte("key"))
		advance(2 * time.Second)
		want := &pb.LeaseTimeToLiveResponse{ID: 8, TTL: 3, GrantedTTL: 5}
		w.Expect(ask(8, false)).To(HaveField("String()", want.String()))
		want.Keys = [][]byte{[]byte("key")}
		w.Expect(ask(8, true)).To(HaveField("String()", want.String()))
		f.readErrors <- errInjected
		w.Expect(ask(8, false)).Error().To(MatchError(errInjected))
		w.Expect(ask(404, false)).Error().To(MatchError(lease.ErrNotFound))
		advance(3 * time.Second)
		_, err := ask(8, false)
		w.Expect(err).To(MatchError(lease.ErrNotFound), "it has expired, although it is not revoked yet")
	})
}

// remoteLeader is an HTTP transport that responds without a network. It has a response for each path.
type remoteLeader map[string]proto.Message

func (l remoteLeader) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := proto.Marshal(l[r.URL.Path])
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(body))}, err
}

func TestFollowerForwardsWithoutAReadIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, f := NewWithT(t), startFakeLeader(t)
		f.elect(2)
		f.reads.Store(0)
		f.AtLeader = func(ctx context.Context, c leadership.Call) error { return c.Remote(ctx, "http://leader.invalid") }
		f.Peers.HTTP = &http.Client{Transport: remoteLeader{
			"/leases":          &pb.LeaseKeepAliveResponse{TTL: 11},
			"/leases/internal": &leasepb.LeaseInternalResponse{LeaseTimeToLiveResponse: &pb.LeaseTimeToLiveResponse{TTL: 22}},
		}}
		w.Expect(f.RenewAll(t.Context(), []lease.ID{testLease, 8})).To(Equal([]Renewal{{TTL: 11}, {TTL: 11}}))
		w.Expect(f.TimeToLive(t.Context(), &pb.LeaseTimeToLiveRequest{ID: 7})).To(HaveField("TTL", int64(22)))
		w.Expect(f.reads.Load()).To(BeZero())
	})
}
