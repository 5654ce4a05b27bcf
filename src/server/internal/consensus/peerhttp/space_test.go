package peerhttp

import (
	"net/http"
	"net/http/httptest"
	"testing"

	. "github.com/onsi/gomega"
)

func TestSpace(t *testing.T) {
	g := NewWithT(t)
	want := SpaceReport{SizeBytes: 3, InUseBytes: 2, QuotaBytes: 4, HasCapacity: true, Defragmenting: true, Ticket: 5}
	s := &Server{ClusterID: 9, Space: func() SpaceReport { return want }}
	quoin, etcd := httptest.NewServer(http.HandlerFunc(s.serveSpace)), httptest.NewServer(running("", http.NotFound))
	defer quoin.Close()
	defer etcd.Close()
	c := Client{HTTP: quoin.Client()}
	g.Expect(c.Space(t.Context(), quoin.URL, 9)).To(Equal(want))
	g.Expect(c.Space(t.Context(), quoin.URL, 8)).Error().To(MatchError(ContainSubstring("cluster ID mismatch")))
	g.Expect(c.Space(t.Context(), etcd.URL, 9)).Error().To(MatchError(ErrUnsupported))
}
