package peerhttp

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/errs"
	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/membership"
)

func TestPromotionErrorsSurviveTheWire(t *testing.T) {
	for _, want := range []error{membership.ErrIDNotFound, membership.ErrNotLearner, errs.ErrLearnerNotReady,
		errs.ErrNotEnoughStarted, auth.ErrInvalidAuthToken, auth.ErrUserEmpty, auth.ErrPermissionDenied} {
		s := &Server{
			Raft: http.NotFoundHandler(), Lineage: http.NotFoundHandler(), RequestTimeout: time.Minute,
			Promote: func(context.Context, uint64) ([]membership.Member, error) { return nil, want },
		}
		server := httptest.NewServer(s.Handler())
		_, err := Client{HTTP: server.Client()}.Promote(t.Context(), server.URL, 7, Caller{})
		server.Close()
		NewWithT(t).Expect(err).To(MatchError(want))
	}
}

func TestPromotionCarriesItsCaller(t *testing.T) {
	w := NewWithT(t)
	var got Caller
	s := &Server{
		Raft: http.NotFoundHandler(), Lineage: http.NotFoundHandler(), RequestTimeout: time.Minute,
		AuthorizePromotion: func(_ context.Context, token, user string) error {
			got = Caller{token, user}
			return auth.ErrPermissionDenied
		},
	}
	server := httptest.NewServer(s.Handler())
	defer server.Close()
	c := Client{HTTP: server.Client()}
	for _, caller := range []Caller{{Token: "abc.12"}, {User: "Zoë\n+ admin"}, {}} {
		w.Expect(c.Promote(t.Context(), server.URL, 7, caller)).Error().To(MatchError(auth.ErrPermissionDenied))
		w.Expect(got).To(Equal(caller))
	}
	w.Expect(c.OmitsCredentials(t.Context(), server.URL)).To(BeFalse())
}
