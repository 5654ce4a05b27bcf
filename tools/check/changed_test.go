package main

import (
	"strings"
	"testing"
)

func TestAffectedBy(t *testing.T) {
	packages := []goPackage{
		{ImportPath: "wal", Dir: "src/wal"},
		{ImportPath: "watch", Dir: "src/watch"},
		{ImportPath: "member", Dir: "src/member", Deps: []string{"wal", "watch"}},
		{ImportPath: "proxy", Dir: "src/proxy", XTestImports: []string{"member"}},
		{ImportPath: "cmd", Dir: "src/proxy/cmd", Deps: []string{"proxy"}, TestImports: []string{"wal"}},
		{ImportPath: "e2e", Dir: "e2e"},
	}
	for _, c := range []struct{ files, changed, affected string }{
		{"src/watch/hub.go", "watch", "watch member proxy"},
		{"src/wal/wal.go", "wal", "wal member proxy cmd"},
		{"src/watch/hub_test.go", "watch", "watch"},
		{"src/watch/hub.go src/watch/hub_test.go", "watch", "watch member proxy"},
		{"src/wal/testdata/torn/0.wal", "wal", "wal"},
		{"src/proxy/templates/page.html", "proxy", "proxy cmd"},
		{"src/proxy/cmd/main.go", "cmd", "cmd"},
		{"go.sum", "", "wal watch member proxy cmd e2e"},
		{"README.md docs/tls.md src/wal/BUILD.bazel e2e/interop/go.mod", "", ""},
	} {
		changed, affected := affectedBy(strings.Fields(c.files), packages)
		if strings.Join(changed, " ") != c.changed || strings.Join(affected, " ") != c.affected {
			t.Errorf("%s changes %q and affects %q, want %q and %q", c.files, changed, affected, c.changed, c.affected)
		}
	}
}
