package v2_test

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"quoin.dev/client"
	v2 "quoin.dev/proxy/internal/v2"
	"quoin.dev/proxy/internal/v2/store"
)

func send(t testing.TB, method, url string, form url.Values, change func(*http.Request)) *http.Response {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(form.Encode()))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if change != nil {
		change(r)
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = resp.Body.Close() })
	return resp
}

func set(t testing.TB, address, key, value string) {
	t.Helper()
	if resp := send(t, "PUT", address+"/v2/keys"+key, url.Values{"value": {value}}, nil); resp.StatusCode >= 300 {
		t.Fatalf("set %s: %s", key, resp.Status)
	}
}

func content(t testing.TB, resp *http.Response) string {
	t.Helper()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// A page of a foreign origin can not create keys by a form, and one that gives its name to our address reads nothing (etcd#9353,
// CVE-2018-1098).
func TestForeignPages(t *testing.T) {
	cluster := startCluster(t)
	address := serve(t, v2.Config{Cluster: cluster, Hosts: []string{"store.example"}})
	open := serve(t, v2.Config{Cluster: cluster, Origins: []string{"https://app.example"}})
	set(t, address, "/secret", "x")
	from := func(origin string) func(*http.Request) {
		return func(r *http.Request) { r.Header.Set("Origin", origin) }
	}
	host := func(name string) func(*http.Request) { return func(r *http.Request) { r.Host = name } }
	for name, c := range map[string]struct {
		method, address string
		change          func(*http.Request)
		want            int
	}{
		"form of a foreign page":     {"POST", address, from("https://evil.example"), 403},
		"put of a foreign page":      {"PUT", address, from("https://evil.example"), 403},
		"deletion of a foreign page": {"DELETE", address, from("https://evil.example"), 403},
		"page that is not allowed":   {"PUT", open, from("https://evil.example"), 403},
		"page that is allowed":       {"PUT", open, from("https://app.example"), 200},
		"foreign name":               {"GET", address, host("evil.example:4001"), 421},
		"foreign name, to write":     {"PUT", address, host("evil.example:4001"), 421},
		"name of this server":        {"GET", address, host("store.example:4001"), 200},
		"local name":                 {"GET", address, host("localhost:4001"), 200},
		"address":                    {"GET", address, host("[::1]:4001"), 200},
	} {
		if resp := send(t, c.method, c.address+"/v2/keys/secret", url.Values{"value": {"y"}}, c.change); resp.StatusCode != c.want {
			t.Errorf("%s: %s, want %d", name, resp.Status, c.want)
		}
	}
	if resp := send(t, "GET", address+"/v2/keys/secret", nil, from("https://evil.example")); resp.Header.Get("Access-Control-Allow-Origin") != "" {
		t.Error("a foreign page may see an answer")
	}
}

func TestStream(t *testing.T) {
	address := serve(t, v2.Config{Cluster: startCluster(t), RequestTimeout: time.Minute})
	resp := send(t, "GET", address+"/v2/keys/a?wait=true&stream=true&recursive=true", nil, nil) // returns with the headers, so before the change
	lines := bufio.NewScanner(resp.Body)
	for _, value := range []string{"1", "2", "3"} {
		set(t, address, "/a/b", value)
		var e store.Event
		if !lines.Scan() || json.Unmarshal(lines.Bytes(), &e) != nil || *e.Node.Value != value {
			t.Fatalf("got %s, want %s: %v", lines.Text(), value, lines.Err())
		}
	}
}

// Those who wait when a server ends, or for too long, get an answer without an event, and wait again.
func TestWaitEnds(t *testing.T) {
	cluster := startCluster(t)
	short := serve(t, v2.Config{Cluster: cluster, WaitTimeout: time.Millisecond})
	if resp := send(t, "GET", short+"/v2/keys/a?wait=true", nil, nil); resp.StatusCode != 200 || content(t, resp) != "" {
		t.Errorf("after the timeout: %s", resp.Status)
	}
	var waiting *http.Response
	t.Run("server", func(during *testing.T) { // at the end of which it ends
		waiting = send(t, "GET", serve(during, v2.Config{Cluster: cluster})+"/v2/keys/a?wait=true", nil, nil)
	})
	if text := content(t, waiting); text != "" {
		t.Errorf("after the server has ended: %s", text)
	}
}

func TestLimits(t *testing.T) {
	address := serve(t, v2.Config{Cluster: startCluster(t), MaxWaits: 1, MaxRequestBytes: 100})
	if resp := send(t, "PUT", address+"/v2/keys/a", url.Values{"value": {strings.Repeat("x", 100)}}, nil); resp.StatusCode != 400 {
		t.Errorf("a body that is too large: %s", resp.Status)
	}
	send(t, "GET", address+"/v2/keys/a?wait=true", nil, nil)
	if resp := send(t, "GET", address+"/v2/keys/a?wait=true", nil, nil); resp.StatusCode != 500 {
		t.Errorf("one more who waits: %s", resp.Status)
	}
	set(t, address, "/a", "others are served")
}

// With authentication on, requests of users work as before (etcd#9608), those without credentials do not, and a new password counts.
func TestUsers(t *testing.T) {
	cluster := startCluster(t)
	address := serve(t, v2.Config{Cluster: cluster})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	as := func(name, password string) func(*http.Request) {
		return func(r *http.Request) { r.SetBasicAuth(name, password) }
	}
	get := func(change func(*http.Request)) int {
		return send(t, "GET", address+"/v2/keys/a", nil, change).StatusCode
	}
	set(t, address, "/a", "x")
	if got := get(as("root", "1")); got != 200 {
		t.Errorf("credentials that nobody needs yet: %d", got)
	}
	enableAuth(ctx, t, cluster)
	for name, c := range map[string]struct {
		change func(*http.Request)
		want   int
	}{"nobody": {nil, 401}, "root": {as("root", "1"), 200}, "wrong password": {as("root", "2"), 401}} {
		if got := get(c.change); got != c.want {
			t.Errorf("%s: %d", name, got)
		}
	}
	if resp := send(t, "GET", address+"/v2/keys/a?wait=true&waitIndex=1", nil, as("root", "1")); !strings.Contains(content(t, resp), `"set"`) {
		t.Errorf("wait: %s", resp.Status)
	}
	if resp := send(t, "GET", address+"/v2/keys/a?wait=true&waitIndex=1", nil, nil); resp.StatusCode != 401 {
		t.Errorf("wait without credentials: %s", resp.Status)
	}
}

// With authentication on, the server looks after expired directories in the name of its own user.
func TestSweepWithAuthentication(t *testing.T) {
	cluster := startCluster(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	enableAuth(ctx, t, cluster)
	address := serve(t, v2.Config{Cluster: cluster, User: "root", Password: "1"})
	root := func(r *http.Request) { r.SetBasicAuth("root", "1") }
	send(t, "PUT", address+"/v2/keys/d?dir=true&ttl=1000", nil, root)
	send(t, "PUT", address+"/v2/keys/d/x", nil, root)
	waiting := send(t, "GET", address+"/v2/keys/d/x?wait=true", nil, root)
	cluster.Username, cluster.Password = "root", "1"
	admin, err := client.New(cluster)
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	dir, err := admin.Get(ctx, "/v2/d/")
	if err != nil || len(dir.Kvs) == 0 {
		t.Fatalf("the directory: %v, %v", dir, err)
	}
	if _, err := admin.Revoke(ctx, client.LeaseID(dir.Kvs[0].Lease)); err != nil { // as if its time were over
		t.Fatal(err)
	}
	if got := content(t, waiting); !strings.Contains(got, `"action":"expire","node":{"key":"/d"`) {
		t.Errorf("got %s", got)
	}
	if resp := send(t, "GET", address+"/version", nil, nil); resp.StatusCode != 200 {
		t.Errorf("version, for everybody: %s", resp.Status)
	}
}

// enableAuth switches authentication on, with the password 1 for root.
func enableAuth(ctx context.Context, t *testing.T, cluster client.Config) {
	t.Helper()
	admin, err := client.New(cluster)
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	for _, err := range []error{
		second(admin.UserAdd(ctx, "root", "1")), second(admin.RoleAdd(ctx, "root")), second(admin.UserGrantRole(ctx, "root", "root")), second(admin.AuthEnable(ctx)),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func second[T any](_ T, err error) error { return err }

// Requests that the first attempt to serve this API on v3 did not answer (etcd#8473, #9609, #9634, #13589).
func TestRequestsThatOnceFailed(t *testing.T) {
	address := serve(t, v2.Config{Cluster: startCluster(t)})
	for _, c := range []struct{ id, method, path, form, want string }{
		{"etcd#8473", "PUT", "/v2/keys/new/dir/key", "value=1&ttl=100", `"ttl":100`},
		{"etcd#8473", "PUT", "/v2/keys/new/dir/key", "ttl=100&refresh=true&prevExist=true", `"action":"update"`},
		{"etcd#9609", "PUT", "/v2/keys/skydns/example/foo", "value=1", `"action":"set"`},
		{"etcd#9634", "GET", "/v2/members", "", `"peerURLs"`},
		{"etcd#9634", "POST", "/v2/keys/queue", "value=1", `/queue/0000000000000000000`},
		{"etcd#9634", "GET", "/v2/keys/missing", "", `"errorCode":100`},
		{"etcd#13589", "PUT", "/v2/keys/new/dir", "dir=true&ttl=100&prevExist=true", `"ttl":100`},
	} {
		form, err := url.ParseQuery(c.form)
		if err != nil {
			t.Fatal(err)
		}
		if got := content(t, send(t, c.method, address+c.path, form, nil)); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s %s: got %s, want %s", c.id, c.method, c.path, got, c.want)
		}
	}
}
