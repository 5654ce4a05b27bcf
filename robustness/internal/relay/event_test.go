package relay

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestEventsOfTheGateway(t *testing.T) {
	for _, test := range []struct {
		path     string
		status   int
		response string
		want     []EventKind
		failure  string
	}{
		{"/v3/kv/range", 200, `{"count":"1"}`, []EventKind{Request, Response}, ""},
		{"/v3beta/kv/range?a=b", 503, `{"message":"no leader"}`, []EventKind{Request}, "no leader"},
		{"/v3/watch", 200, `{"result":{"created":true}}` + "\n" + `{"error":{"message":"no leader"}}`, []EventKind{Request, Response}, "no leader"},
		{"/v3/kv/range", 200, `{"count":true}`, []EventKind{Request, Opaque}, ""},
		{"/grpc.health.v1.Health/Watch", 200, `{}`, nil, ""},
	} {
		for _, http2 := range []bool{false, true} {
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				io.Copy(io.Discard, r.Body)
				w.WriteHeader(test.status)
				io.WriteString(w, test.response)
			}))
			protocols := new(http.Protocols)
			protocols.SetHTTP1(!http2)
			protocols.SetUnencryptedHTTP2(http2)
			server.Config.Protocols = protocols
			server.Start()
			defer server.Close()
			events := make(chan Event, 100)
			_, address := observedRelayTo(t, server.Listener, func(e Event) { events <- e })
			client := http.Client{Transport: &http.Transport{Protocols: protocols}}
			response := must(client.Post("http://"+address+test.path, "", strings.NewReader("{}")))
			must(io.ReadAll(response.Body))
			response.Body.Close()

			for _, want := range append([]EventKind{Opened, Began}, test.want...) {
				if e := <-events; e.Kind != want {
					t.Fatalf("%+v, HTTP/2 %t: got %+v, want kind %d", test, http2, e, want)
				}
			}
			e := <-events
			if e.Kind != Ended || e.ByClient || !strings.Contains(e.Error, test.failure) || test.failure == "" && e.Error != "" {
				t.Errorf("%+v, HTTP/2 %t: the call ends with %+v", test, http2, e)
			}
		}
	}
}
