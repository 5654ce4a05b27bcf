package peerhttp

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/internal/errs"
	"quoin.dev/server/membership"
)

func TestPromotionErrorsSurviveTheWire(t *testing.T) {
	for _, want := range []error{membership.ErrIDNotFound, membership.ErrNotLearner, errs.ErrLearnerNotReady} {
		s := &Server{
			Raft: http.NotFoundHandler(), Lineage: http.NotFoundHandler(), RequestTimeout: time.Minute,
			Promote: func(context.Context, uint64) ([]membership.Member, error) { return nil, want },
		}
		server := httptest.NewServer(s.Handler())
		_, err := Client{HTTP: server.Client()}.Promote(t.Context(), server.URL, 7)
		server.Close()
		NewWithT(t).Expect(err).To(MatchError(want))
	}
}
