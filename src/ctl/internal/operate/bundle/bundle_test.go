package bundle

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quoin.dev/api/usagepb"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/operate/admin/admintest"
	"quoin.dev/ctl/internal/term"
)

// talkative is a cluster that names a key and a secret wherever a member could.
type talkative struct {
	*admintest.Cluster
	factsErr error
	silent   bool
}

func (c talkative) Endpoints() []string { return []string{"http://10.0.0.1:2379"} }

func (c talkative) Facts() (f diagnosis.Facts, _ error) {
	if c.factsErr != nil {
		return f, c.factsErr
	}
	ctx := context.Background()
	_, members, err := c.Survey(ctx)
	for _, m := range members {
		if m.Status != nil {
			m.Status.DbSize, m.Status.DbSizeInUse, m.Status.DbSizeQuota = 99, 99, 100
			m.Top, _ = c.Top(ctx, m, nil)
			m.Space, _ = c.Space(ctx, m)
		}
		f.Members = append(f.Members, m.Member)
	}
	return f, err
}

func (talkative) Settings(context.Context, admin.Member) (admin.Settings, error) {
	return admin.Settings{Flags: map[string]string{"max-wals": "7"}}, nil
}

// keyName is "/private", and its encoding in JSON.
var keyName = []string{"/private", "L3ByaXZhdGU"}

func (talkative) Top(context.Context, admin.Member, *usagepb.TopRequest) (*usagepb.TopResponse, error) {
	client, cost := &usagepb.Client{Address: "10.0.0.77"}, &usagepb.Cost{Requests: 1}
	keys := []*usagepb.Consumer{{Client: client, Method: "Range", Key: []byte(keyName[0]), Cost: cost}}
	return &usagepb.TopResponse{
		WindowSeconds: 1, Total: cost, Clients: []*usagepb.Consumer{{Client: client, Cost: cost}}, Keys: keys, Prefixes: keys, Activities: keys,
		Watchers: []*usagepb.Watchers{{Client: client, Key: []byte(keyName[0])}}, Memory: &usagepb.Memory{Overloaded: true},
	}, nil
}

func (talkative) Space(context.Context, admin.Member) (*usagepb.SpaceResponse, error) {
	var b usagepb.SpaceBuilder
	b.Add([]byte(keyName[0]), 99, 0, 1)
	return b.Response(), nil
}

func (c talkative) Page(_ context.Context, m admin.Member, _ string) ([]byte, error) {
	if n := c.Node(m.ID()); c.silent || n != nil && n.Down {
		return nil, errors.New("timeout")
	}
	return []byte(`{"memstats": {}}`), nil
}

func (talkative) Profile(context.Context, admin.Member, string, time.Duration) ([]byte, error) {
	return nil, errors.New("only with --enable-pprof")
}

// collect returns the files of a bundle, by their names below its root directory.
func collect(t *testing.T, c Cluster, o Options) (files map[string]string, err error) {
	t.Helper()
	o.Path = filepath.Join(t.TempDir(), "b.tar.gz")
	runErr := Run(t.Context(), c, &term.Runner{Out: io.Discard, Err: io.Discard}, o)
	f, err := os.Open(o.Path)
	if err != nil {
		t.Fatal(runErr, err)
	}
	defer f.Close()
	plain, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	files = map[string]string{}
	for archive := tar.NewReader(plain); ; {
		header, err := archive.Next()
		if err == io.EOF {
			return files, runErr
		}
		if err != nil || !filepath.IsLocal(header.Name) {
			t.Fatal(header, err)
		}
		content, _ := io.ReadAll(archive)
		_, name, _ := strings.Cut(header.Name, "/")
		files[name] = string(content)
	}
}

func checkFiles(t *testing.T, files, want map[string]string) {
	t.Helper()
	for name, text := range want {
		if !strings.Contains(files[name], text) {
			t.Errorf("%s lacks %q: %s", name, text, files[name])
		}
	}
}

func TestBundleSaysWhatIsMissing(t *testing.T) {
	c := talkative{Cluster: admintest.New(4)}
	c.Node(2).Down, c.Node(3).Listed.Name, c.Node(4).Listed.Name = true, "../../x", "node1"
	files, err := collect(t, c, Options{})
	if err != nil {
		t.Fatal(err)
	}
	checkFiles(t, files, map[string]string{
		"README.txt": "node1: goroutine.pprof, heap.pprof: only with --enable-pprof\n  node2: all files: connection refused",
		"status.txt": "node2", "members/node1/settings.txt": "--max-wals=7", "members/node1-4/load.json": "10.0.0.77", "members/__.._x/vars.json": "memstats",
	})
}

func TestKeyNamesOnlyOnRequest(t *testing.T) {
	c := talkative{Cluster: admintest.New(1)}
	files, _ := collect(t, c, Options{})
	for name, content := range files {
		if strings.Contains(content, keyName[0]) || strings.Contains(content, keyName[1]) {
			t.Errorf("%s names a key: %s", name, content)
		}
	}
	files, _ = collect(t, c, Options{KeyNames: true})
	checkFiles(t, files, map[string]string{"status.txt": keyName[0], "members/node1/load.json": keyName[1], "members/node1/space.json": keyName[1]})
}

func TestBundleWithoutALogin(t *testing.T) {
	c := talkative{Cluster: admintest.New(1), factsErr: errors.New("authentication failed")}
	files, err := collect(t, c, Options{})
	if err != nil {
		t.Error(err)
	}
	checkFiles(t, files, map[string]string{"README.txt": "authentication failed", "members/http_10.0.0.1_2379/metrics.txt": "{"})
	c.silent = true
	if _, err := collect(t, c, Options{}); err == nil {
		t.Error("no member responded, but the command succeeded")
	}
}
