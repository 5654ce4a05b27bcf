package overload

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coder/websocket"
	. "github.com/onsi/gomega"

	"quoin.dev/server/internal/limits/budget"
	"quoin.dev/server/internal/limits/memlimit"
)

func TestWebSocketCountsAsAConnection(t *testing.T) {
	w, b := NewWithT(t), budget.New(budget.Options{LimitBytes: 1 << 30})
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if socket, err := websocket.Accept(w, r, nil); err == nil {
			_ = socket.Write(r.Context(), websocket.MessageText, nil)
			<-socket.CloseRead(r.Context()).Done()
		}
	}))
	Account(server.Config, b)
	server.Start()
	defer server.Close()
	usedBytes := func() int64 { return b.Stats().UsedBytes[budget.Connections] }

	socket, _, err := websocket.Dial(t.Context(), server.URL, nil)
	w.Expect(err).To(Succeed())
	_, _, err = socket.Read(t.Context())
	w.Expect(err).To(Succeed())
	w.Expect(usedBytes()).To(BeEquivalentTo(memlimit.ConnectionBytes))
	w.Expect(socket.CloseNow()).To(Succeed())
	w.Eventually(usedBytes, "20s").Should(BeZero())
}

func TestPagesOfOneHTTP2ConnectionAreCharged(t *testing.T) {
	w, b := NewWithT(t), budget.New(budget.Options{LimitBytes: 64 << 20})
	begun := make(chan struct{})
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		begun <- struct{}{}
		<-r.Context().Done()
	}))
	server.EnableHTTP2, server.Config.HTTP2 = true, &http.HTTP2Config{MaxConcurrentStreams: 100_000}
	Account(server.Config, b)
	server.StartTLS()
	defer server.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	open, refused := 0, make(chan int)
	for status := 0; status == 0; {
		go func() {
			request, _ := http.NewRequestWithContext(ctx, http.MethodGet, server.URL+"/health", nil)
			if response, err := server.Client().Do(request); err == nil {
				_ = response.Body.Close()
				refused <- response.StatusCode
			}
		}()
		select {
		case <-begun:
			open++
			w.Expect(open).To(BeNumerically("<", 5000))
		case status = <-refused:
			w.Expect(status).To(Equal(http.StatusTooManyRequests))
		}
	}
	w.Expect(open).To(BeNumerically(">", 500))
	cancel()
	w.Eventually(b.Clients, "20s").Should(BeEmpty())
}
