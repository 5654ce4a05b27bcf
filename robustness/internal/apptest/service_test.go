package apptest_test

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"quoin.dev/quoin/robustness/report"
)

// service runs a shell script through one compaction, which ends `quoinctl watch`. ONCE is an unused path.
func service(t *testing.T, text string, flags ...string) *lab {
	args := append([]string{"--for=5s", "--calm=1m", "--seed=1"}, flags...)
	if !strings.Contains(strings.Join(flags, " "), "--faults") {
		args = append(args, "--faults=compacted-watch")
	}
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
		"compacted-watch/" + report.PageName: `<span class="lost"`, "compacted-watch/m0.log": "quoin",
		report.PageName: `href="./compacted-watch/report.html"`, report.SummaryName: `"dead-watch"`, "../" + report.JUnitName: "list the keys again",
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
		"ignored key":      {"quoinctl watch --rev=1 k; sleep 600", "--ignore=all:k", 0, "no failure after compacted-watch"},
		"promoted warning": {`if mkdir "$ONCE"; then quoinctl watch --rev=1 k; else quoinctl watch k; fi`, "--fail-on=restarted", 1, "(restarted, after"},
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

func TestTheLabCausesTheEventThatAServiceMisses(t *testing.T) {
	t.Parallel()
	for flag, test := range map[string]struct {
		read string
		code int
		text string
	}{
		"--for=2m":    {"quoinctl get k", 1, `The put of "k" at revision 3 was neither received nor read`},
		"--no-writes": {"true", 0, "(watch-gap"},
	} {
		t.Run(flag, func(t *testing.T) {
			t.Parallel()
			l := service(t, "quoinctl put k v; "+test.read+"; quoinctl watch --rev=3 k; quoinctl watch k", flag, "--learn=1s", "--recovery=6s")
			l.expect(test.code, test.text)
			if strings.Contains(l.output.String(), "add --no-writes") {
				t.Error("it advises --no-writes, although the service never received the lab's write")
			}
		})
	}
}

func TestAServiceMustUseTheClusterAgain(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		script string
		code   int
		text   string
	}{
		"a poller dies": {"while quoinctl get k --command-timeout=1s; do sleep 0.1; done; sleep 600", 1, "after lost-quorum"},
		"only a writer": {"while sleep 1; do quoinctl put k v; done & sleep 600", 3, "Nothing shows"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			service(t, test.script, "--faults=lost-quorum", "--for=10s", "--recovery=6s").expect(test.code, test.text)
		})
	}
}

func TestEachTrialHasItsOwnClusterAndTheSeededKeys(t *testing.T) {
	t.Parallel()
	const text = `
		mkdir "$ONCE" 2>/dev/null && quoinctl put routes/a seeded
		test "$(quoinctl get routes/a --print-value-only)" = seeded && test -z "$(quoinctl get own)" && mkdir "$QUOIN_LAB_DIR/own" || exit 1
		quoinctl put own v
		echo "job $QUOIN_LAB_JOB"
		while sleep 0.5; do quoinctl get routes/a >/dev/null; done`
	service(t, text, "--faults=leader-change,lost-response", "--jobs=2", "--for=30s", "--learn=3s").
		expect(0, "[leader-change] job 1", "[lost-response] job 2", `a read of "routes/a" was executed`, "no failure after leader-change, lost-response.")
}

func TestALostDeleteRevealsALeakedLock(t *testing.T) {
	t.Parallel()
	const text = `while sleep 0.3; do
		if printf 'create("lock") = "0"\n\nput lock me\n\n\n' | quoinctl txn | grep -q SUCCESS; then
			until quoinctl del lock >/dev/null; do test -n "$RETRIES" || break; done
		fi
	done`
	flags := []string{"--faults=lost-request", "--for=30s", "--learn=4s"}
	service(t, text, append(flags, "--recovery=8s")...).expect(1, `last wrote "lock"`, "after lost-request")
	service(t, "RETRIES=yes; "+text, flags...).expect(0, "no failure after lost-request")
}

func TestCheck(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		check string
		code  int
		text  string
	}{
		"holds":   {`test "$QUOIN_LAB_FAULT $(quoinctl get k --print-value-only)" = "compacted-watch v" && test -e "$QUOIN_LAB_DIR/up"`, 0, "PASSED"},
		"fails":   {"echo 2 of 3 jobs are done; false", 1, "Its last line was: 2 of 3 jobs are done\n(check, after compacted-watch"},
		"hangs":   {"sleep 600", 1, "the check was still running after 10s"},
		"missing": {"./missing", 3, "the shell cannot run --check"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const text = `touch "$QUOIN_LAB_DIR/up"; quoinctl put k v; while :; do quoinctl watch other; done`
			service(t, text, "--check="+test.check, "--recovery=10s").expect(test.code, test.text)
		})
	}
}

func TestTwoInstancesRevealASplitBrain(t *testing.T) {
	t.Parallel()
	for flag, test := range map[string]struct {
		code int
		text string
	}{
		"-fixed=false": {1, `but still wrote "scheduler/plan"`},
		"-fixed":       {0, "no failure after lost-lease"},
	} {
		t.Run(flag, func(t *testing.T) {
			t.Parallel()
			service(t, "exec samples -for=0 "+flag+" scheduler", "--faults=lost-lease", "--instances=2", "--jobs=2", "--for=1m", "--recovery=20s").
				expect(test.code, test.text)
		})
	}
}

func TestAnInstanceThatDiscoversTheMembersIsNotJudged(t *testing.T) {
	t.Parallel()
	const text = `ETCDCTL_ENDPOINTS=$(quoinctl member list | head -1 | cut -d' ' -f5 | tr -d ,) quoinctl get k; while :; do quoinctl watch k; done`
	service(t, text, "--instances=2").expect(3, "cannot tell who sent what")
}

func TestMembersGiveNoMoreHelpThanEtcd(t *testing.T) {
	t.Parallel()
	for flag, enabled := range map[string]string{"--server-defaults=false": "0", "--server-defaults": "1"} {
		script(t, `for gate in RedirectClients LeaderHandover HideLeaderChanges; do
			curl -fsS $first/metrics | grep "^etcd_server_feature_enabled.*$gate.* `+enabled+`$"
		done`, flag).expect(3, "exited with code 0")
	}
}

func TestAServiceWithOnlyStreamsMeetsAnExpiredToken(t *testing.T) {
	t.Parallel()
	const text = `first=${ETCD_ENDPOINTS%%,*}
		login() { token=$(curl -s $first/v3/auth/authenticate -d '{"name":"app","password":"secret"}' | sed 's/.*"token":"//; s/".*//'); }
		login; while sleep 0.5; do curl -sN $first/v3/watch -H "Authorization: $token" -d '{"create_request":{"key":"aw=="}}'; $AGAIN; done`
	flags := []string{"--faults=expired-token", "--user=app:secret", "--for=30s", "--learn=3s"}
	service(t, text, append(flags, "--recovery=8s")...).expect(1, "invalid auth token", "(dead-watch, after expired-token")
	service(t, "AGAIN=login; "+text, flags...).expect(0, "no failure after expired-token")
}

func TestAnExternalServiceMeetsOneFaultAfterAnother(t *testing.T) {
	t.Parallel()
	l := newLab(t, "--external", "--for=1m", "--learn=3s", "--calm=0", "--faults=compacted-watch,lost-response")
	notes, toTest, err := os.Pipe()
	must(0, err)
	defer notes.Close()
	defer toTest.Close()
	l.Stderr = io.MultiWriter(l.Stderr, toTest)
	must(0, l.Start())
	endpoint := regexp.MustCompile(`http://[^,]+`).FindString(must(bufio.NewReader(notes).ReadString('\n')))
	const poll = `while sleep 0.5; do "$0" get k --endpoints="$1"; done`
	must(0, exec.CommandContext(t.Context(), "sh", "-c", poll, filepath.Join(filepath.Dir(l.Path), "quoinctl"), endpoint).Start())
	l.expect(0, "no failure after lost-response.", "not tested: compacted-watch (it does not apply")
}

func TestTLS(t *testing.T) {
	t.Parallel()
	script(t, `
		test ${first%%:*} = https
		quoinctl member list | grep $first
		fails 1 env -u ETCDCTL_CERT -u ETCDCTL_KEY quoinctl get k --dial-timeout=1s --command-timeout=1s
		quoin-lab inject lost-response
		fails 1 quoinctl put k v
		test "$ETCD_CACERT $ETCD_CERT $ETCD_KEY" = "$ETCDCTL_CACERT $ETCDCTL_CERT $ETCDCTL_KEY"`, "--tls").expect(0, "after lost-response")
	script(t, `env -u ETCDCTL_CERT -u ETCDCTL_KEY quoinctl get k`, "--tls=server").expect(3, "no fault reached")
	const get = `quoinctl get k --dial-timeout=2s --command-timeout=2s`
	script(t, `env -u ETCDCTL_CERT -u ETCDCTL_KEY `+get, "--tls").expect(1, "didn't provide a certificate")
	script(t, `ETCDCTL_ENDPOINTS=https${first#http} `+get).expect(1, "Add --tls")
}
