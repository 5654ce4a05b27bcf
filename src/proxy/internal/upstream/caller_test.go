package upstream_test

import (
	"testing"

	"google.golang.org/grpc/metadata"

	"quoin.dev/proxy/internal/upstream"
)

func TestOnlyWhatMembersReadIsForwarded(t *testing.T) {
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs("token", "secret", "hasleader", "true", "user-agent", "somebody", ":authority", "proxy"))
	out, _ := metadata.FromOutgoingContext(upstream.Forward(ctx))
	if len(out) != 2 || out.Get("token")[0] != "secret" || out.Get("hasleader")[0] != "true" {
		t.Errorf("got %v", out)
	}
	if got := upstream.Token(ctx); got != "secret" {
		t.Errorf("the token is %q", got)
	}
	if got := upstream.Token(t.Context()); got != "" {
		t.Errorf("a request without metadata has the token %q", got)
	}
}
