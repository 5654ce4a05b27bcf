package embed

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coder/websocket"
	. "github.com/onsi/gomega"

	"quoin.dev/server/internal/limits/budget"
)

func TestWebSocketCountsAsAConnection(t *testing.T) {
	w, b := NewWithT(t), budget.New(budget.Options{LimitBytes: 1 << 30})
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if socket, err := websocket.Accept(w, r, nil); err == nil {
			_ = socket.Write(r.Context(), websocket.MessageText, nil)
			<-socket.CloseRead(r.Context()).Done()
		}
	}))
	server.Config.HTTP2 = new(http.HTTP2Config)
	server.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context { return ctx }
	account(server.Config, b)
	server.Start()
	defer server.Close()
	usedBytes := func() int64 { return b.Stats().UsedBytes[budget.Connections] }

	socket, _, err := websocket.Dial(t.Context(), server.URL, nil)
	w.Expect(err).To(Succeed())
	_, _, err = socket.Read(t.Context())
	w.Expect(err).To(Succeed())
	w.Expect(usedBytes()).To(BeEquivalentTo(budget.ConnectionBytes))
	w.Expect(socket.CloseNow()).To(Succeed())
	w.Eventually(usedBytes, "20s").Should(BeZero())
}
