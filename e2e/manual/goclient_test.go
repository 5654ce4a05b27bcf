//go:build linux

package manual

import (
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"quoin.dev/server/embed"
)

// TestGoClient runs the two programs of docs/go-client.md, and its functions from a program in testdata.
func TestGoClient(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, "docs", "go-client.md"))
	if err != nil {
		t.Fatal(err)
	}
	var program, embedding string
	functions := "package main\n"
	for _, block := range strings.Split(string(page), "\n```go\n")[1:] {
		block, _, _ = strings.Cut(block, "\n```\n")
		switch {
		case strings.Contains(block, `"quoin.dev/server/embed"`):
			embedding = block
		case strings.HasPrefix(block, "package main\n"):
			program = block
		default:
			functions += "\n" + block + "\n"
		}
	}
	imports := ""
	for _, path := range []string{
		"context", "errors", "time",
		"google.golang.org/grpc", "google.golang.org/grpc/credentials/insecure",
		"quoin.dev/api/rpctypes", "quoin.dev/client", "quoin.dev/client/cache", "quoin.dev/client/concurrency",
		"quoin.dev/client/naming/endpoints", "quoin.dev/client/naming/resolver", "quoin.dev/pkg/tlsfiles",
	} {
		if strings.Contains(functions, filepath.Base(path)+".") {
			imports += "import \"" + path + "\"\n"
		}
	}
	functions = strings.Replace(functions, "\n", "\n"+imports, 1)

	cfg := embed.Private(t.TempDir())
	cfg.ListenClientURLs = []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}
	server, err := embed.Start(cfg, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer server.Stop()
	if err := server.Wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	address := server.ClientAddrs()[0].String()

	dir := t.TempDir()
	write := func(name, text string) string {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	run := func(want string, args ...string) {
		cmd := exec.CommandContext(t.Context(), "go", append([]string{"run"}, args...)...)
		var log strings.Builder
		cmd.Stderr = &log
		out, err := cmd.Output()
		if err != nil || string(out) != want {
			t.Errorf("go run %s: %v\n%s%s", strings.Join(args, " "), err, out, log.String())
		}
	}
	run("greeting: hello\n", write("program.go", strings.ReplaceAll(program, "localhost:2379", address)))
	run("stored at revision 2\n", write("embedding.go", strings.ReplaceAll(embedding, "store.etcd", filepath.Join(dir, "store.etcd"))))
	caller, err := os.ReadFile("testdata/goclient.txt")
	if err != nil {
		t.Fatal(err)
	}
	run("all of them work\n", write("main.go", string(caller)), write("functions.go", functions), address)
}
