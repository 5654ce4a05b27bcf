package v2_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"go.uber.org/zap"

	v2 "quoin.dev/proxy/internal/v2"
	"quoin.dev/server/rpc/overload"
)

func TestOnlyAListingThatCanNeverFitIsRefused(t *testing.T) {
	url := serve(t, v2.Config{Cluster: startCluster(t), Guard: overload.New(64<<20, zap.NewNop())}) + "/v2/keys/dir"
	send := func(method, url, form string) (status int, body string) {
		request, _ := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(form)) // both are valid
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return 0, err.Error()
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body) // the callers check its length
		return response.StatusCode, string(text)
	}
	put := func(from, to int) {
		for i := from; i < to; i++ {
			if status, body := send("PUT", fmt.Sprint(url, "/", i), "value="+strings.Repeat("v", 1e6)); status != http.StatusCreated {
				t.Fatalf("status %d: %.200s", status, body)
			}
		}
	}
	put(0, 4)
	var readers sync.WaitGroup
	for range 4 { // only one fits at a time
		readers.Go(func() {
			if status, body := send("GET", url, ""); status != http.StatusOK || len(body) < 4e6 {
				t.Errorf("status %d: %.200s", status, body)
			}
		})
	}
	readers.Wait()
	put(4, 8)
	if status, body := send("GET", url, ""); status != http.StatusInternalServerError || !strings.Contains(body, "exceeds the memory limit") {
		t.Errorf("status %d: %.200s", status, body)
	}
}

func TestWriteWhoseResponseDoesNotFitSaysSo(t *testing.T) {
	cluster := startCluster(t)
	put := func(base, value string) string {
		request, _ := http.NewRequestWithContext(t.Context(), "PUT", base+"/v2/keys/a", strings.NewReader("value="+value)) // it is valid
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body) // the caller checks its content
		return string(text)
	}
	large, small := serve(t, v2.Config{Cluster: cluster}), serve(t, v2.Config{Cluster: cluster, Guard: overload.New(8<<20, zap.NewNop())})
	put(large, strings.Repeat("v", 1e6))
	if body := put(small, "new"); !strings.Contains(body, "may have applied the request") {
		t.Errorf("got %.200s", body)
	}
}
