package config

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func TestAllWrongFlagsAreReportedAtOnce(t *testing.T) {
	cases := []struct{ args, want string }{
		{"--enable-v2 --discovery --client-cert-auth", "flag needs an argument: -discovery"},
		{"--peer-ca-file=ca.crt", "use --peer-trusted-ca-file=ca.crt"},
		{"--v2-deprecation=never", "for flag -v2-deprecation"},
		{"--datadir=d", "did you mean --data-dir?"},
		{"--nonsense", "flag provided but not defined: -nonsense"},
	}
	var args []string
	for _, c := range cases {
		args = append(args, strings.Fields(c.args)...)
	}
	_, err := ParseFrom(args, Sources{})
	if _, ok := errors.AsType[*UsageError](err); !ok {
		t.Fatalf("got %v", err)
	}
	lines := strings.Split(err.Error(), "\n")
	if len(lines) != len(cases) {
		t.Fatalf("got %d lines, want %d:\n%v", len(lines), len(cases), err)
	}
	for i, c := range cases {
		if !strings.Contains(lines[i], c.want) {
			t.Errorf("%s: got %q, want %q", c.args, lines[i], c.want)
		}
	}
}

// checked runs --check-config on flags and ETCD_* variables, or on a file if the text has a "key: value".
func checked(t *testing.T, text string) *Config {
	t.Helper()
	args, env := []string{"--check-config", "--name=a", "--data-dir=a"}, map[string]string{}
	if strings.Contains(text, ": ") {
		args = append(args, "--config-file=f")
	} else {
		for word := range strings.FieldsSeq(text) {
			if name, value, _ := strings.Cut(word, "="); strings.HasPrefix(name, "ETCD_") {
				env[name] = value
			} else {
				args = append(args, word)
			}
		}
	}
	_, err := ParseFrom(args, Sources{Env: envOf(env), ReadFile: func(string) ([]byte, error) { return []byte("name: a\ndata-dir: a\n" + text), nil }})
	check, ok := errors.AsType[*CheckRequest](err)
	if !ok || check.Err != nil {
		t.Fatalf("%q: %v: %v", text, err, errors.Unwrap(err))
	}
	if check.Config.ConfigFile != "" {
		check.Config.Warnings = check.Config.Warnings[1:] // "loaded server configuration"
	}
	return check.Config
}

func TestOldSettingsKeepTheirMeaning(t *testing.T) {
	const kubernetes = "--feature-gates=InitialCorruptCheck=true --watch-progress-notify-interval=5s"
	for _, c := range []struct{ old, current, note string }{
		{"--experimental-initial-corrupt-check=true --experimental-watch-progress-notify-interval=5s", kubernetes, "as --watch-progress"},
		{"experimental-initial-corrupt-check: true\nexperimental-watch-progress-notify-interval: 5000000000", kubernetes, "as feature-gates: "},
		{`ETCD_EXPERIMENTAL_MAX_LEARNERS="3" ETCD_DEBUG=false`, "--max-learners=3", "applied as ETCD_MAX_LEARNERS=3"},
		{"experimental-snapshot-catch-up-entries: 7", "--snapshot-catchup-entries=7", "applied"},
		{"-debug --log-output a.log --logger capnslog", "--log-level=debug --log-outputs=a.log", "--logger:ignored"},
		{"log-output: [stdout]\nlogger: capnslog\ndiscovery-fallback: proxy\nproxy: 'off'", "--log-outputs=stdout", "proxy:ignored: remove it"},
		{"--v2-deprecation=not-yet --proxy off ETCD_DISCOVERY_FALLBACK=proxy", "", "ETCD_DISCOVERY_FALLBACK:ignored"},
		{"--enable-v2", "", "the v2 API is not served, so run quoin-proxy"},
		{"enable-v2: false\nnext-cluster-version-compatible: true", "", "enable-v2:ignored: remove it"},
		{"--experimental-enable-lease-checkpoint=false --feature-gates=CompactHashCheck=false --experimental-stop-grpc-service-on-defrag",
			"--feature-gates=CompactHashCheck=false,LeaseCheckpoint=false", "applied"},

		// Precedence.
		{"ETCD_MAX_LEARNERS=2 --experimental-max-learners=3", "--max-learners=2", "takes precedence"},
		{"max-learners: 2\nexperimental-max-learners: 3", "--max-learners=2", "takes precedence"},
		{"--experimental-initial-corrupt-check --feature-gates=InitialCorruptCheck=false", "--feature-gates=InitialCorruptCheck=false", "precedence"},
		{"--experimental-max-learners=2 --experimental-max-learners=3 ETCD_EXPERIMENTAL_MAX_LEARNERS=4", "--max-learners=3", "applied"},

		// Invalid values, alone and in combination.
		{"--experimental-corrupt-check-time -1s", "", "must not be negative"},
		{"ETCD_EXPERIMENTAL_MAX_LEARNERS=many", "", "expected an integer"},
		{"--compact-hash-check-time=0 ETCD_EXPERIMENTAL_COMPACT_HASH_CHECK_ENABLED=true", "--compact-hash-check-time=0", "must be >0"},

		// Settings that could stop or expose a member which ignored them so far.
		{"ETCD_EXPERIMENTAL_PEER_SKIP_CLIENT_SAN_VERIFICATION=true", "--peer-skip-client-san-verification", "applied"},
		{"experimental-peer-skip-client-san-verification: true", "", "to apply it"},
		{"ETCD_LOG_OUTPUT=a.log ETCD_EXPERIMENTAL_MEMORY_MLOCK=true ETCD_CA_FILE=ca.crt", "", "use ETCD_TRUSTED_CA_FILE=ca.crt"},
	} {
		got := checked(t, c.old)
		if !reflect.DeepEqual(settingsOf(got), settingsOf(checked(t, c.current))) {
			t.Errorf("%q differs from %q: %v", c.old, c.current, got.Changed())
		}
		if len(got.Warnings) != 1 || !strings.Contains(fmt.Sprint(got.Warnings), c.note) {
			t.Errorf("%q: got %v, want one warning with %q", c.old, got.Warnings, c.note)
		}
	}
}

func TestNoOldVariableOrKeyStopsAMember(t *testing.T) {
	for _, name := range oldNames() {
		for _, value := range []string{"true", "0", "-1", "-1s", "default,stderr", `"x`} {
			for spelling, text := range map[string]string{EnvName(name): "=" + value, name: ": '" + value + "'"} {
				if got := fmt.Sprint(checked(t, spelling+text).Warnings); !strings.Contains(got, spelling+":") {
					t.Errorf("%s%s is not reported: %s", spelling, text, got)
				}
			}
		}
		if got := UnknownVariables([]string{EnvName(name) + "=1"}); len(got) > 0 {
			t.Errorf("reported twice: %v", got)
		}
	}
}

func TestV2ProxyAndDiscoveryFlagsNeedData(t *testing.T) {
	for arg, want := range map[string]string{"--proxy=on": "quoin-proxy", "--discovery=https://discovery.example/secret": "--initial-cluster"} {
		c := parse(t, arg, "--listen-client-urls=http://127.0.0.1:2379")
		if err := c.CheckBootstrap(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(fmt.Sprint(err, c.Warnings), "secret") {
			t.Errorf("%s: got %v and %v", arg, err, c.Warnings)
		}
	}
}

func TestLastV2StageDecidesAboutV2Keys(t *testing.T) {
	for stage, want := range map[string]bool{"not-yet": false, "write-only": false, "write-only-drop-data": true} {
		if got := parse(t, "--v2-deprecation=gone", "--v2-deprecation="+stage).Storage.DropV2; got != want {
			t.Errorf("%s: DropV2 is %v", stage, got)
		}
	}
}
