package peerhttp

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/server/errs"
	"quoin.dev/storage/state/apply"
)

func TestState(t *testing.T) {
	g := NewWithT(t)
	want := apply.Digest{Auth: 1<<64 - 1, Leases: 2, Members: 3, Alarms: 4, Advisory: 5}
	s := &Server{ClusterID: 9, State: func(_ context.Context, index uint64) (apply.Digest, error) {
		return want, map[uint64]error{1: errs.ErrStateForgotten, 3: context.DeadlineExceeded}[index]
	}}
	quoin, etcd := httptest.NewServer(http.HandlerFunc(s.serveState)), httptest.NewServer(running("", http.NotFound))
	defer quoin.Close()
	defer etcd.Close()
	c := Client{HTTP: quoin.Client()}
	failure := func(url string, clusterID, index uint64) error {
		_, err := c.State(t.Context(), url, clusterID, index)
		return err
	}
	g.Expect(c.State(t.Context(), quoin.URL, 9, 2)).To(Equal(want))
	g.Expect(failure(quoin.URL, 9, 1)).To(MatchError(errs.ErrStateForgotten))
	g.Expect(failure(quoin.URL, 9, 3)).To(MatchError(ContainSubstring("deadline")))
	g.Expect(failure(quoin.URL, 8, 2)).To(MatchError(ContainSubstring("cluster ID mismatch")))
	g.Expect(failure(etcd.URL, 9, 2)).To(MatchError(errs.ErrNoState))
}
