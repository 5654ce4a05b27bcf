package member

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/storage/state/auth"
	"quoin.dev/storage/state/membership"
)

func TestPeerPortAuthorizesPromotions(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, withoutReconfigCheck)
		c.start(t, 0, 1, 2)
		leader, follower := c.leaderAndFollower(t)
		leader.enableAuth(t)
		_, root := follower.login(t, auth.Root)
		_, user := follower.login(t, "u")
		// A request that passes the check fails with 404, because there is no such learner.
		post := func(token string) int {
			request, response := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/members/promote/1", nil), httptest.NewRecorder()
			if token != "" {
				request.Header.Set("Authorization", token)
			}
			leader.PeerHandler().ServeHTTP(response, request)
			return response.Code
		}
		for token, want := range map[string]int{root: 404, "Bearer " + root: 404, user: 403, "invalid.1": 401, "": 401} {
			w.Expect(post(token)).To(Equal(want), "token %q", token)
		}

		// etcd and the previous release forward some promotions without credentials.
		i := c.indexOf(follower)
		next := *c.ports[i].handler.Load()
		older := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, "/members/promote/") {
				http.Error(w, "Method Not Allowed", http.StatusMethodNotAllowed)
				return
			}
			next.ServeHTTP(w, r)
		})
		c.ports[i].serve(older)
		w.Expect(post("")).To(Equal(404))
		w.Expect(post(user)).To(Equal(403))
		c.stop(i)
		w.Expect(post("")).To(Equal(401), "a member that is down has sent nothing")
	})
}

func TestFollowerForwardsCredentials(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := NewWithT(t)
		c := newTrio(t, withoutReconfigCheck)
		c.start(t, 0, 1, 2)
		leader, follower := c.leaderAndFollower(t)
		leader.enableAuth(t)
		_, root := follower.login(t, auth.Root)
		_, user := follower.login(t, "u")
		for credentials, want := range map[auth.Credentials]error{
			{Token: root}:                        membership.ErrIDNotFound,
			{CommonName: auth.Root}:              membership.ErrIDNotFound,
			{Token: user, CommonName: auth.Root}: auth.ErrPermissionDenied,
			{CommonName: "u"}:                    auth.ErrPermissionDenied,
			{Token: "invalid.1"}:                 auth.ErrInvalidAuthToken,
		} {
			w.Expect(follower.Reconfig.Promote(soonCtx(t), credentials, 1)).Error().To(MatchError(want), "%+v", credentials)
		}
	})
}
