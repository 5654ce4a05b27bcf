package repair

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/internal/consensus/peerhttp"
	"quoin.dev/server/internal/data/datadir"
)

// network routes requests to handlers by peer URL. Any other URL refuses connections.
type network struct {
	peers map[string]http.Handler
	// beforeRead, if set, is called before each read of a response, and may fail it.
	beforeRead func(ctx context.Context) error
	open       atomic.Int64
}

// newNetwork fails the test if a response is still open at its end.
func newNetwork(t *testing.T, peers map[string]http.Handler) *network {
	n := &network{peers: peers}
	t.Cleanup(func() { NewWithT(t).Expect(n.open.Load()).To(BeZero(), "responses were not closed") })
	return n
}

func (n *network) RoundTrip(r *http.Request) (*http.Response, error) {
	peer, recorder := n.peers["http://"+r.URL.Host], httptest.NewRecorder()
	if peer == nil {
		return nil, syscall.ECONNREFUSED
	}
	peer.ServeHTTP(recorder, r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	n.open.Add(1)
	response := recorder.Result()
	response.Body = &responseBody{r.Context(), n, recorder.Body}
	return response, nil
}

type responseBody struct {
	ctx     context.Context
	network *network
	rest    *bytes.Buffer
}

// Read returns io.EOF with the last bytes, as the body of a real response does.
func (b *responseBody) Read(p []byte) (int, error) {
	if before := b.network.beforeRead; before != nil {
		if err := before(b.ctx); err != nil {
			return 0, err
		}
	}
	n, err := b.rest.Read(p)
	if b.rest.Len() == 0 {
		err = io.EOF
	}
	return n, err
}

func (b *responseBody) Close() error {
	b.network.open.Add(-1)
	return nil
}

func rejecting(code int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no", code) }
}

func TestOnlyTheOfferOfAReliableLeaderEndsTheWait(t *testing.T) {
	const timeout = time.Second
	for _, c := range []struct {
		leads    bool
		failures int
		takes    time.Duration
	}{{true, 0, 0}, {true, 1, stallTimeout(timeout)}, {false, 0, stallTimeout(timeout)}} {
		synctest.Test(t, func(t *testing.T) {
			g, start := NewWithT(t), time.Now()
			hangs := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
			offers := func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(offer{Leads: c.leads}) }
			peers := newNetwork(t, map[string]http.Handler{"http://hung": http.HandlerFunc(hangs), helperURL: http.HandlerFunc(offers)})
			j := &job{
				Repairer: Repairer{Client: &http.Client{Transport: peers}, Timeout: timeout},
				damage:   &datadir.Damage{Peers: []string{"http://hung", helperURL}}, failures: map[string]int{helperURL: c.failures},
			}
			replies := j.ask(t.Context())
			g.Expect(replies[1]).To(Equal(reply{url: helperURL, offer: offer{Leads: c.leads}}))
			g.Expect(time.Since(start)).To(Equal(c.takes), "%+v", c)
		})
	}
}

func TestChoosePrefersFewFailuresThenTheLeaderThenTheNewestData(t *testing.T) {
	j := &job{failures: map[string]int{"failed": 1}}
	replies := []reply{ // from the worst to the best
		{url: "failed", offer: offer{Leads: true, Applied: 9}},
		{url: "behind", offer: offer{Applied: 2}},
		{url: "ahead", offer: offer{Applied: 3}},
		{url: "leader", offer: offer{Leads: true, Applied: 1}},
	}
	for i, want := range replies {
		if got, ok := j.choose(replies[:i+1]); !ok || got.url != want.url {
			t.Errorf("chose %q instead of %q", got.url, want.url)
		}
	}
}

var (
	errSilent = syscall.ECONNREFUSED
	errLater  = reject(http.StatusServiceUnavailable, "later")
	errNever  = reject(http.StatusConflict, "never")
)

// repliesOf returns replies from the URLs "0", "1" and so on.
func repliesOf(errs ...error) (replies []reply) {
	for i, err := range errs {
		replies = append(replies, reply{url: fmt.Sprint(i), err: err})
	}
	return replies
}

func TestRepairIsHopelessOnlyIfEveryRealPeerRefusesForGood(t *testing.T) {
	for name, c := range map[string]struct {
		peers, hints []error
		hopeless     bool
	}{
		"all refuse":             {[]error{errNever, peerhttp.ErrUnsupported}, nil, true},
		"a peer is down":         {[]error{errNever, errSilent}, nil, false},
		"a hint is down":         {[]error{errNever}, []error{errSilent}, true},
		"a hint may help later":  {[]error{errNever}, []error{errLater}, false},
		"the only hint is down":  {nil, []error{errSilent}, false},
		"there is nobody to ask": {nil, nil, true},
	} {
		j := &job{damage: &datadir.Damage{Peers: make([]string, len(c.peers))}}
		NewWithT(t).Expect(j.hopeless(repliesOf(slices.Concat(c.peers, c.hints)...))).To(Equal(c.hopeless), name)
	}
}

func TestJobIsStuckOnceAllVotersHaveWaitedForATimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := &job{Repairer: Repairer{Timeout: 2 * time.Second}, damage: &datadir.Damage{Voters: [][]string{{"0"}, {"1", "2"}}}}
		waiting := repliesOf(errLater, errSilent, peerhttp.ErrStarting)
		for second, step := range []struct {
			replies []reply
			stuck   bool
		}{
			{waiting, false}, {waiting, false}, {waiting, true},
			{repliesOf(errLater, errSilent, errSilent), false},
			{waiting, false}, {waiting, false}, {waiting, true},
			{repliesOf(errNever, errLater, errLater), false},
		} {
			j.noteRefusals(time.Now(), step.replies)
			NewWithT(t).Expect(j.request.Stuck).To(Equal(step.stuck), "after %d s", second)
			time.Sleep(time.Second)
		}
		j.damage.Voters = nil
		NewWithT(t).Expect(j.allVotersWait(waiting)).To(BeFalse(), "the voters are unknown")
	})
}

func TestDescribeListsEachRefusal(t *testing.T) {
	NewWithT(t).Expect(describe(repliesOf(errLater, nil, errNever))).To(Equal("0: later; 2: never"))
}
