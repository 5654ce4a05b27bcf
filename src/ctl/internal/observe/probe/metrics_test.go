package probe

import (
	"net"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"quoin.dev/client"
)

func TestParse(t *testing.T) {
	const page = `# a 1
ab 2
a 3e1

{}
a{file="C:\\a,b} ",subject="CN=\"x\",use=client"} 4 1700
# TYPE h histogram
h_bucket{le="+Inf"} 5`
	want := []Sample{
		{"a", map[string]string{}, 30},
		{"a", map[string]string{"file": `C:\a,b} `, "subject": `CN="x",use=client`}, 4},
		{"h_bucket", map[string]string{"le": "+Inf"}, 5},
	}
	if got, err := parse(strings.NewReader(page), []string{"a", "absent", "h_bucket"}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, page := range []string{"a{", "a{}", "a }", "a x", strings.Repeat("a", 1<<20)} {
		if _, err := parse(strings.NewReader(page), []string{"a"}); err == nil {
			t.Errorf("%.10q was accepted", page)
		}
	}
}

// TestParseDoesNotPanic tries every short line. expfmt panics on some lines that parse must not pass to it, such as "{}".
func TestParseDoesNotPanic(t *testing.T) {
	var extend func(page string, depth int)
	extend = func(page string, depth int) {
		_, _ = parse(strings.NewReader(page), []string{"a"})
		if depth > 0 {
			for _, token := range []string{"a", "{", "}", `"b"`, "=", ",", " 1"} {
				extend(page+token, depth-1)
			}
		}
	}
	extend("", 3)
	extend("a{", 5)
}

func TestFetchOverASocket(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of a socket must be short
	l, err := net.Listen("unix", "member.sock")
	if err != nil {
		t.Skip(err)
	}
	server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("a 1\n")) })}
	go func() { _ = server.Serve(l) }() // returns at Close
	defer server.Close()
	for _, endpoint := range []string{"unix:member.sock", "unix://member.sock/"} {
		if got, err := FetchMetrics(t.Context(), client.Config{}, endpoint, "a"); err != nil || len(got) != 1 {
			t.Errorf("%s: got %v, %v", endpoint, got, err)
		}
	}
}

// Cutting a page short could cut a number, or hide a sample.
func TestPageLimit(t *testing.T) {
	page := strings.Repeat("# "+strings.Repeat("x", 1021)+"\n", 16<<10-1) + strings.Repeat("\n", 1020) + "a 12"
	if got, err := parse(strings.NewReader(page), []string{"a"}); err != nil || len(got) != 1 || got[0].Value != 12 {
		t.Errorf("got %v, %v", got, err)
	}
	got, err := parse(strings.NewReader(page+"3"), []string{"a"})
	if err == nil || !strings.Contains(err.Error(), "larger than 16 MiB") {
		t.Errorf("got %v, %v", got, err)
	}
}
