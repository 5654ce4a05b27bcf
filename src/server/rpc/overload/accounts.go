package overload

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"strings"

	"quoin.dev/api/rpctypes"

	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/server/port/jsonapi"
)

// Account gives each connection of an HTTP server an account in the memory budget.
func Account(server *http.Server, b *budget.Budget) {
	// A request may send one window before it is admitted.
	server.HTTP2 = cmp.Or(server.HTTP2, new(http.HTTP2Config))
	server.HTTP2.MaxReceiveBufferPerStream = int(b.WindowBytes())
	server.MaxHeaderBytes = min(int(b.WindowBytes()), http.DefaultMaxHeaderBytes)
	base := server.ConnContext
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		client := b.NewClient(conn)
		client.MarkProxy() // an HTTP client cannot be told from one
		if base != nil {
			ctx = base(ctx, conn)
		}
		return budget.WithClient(ctx, client)
	}
	handler := server.Handler
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// ConnState loses track of a WebSocket, which stays open until its handler returns.
		if strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
			b.AddConnections(1)
			defer b.AddConnections(-1)
		}
		// An HTTP/1 connection covers its one request, but HTTP/2 allows any number.
		if r.ProtoMajor == 2 && isPage(r) {
			var hold budget.Hold // it never waits for its client, so it is never reset
			if budget.ClientOf(r.Context()).Begin(&hold, budget.Unary, nil) != nil {
				http.Error(w, rpctypes.ErrTooManyRequests.Error(), http.StatusTooManyRequests)
				return
			}
			defer hold.End()
		}
		handler.ServeHTTP(w, r)
	})
	server.ConnState = func(_ net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			b.AddConnections(1)
		case http.StateClosed, http.StateHijacked:
			b.AddConnections(-1)
		}
	}
}

// isPage reports whether a request is neither a gRPC call nor one of the JSON API. Their servers charge those.
func isPage(r *http.Request) bool {
	api := strings.HasPrefix(r.URL.Path, jsonapi.Path) || strings.HasPrefix(r.URL.Path, jsonapi.BetaPath)
	service := strings.Contains(r.URL.Path, ".") && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc")
	return !api && !service
}
