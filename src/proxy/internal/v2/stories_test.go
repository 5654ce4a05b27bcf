package v2_test

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	v2 "quoin.dev/proxy/internal/v2"
)

var update = flag.Bool("update", false, "write the answers into testdata")

// TestStories sends the requests of each file in testdata to a server of a new cluster, and holds the answers to the file. The requests were
// sent to etcd 3.4, and the answers differ as docs/proxy-v2.md says.
//
//	> METHOD PATH [user:password] [body]
func TestStories(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no stories: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			t.Parallel()
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			address := serve(t, v2.Config{Cluster: startCluster(t)})
			var got bytes.Buffer
			for line := range strings.Lines(string(want)) {
				switch {
				case strings.HasPrefix(line, "> "):
					fmt.Fprintf(&got, "%s%s\n", line, ask(t, address, strings.TrimSpace(line[2:])))
				case strings.HasPrefix(line, "#"):
					got.WriteString(line + "\n")
				}
			}
			if *update {
				if err := os.WriteFile(file, got.Bytes(), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			compare(t, string(want), got.String())
		})
	}
}

func compare(t *testing.T, want, got string) {
	w, g := strings.Split(want, "\n"), strings.Split(got, "\n")
	request := ""
	for i := range w {
		if strings.HasPrefix(w[i], "> ") {
			request = w[i]
		}
		if i >= len(g) || w[i] != g[i] {
			t.Fatalf("%s\n got %s\nwant %s", request, g[min(i, len(g)-1)], w[i])
		}
	}
}

var shown = []string{"X-Etcd-Index", "X-Raft-Term", "Content-Type", "Allow"}

// What depends on the clock is left out of the answers.
var (
	expiration = regexp.MustCompile(`"expiration":"[^"]+"`)
	lessThan   = regexp.MustCompile(`"ttl":(9\d|100)\b`)
	ids        = regexp.MustCompile(`"(id|leader)":"[0-9a-f]+"`)
	times      = regexp.MustCompile(`"(startTime|uptime)":"[^"]+"`)
	ports      = regexp.MustCompile(`127\.0\.0\.1:\d+`)
)

func ask(t *testing.T, address, line string) string {
	fields := strings.SplitN(line, " ", 3)
	body := ""
	var user, password string
	if len(fields) == 3 {
		body = fields[2]
		if first, rest, _ := strings.Cut(body, " "); strings.HasPrefix(first, "user=") {
			user, password, _ = strings.Cut(strings.TrimPrefix(first, "user="), ":")
			body = rest
		}
	}
	r, err := http.NewRequestWithContext(t.Context(), fields[0], address+fields[1], strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if strings.HasPrefix(body, "{") {
		r.Header.Set("Content-Type", "application/json")
	}
	if user != "" {
		r.SetBasicAuth(user, password)
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	out := resp.Status
	for _, name := range shown {
		if value := resp.Header.Get(name); value != "" {
			out += "; " + name + ": " + value
		}
	}
	answer := expiration.ReplaceAllString(strings.TrimSpace(string(text)), `"expiration":"TIME"`)
	answer = lessThan.ReplaceAllString(answer, `"ttl":100`)
	answer = ids.ReplaceAllString(answer, `"$1":"ID"`)
	answer = times.ReplaceAllString(answer, `"$1":"TIME"`)
	return out + "\n" + ports.ReplaceAllString(answer, "ADDRESS") + "\n"
}
