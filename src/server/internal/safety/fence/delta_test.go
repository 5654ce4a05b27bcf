package fence

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/server/internal/consensus/peerhttp"
)

func TestDeltaRestoresTheReportOrFails(t *testing.T) {
	w := NewWithT(t)
	base, report := []byte(`{"member":1234567890123456789,"number":19,"term":7}`), []byte(`{"member":1234567890123456789,"number":20,"term":7}`)
	delta := shrink(base, report)
	w.Expect(len(delta)).To(BeNumerically("<", len(report)))
	w.Expect(expand(base, delta)).To(Equal(report))
	w.Expect(shrink(base[1:], report)).To(Equal(report))
	w.Expect(shrink(make([]byte, len(report)), report)).To(Equal(report))
	for _, other := range [][]byte{nil, base[:40], bytes.ReplaceAll(base, []byte("7"), []byte("8"))} {
		w.Expect(expand(other, delta)).Error().To(MatchError(errDelta))
	}
	for _, bad := range []string{"[", "[]", "[1]", "[1,2]", "[1,-1,3]", "[1,18446744073709551615,3]", fmt.Sprintf("[1,%d,3]", len(base))} {
		w.Expect(expand(base, []byte(bad))).Error().To(MatchError(errDelta))
	}
}

func TestDeltaIsSentOnlyIfItIsShorter(t *testing.T) {
	for _, letter := range []string{"a", "b", "c"} {
		for size := range 30 {
			report := bytes.Repeat([]byte(letter), size)
			if body := shrink(report, report); isDelta(body) && len(body) >= size {
				t.Errorf("%q is sent as %q", report, body)
			}
		}
	}
}

// link carries requests to a member, and records each report as full (F) or as a delta (d).
type link struct {
	to      *member
	carried string
	// rejects is the status for deltas, if any. old hides that the member accepts them.
	rejects int
	old     bool
}

func (l *link) RoundTrip(r *http.Request) (*http.Response, error) {
	w, kinds := httptest.NewRecorder(), map[bool]string{false: "F", true: "d"}
	if r.URL.Path != peerhttp.LineagePath {
		w.Header().Set("X-Etcd-Cluster-ID", "9")
		_, _ = w.WriteString("[]")
		return w.Result(), nil
	}
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	if l.carried += kinds[isDelta(body)]; isDelta(body) && l.rejects != 0 {
		http.Error(w, "rejected", l.rejects)
	} else if l.to.ServeHTTP(w, r); w.Code == http.StatusOK {
		l.carried += kinds[isDelta(w.Body.Bytes())]
	}
	response := w.Result()
	if l.old {
		response.Header.Del(deltaHeader)
	}
	return response, nil
}

func TestExchangeFallsBackToFullReports(t *testing.T) {
	w := NewWithT(t)
	a, b := start(t, 1, nil, 1, 2), start(t, 2, nil, 1, 2)
	l, last := &link{to: b}, new(bases)
	a.Peers = peerhttp.Client{HTTP: &http.Client{Transport: l}, From: a.id}
	a.reports, b.reports, a.position, b.position = 100, 100, 100, 100
	exchange := func() string {
		l.carried = ""
		a.position++
		b.position++
		w.Expect(a.exchange(t.Context(), b.id, "http://peer", last)).To(Succeed())
		for from, to := range map[*member]*member{a: b, b: a} {
			w.Expect(to.peers[from.id].report.Number).To(Equal(from.reports))
			w.Expect(to.State().Peers[from.id].Runs).To(Equal(from.State().Directory.Runs))
		}
		return l.carried
	}
	w.Expect(exchange()).To(Equal("FF"))
	exchange() // they learn of each other
	exchange()
	w.Expect(exchange()).To(Equal("dd"))

	b.peers[a.id].bases = bases{}
	w.Expect(exchange()).To(Equal("dFF"), "the receiver lacks the base")
	last.response = bytes.ToUpper(last.response)
	w.Expect(exchange()).To(Equal("ddFF"), "the sender has another base")
	w.Expect(exchange()).To(Equal("dd"))

	l.rejects = http.StatusForbidden
	w.Expect(exchange()).To(Equal("dFF"), "a proxy blocks deltas")
	l.rejects, l.old = http.StatusBadRequest, true
	w.Expect(exchange()).To(Equal("dFF"), "an older release has taken over")
	w.Expect(exchange()).To(Equal("FF"))
}
