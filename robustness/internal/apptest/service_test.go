package apptest_test

import (
	"bytes"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"quoin.dev/quoin/robustness/report"
)

// service runs a shell script through one compaction, which ends `quoinctl watch`. ONCE is an unused path.
func service(t *testing.T, text string, flags ...string) *lab {
	args := append([]string{"--for=5s", "--calm=1m", "--faults=compacted-watch", "--seed=1"}, flags...)
	l := newLab(t, append(args, "sh", "-c", text)...)
	l.Env = append(l.Env, "ONCE="+filepath.Join(t.TempDir(), "once"))
	return l
}

func TestServiceFailsWithAFinding(t *testing.T) {
	t.Parallel()
	out := t.TempDir()
	service(t, "quoinctl watch --rev=1 --prefix services/; sleep 600", "--recovery=6s", "--auth", "--out="+out).
		expect(1, `FAILED: the watch on "services/" was canceled by a compaction`, "(dead-watch, after compacted-watch at", " --auth --calm")
	for name, want := range map[string]string{
		report.PageName: `<span class="lost"`, report.SummaryName: `"dead-watch"`, "../" + report.JUnitName: "list the keys again",
	} {
		if !bytes.Contains(must(os.ReadFile(filepath.Join(out, "exec-1", name))), []byte(want)) {
			t.Errorf("%s lacks %q", name, want)
		}
	}
}

func TestServiceVerdicts(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		script, flag string
		code         int
		text         string
	}{
		"ignored":          {"quoinctl watch --rev=1 k; sleep 600", "--ignore=dead-watch", 0, "no failure after compacted-watch"},
		"supervised":       {`if mkdir "$ONCE"; then quoinctl watch --rev=1 k; else quoinctl watch k; fi`, "--recovery=1m", 0, "and the lab restarted it"},
		"crash loop":       {`mkdir "$ONCE" && quoinctl watch --rev=1 k`, "--recovery=10s", 1, "does not stay up"},
		"not a service":    {"true", "--recovery=1m", 3, "stays in the foreground"},
		"fails on its own": {"false", "--recovery=1m", 1, "before any fault"},
		"timeout":          {"sleep 600", "--timeout=6s", 3, "--timeout 6s"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			service(t, test.script, test.flag).expect(test.code, test.text)
		})
	}
}

func TestFaultsWithAuthentication(t *testing.T) {
	t.Parallel()
	script(t, `
		test $ETCD_USERNAME:$ETCD_PASSWORD = root:secret
		fails 1 env -u ETCDCTL_USER quoinctl get k
		quoinctl put k v
		for fault in expired-token outage restore isolated-member; do
			quoin-lab inject $fault
			quoin-lab heal
		done
		quoinctl put k v`, "--user=root:secret").expect(0, "old tokens fail", "the revision went back", "after outage")
}

func TestListenAddress(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("it needs a second loopback address")
	}
	script(t, `
		test "${first%:*} ${QUOIN_LAB_URL%:*}" = "http://127.0.0.2 http://127.0.0.2"
		quoinctl member list | grep $first
		quoin-lab inject lost-response
		fails 1 quoinctl put k v`, "--listen=127.0.0.2").expect(0)
}
