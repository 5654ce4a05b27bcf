package v2

import (
	"errors"
	"net/http"
	"strconv"
	"testing"
	"time"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
)

func TestFullAccountCache(t *testing.T) {
	// Without endpoints, a request that gets an account fails at its login.
	u, newcomer := newUsers(client.Config{}, ""), credentials{"new", "password"}
	for i := range maxAccounts + 1 {
		key := credentials{name: strconv.Itoa(i)}.key()
		u.accounts[key] = &account{key: key, last: time.Now()}
	}
	expect := func(who credentials, want error) {
		t.Helper()
		if _, err := u.acquire(t.Context(), who); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", who.name, err, want)
		}
	}
	expect(newcomer, errTooManyUsers)
	expect(credentials{}, client.ErrNoAvailableEndpoints)
	for _, a := range u.accounts {
		a.last = a.last.Add(-2 * accountIdle)
	}
	u.lastEviction = time.Time{}
	expect(newcomer, client.ErrNoAvailableEndpoints)
}

// Clients try another endpoint only after a status of 500 or more.
func TestStatusOfClusterErrors(t *testing.T) {
	for err, want := range map[error]int{
		rpctypes.ErrNoLeader:       http.StatusServiceUnavailable,
		rpctypes.ErrGRPCNoLeader:   http.StatusServiceUnavailable,
		rpctypes.ErrTimeout:        http.StatusServiceUnavailable,
		rpctypes.ErrUnhealthy:      http.StatusServiceUnavailable,
		rpctypes.ErrMemberBadURLs:  http.StatusBadRequest,
		rpctypes.ErrMemberNotFound: http.StatusBadRequest,
		rpctypes.ErrMemberExist:    http.StatusConflict,
	} {
		if got := statusOf(err); got.status != want {
			t.Errorf("%v: got %+v, want %d", err, *got, want)
		}
	}
}
