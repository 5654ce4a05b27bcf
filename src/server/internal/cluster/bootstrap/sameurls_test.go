package bootstrap_test

import (
	"context"
	"errors"
	"testing"

	"quoin.dev/server/internal/cluster/bootstrap"
)

func TestSameURLs(t *testing.T) {
	names := map[string][]string{"node-a": {"10.0.0.1", "fd00::1"}, "localhost": {"127.0.0.1", "::1"}}
	lookup := func(_ context.Context, host string) ([]string, error) {
		if addresses := names[host]; addresses != nil {
			return addresses, nil
		}
		return nil, errors.New("no such host")
	}
	for _, tt := range []struct {
		a, b []string
		want bool
	}{
		{[]string{"http://x:1", "http://y:2"}, []string{"http://y:2/", "http://x:1"}, true},
		{[]string{"http://x:1"}, []string{"http://X:1"}, true},
		{[]string{"http://node-a:1"}, []string{"http://10.0.0.1:1"}, true},
		{[]string{"http://[FD00:0::1]:1"}, []string{"http://node-a:1/"}, true},
		{[]string{"http://localhost:1"}, []string{"http://127.0.0.1:1"}, true},
		{[]string{"unix:///run/a"}, []string{"unix:///run/a"}, true},
		{[]string{"unix:///run/a"}, []string{"unix:///run/A"}, false},
		{[]string{"http://node-a:1"}, []string{"http://10.0.0.1:2"}, false},
		{[]string{"http://node-a:1"}, []string{"https://10.0.0.1:1"}, false},
		{[]string{"http://node-a:1"}, []string{"http://10.0.0.2:1"}, false},
		{[]string{"http://unknown:1"}, []string{"http://10.0.0.1:1"}, false},
		{[]string{"http://10.0.0.1:1", "http://node-a:1"}, []string{"http://node-a:1", "http://10.0.0.9:1"}, false},
		{[]string{"http://x:1"}, []string{"http://x:1", "http://y:1"}, false},
	} {
		if got := bootstrap.SameURLs(t.Context(), lookup, tt.a, tt.b); got != tt.want {
			t.Errorf("%q and %q: got %t", tt.a, tt.b, got)
		}
	}
}
