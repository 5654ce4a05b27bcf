package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"
)

// settingsOf returns what a member would run with, but for where it comes from.
func settingsOf(c *Config) Config {
	plain := *c
	plain.Warnings, plain.derived, plain.explicit, plain.obeyed, plain.ConfigFile = nil, 0, nil, nil, ""
	plain.emptyClientURLs = false
	return plain
}

// Each value means the same as the plain one beside it, whether it comes by flag, variable or file.
func TestValuesAsPeopleWriteThem(t *testing.T) {
	for _, tt := range []struct{ name, written, plain string }{
		{"data-dir", `"/data"`, "/data"},
		{"data-dir", `'/data'`, "/data"},
		{"data-dir", "/data\r", "/data"},
		{"data-dir", " /data ", "/data"},
		{"data-dir", "\u201c/data\u201d", "/data"},
		{"name", `"a"`, "a"},
		{"initial-cluster", `default="http://localhost:2380"`, "default=http://localhost:2380"},
		{"initial-cluster", "default=http://localhost:2380, b=http://b:1,\n", "default=http://localhost:2380,b=http://b:1"},
		{"listen-peer-urls", `"http://127.0.0.1:1", "http://127.0.0.1:2",`, "http://127.0.0.1:1,http://127.0.0.1:2"},
		{"listen-metrics-urls", `["http://127.0.0.1:1"]`, "http://127.0.0.1:1"},
		{"cors", "http://a:1 , http://b:2,", "http://a:1,http://b:2"},
		{"host-whitelist", "a, b,", "a,b"},
		{"host-whitelist", "http://a/,https://b:1", "a,b:1"},
		{"distributed-tracing-address", "http://a:4317/", "a:4317"},
		{"cors", "https://a/,http://[::1]", "https://a:443,http://[::1]:80"},
		{"peer-cert-allowed-hostname", "a, b,", "a,b"},
		{"log-outputs", "[stderr]", "stderr"},
		{"log-outputs", "STDERR", "stderr"},
		{"log-level", "WARN", "warn"},
		{"log-format", "JSON", "json"},
		{"logger", "ZAP", "zap"},
		{"metrics", "Extensive", "extensive"},
		{"initial-cluster-state", "NEW", "new"},
		{"auto-compaction-mode", "Periodic", "periodic"},
		{"backend-bbolt-freelist-type", "MAP", "map"},
		{"tls-min-version", "tls1.3", "TLS1.3"},
		{"audit-log-level", "ALL", "all"},
		{"auth-token", "Simple", "simple"},
		{"auth-token", "JWT, sign_method=rs256, pub-key=/Key,", "jwt,sign-method=RS256,pub-key=/Key"},
		{"feature-gates", "leasecheckpoint = TRUE,", "LeaseCheckpoint=true"},
		{"feature-gates", "LeaseCheckpoint=on", "LeaseCheckpoint=true"},
		{"pre-vote", "FALSE", "false"},
		{"pre-vote", `"false"`, "false"},
		{"pre-vote", "No", "false"},
		{"pre-vote", "false,", "false"},
		{"heartbeat-interval", "50,", "50"},
		{"auto-promote-learners", "yes", "true"},
		{"heartbeat-interval", " 50 ", "50"},
		{"snapshot-count", "0", "10000"},
		{"quota-backend-bytes", "8.589934592e+09", "8589934592"},
		{"heartbeat-interval", "50.0", "50"},
		{"auto-compaction-retention", "1e+02", "100"},
		{"snapshot-catchup-entries", "0", "5000"},
		{"log-rotation-config-json", `"{\"maxsize\": 1}"`, `{"maxsize": 1}`},
	} {
		t.Run(tt.name+" "+tt.written, func(t *testing.T) {
			want := parse(t, "--"+tt.name+"="+tt.plain)
			byFlag := parse(t, "--"+tt.name+"="+tt.written)
			byVariable, err := ParseFrom(nil, Sources{Env: envOf(map[string]string{EnvName(tt.name): tt.written})})
			if err != nil {
				t.Fatal(err)
			}
			byFile, err := fromFile(fmt.Sprintf("%s: %s", tt.name, inYAML(tt.written)))
			if err != nil {
				t.Fatal(err)
			}
			for by, got := range map[string]*Config{"flag": byFlag, "variable": byVariable, "file": byFile} {
				if !reflect.DeepEqual(settingsOf(got), settingsOf(want)) {
					t.Errorf("by %s:\n%+v\nwant\n%+v", by, settingsOf(got), settingsOf(want))
				}
			}
		})
	}
}

// inYAML quotes a text so that a YAML reader returns it as it is.
func inYAML(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace(text) + `"`
}

// Whoever wrote a directory with quotes or a variable that nobody replaced sees it in the log.
func TestWarningsAboutPaths(t *testing.T) {
	for value, want := range map[string]string{
		`"/data"`:     "ignoring quotes or spaces around a value",
		"/data,":      "path is used literally",
		"/data # a":   "inline comment is treated as part of the value",
		"$HOME/data":  "unexpanded variable",
		"{{ dir }}/a": "unexpanded variable",
		"%DATA%/a":    "unexpanded variable",
		"100%/a%20b":  "",
		"~/data":      "path is used literally",
		"/data\r\n":   "",
		"/data":       "",
	} {
		c := parse(t, "--name=a", "--data-dir="+value)
		if text := fmt.Sprint(c.Warnings); want != "" && !strings.Contains(text, want) || want == "" && len(c.Warnings) > 0 {
			t.Errorf("%q: warned %s, want %q", value, text, want)
		}
	}
}

// A password may begin and end with anything.
func TestSecretsStayAsTheyAre(t *testing.T) {
	c := parse(t, "--discovery-token=t", "--discovery-endpoints=h:1", "--discovery-user=u", `--discovery-password="p"`)
	if c.Discovery.Password != `"p"` || !strings.Contains(fmt.Sprint(c.Warnings), "are treated as part of it") || strings.Contains(fmt.Sprint(c.Warnings), `"p"`) {
		t.Errorf("got %q, warned %v", c.Discovery.Password, c.Warnings)
	}
}

// What can not be understood is answered with the right form.
func TestRightForms(t *testing.T) {
	for arg, want := range map[string]string{
		`--data-dir="/my`: "unmatched quotation mark",
		"--initial-cluster=a=http://h:1,,b=http://h:2": "list item 2 is empty",
		"--quota-backend-bytes=8GiB":                   "expected bytes without a unit: 8589934592",
		"--max-request-bytes=2m":                       "expected bytes without a unit: 2097152",
		"--heartbeat-interval=200ms":                   "expected milliseconds without a unit: 200",
		"--auth-token-ttl=5m":                          "expected seconds without a unit: 300",
		"--grpc-keepalive-interval=10":                 "expected a unit, as in 10s or 10ms",
		"--corrupt-check-time=often":                   `expected a number with a unit, as in "5s"`,
		"--pre-vote=maybe":                             "expected true or false",
		"--data-dir=--name":                            "missing value: the next argument is a flag; use --data-dir=VALUE",
		"--listen-client-urls=localhost:1":             `expected "http://HOST:PORT"`,
		"--listen-client-urls=http://localhost:1/":     `expected "http://HOST:PORT"`,
		"--listen-peer-urls=http://[fe80::1]:1":        "requires an interface name: http://[fe80::1%eth0]:1",
		"--listen-peer-urls=http://127.0.0.1:":         "expected a port",
		"--listen-peer-urls=http://127.0.0.1:99999":    "expected a port",
		"--initial-advertise-peer-urls=http://a:":      "expected a port",
		"--feature-gates=InitialCorrupt=true":          "expected one of ApplyBeforeSync, CompactHashCheck, FastLeaseKeepAlive, HideLeaderChanges,",
		"--distributed-tracing-address=https://a:4317": "--distributed-tracing-address must be host:port",
		"--initial-cluster=a":                          `expected "NAME=http://HOST:PORT,NAME=http://HOST:PORT"`,
		"--snapshot-count=10.000":                      "expected an integer",
		"--initial-cluster-state=fresh":                "expected new or existing",
		"--listen-peer-urls=http://::1:2380":           "an IPv6 address needs brackets: http://[::1]:2380",
		"--name=":                                      "--name must not be empty",
		"--name=a,b":                                   `--name must not contain "," or "="`,
		"\u2013-name=a":                                "use --name=a",
		"--auto-compaction-retention=1day":             `--auto-compaction-retention: error parsing CompactionRetention`,
	} {
		if _, err := parseStrictly([]string{arg}, Sources{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", arg, err, want)
		}
	}
	if _, err := ParseFrom([]string{"--pre-vote", "no"}, Sources{}); err == nil || !strings.Contains(err.Error(), "--pre-vote=false") {
		t.Errorf("got %v", err)
	}
}

func TestListsWithoutCommas(t *testing.T) {
	for _, arg := range []string{"--log-outputs=stdout stderr", "--host-whitelist=a;b"} {
		if c := parse(t, arg); !strings.Contains(fmt.Sprint(c.Warnings), "separate items with commas") {
			t.Errorf("%s: warned %v", arg, c.Warnings)
		}
	}
}

// Templates leave an empty value for what is not set.
func TestEmptyValues(t *testing.T) {
	want := settingsOf(parse(t))
	for _, name := range []string{
		"pre-vote", "heartbeat-interval", "quota-backend-bytes", "snapshot-count", "corrupt-check-time", "initial-cluster-state", "v2-deprecation",
		"metrics", "auto-compaction-mode", "auto-compaction-retention", "initial-cluster", "listen-client-urls", "cipher-suites",
	} {
		byFile, err := fromFile(name + `: ""`)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		for by, got := range map[string]*Config{"flag": parse(t, "--"+name+"="), "file": byFile} {
			if !reflect.DeepEqual(settingsOf(got), want) {
				t.Errorf("%s by %s: got %+v", name, by, settingsOf(got))
			}
		}
	}
}

func TestNumbersWithZeros(t *testing.T) {
	if c := parse(t, "--heartbeat-interval=0100"); c.Raft.HeartbeatInterval != 64*time.Millisecond || !strings.Contains(fmt.Sprint(c.Warnings), "octal") {
		t.Errorf("got %v, warned %v", c.Raft.HeartbeatInterval, c.Warnings)
	}
}

func TestIPv6(t *testing.T) {
	for _, url := range []string{
		"http://[::1]:2380", "http://[::]:2380", "http://[fe80::1%eth0]:2380", "http://[fe80::1%25eth0]:2380", "http://[::ffff:10.0.0.1]:2380",
		"http://LocalHost:2380",
	} {
		c := parse(t, "--listen-peer-urls="+url, "--initial-advertise-peer-urls="+url, "--initial-cluster=default="+url)
		if c.ListenPeerURLs[0].Port() != "2380" {
			t.Errorf("%s: listens on %v", url, Strings(c.ListenPeerURLs))
		}
	}
	c := parse(t, "--initial-advertise-peer-urls=http://[::1]:2380", "--initial-cluster=default=http://[0:0:0:0:0:0:0:1]:2380,b=http://b:1")
	if got := Strings(c.Cluster.InitialAdvertisePeerURLs); !slices.Equal(got, []string{"http://[0:0:0:0:0:0:0:1]:2380"}) {
		t.Errorf("advertises %q", got)
	}
	c, err := ParseFrom([]string{"--listen-peer-urls=http://[::]:2380"}, Sources{DefaultHost: func() string { return "2001:db8::7" }})
	if err != nil || c.Cluster.InitialCluster != "default=http://[2001:db8::7]:2380" {
		t.Errorf("got %v, %v", c, err)
	}
}

// sampleValues are the keys and values of the sample file that comes with etcd.
const sampleValues = `name: 'default'
data-dir:
wal-dir:
snapshot-count: 10000
heartbeat-interval: 100
election-timeout: 1000
quota-backend-bytes: 0
listen-peer-urls: http://localhost:2380
listen-client-urls: http://localhost:2379
max-snapshots: 5
max-wals: 5
cors:
initial-advertise-peer-urls: http://localhost:2380
advertise-client-urls: http://localhost:2379
discovery:
discovery-fallback: 'proxy'
discovery-proxy:
discovery-srv:
initial-cluster:
initial-cluster-token: 'etcd-cluster'
initial-cluster-state: 'new'
strict-reconfig-check: false
enable-pprof: true
proxy: 'off'
proxy-read-timeout: 0
client-transport-security:
  cert-file:
  client-cert-auth: false
peer-transport-security:
  trusted-ca-file:
  auto-tls: false
self-signed-cert-validity: 1
log-level: debug
logger: zap
log-outputs: [stderr]
force-new-cluster: false
auto-compaction-mode: periodic
auto-compaction-retention: "1"
cipher-suites: [
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
]
tls-min-version: 'TLS1.2'
tls-max-version: 'TLS1.3'
`

// A file gives the same settings however an editor saves it.
func TestEncodingsOfTheFile(t *testing.T) {
	want, err := fromFile(sampleValues)
	if err != nil {
		t.Fatal(err)
	}
	if want.Compaction.Period != time.Hour || want.Cluster.StrictReconfigCheck || len(want.Security.CipherSuites) != 2 || want.Logging.Level != "debug" {
		t.Errorf("got %+v", want)
	}
	var utf16LE strings.Builder
	for _, unit := range utf16.Encode([]rune("\ufeff" + sampleValues)) {
		utf16LE.Write([]byte{byte(unit), byte(unit >> 8)})
	}
	for name, text := range map[string]string{
		"with a mark": "\ufeff" + sampleValues, "CRLF": strings.ReplaceAll(sampleValues, "\n", "\r\n"), "UTF-16": utf16LE.String(),
	} {
		if got, err := fromFile(text); err != nil || !reflect.DeepEqual(settingsOf(got), settingsOf(want)) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
}

// Words that YAML reads as something else stay what they are.
func TestWordsOfTheFile(t *testing.T) {
	for text, want := range map[string]string{
		"name: no": "no", "name: 0123": "0123", "name: 1e3": "1e3", "name: 2026-01-01": "2026-01-01", "NAME: x": "x",
		`{"name": "a\/b \ud83d\ude00"}`: "a/b \U0001f600", "{\n\t\"name\": \"tab\"\n}": "tab", "": "default", "# only a comment": "default",
	} {
		if c, err := fromFile(text); err != nil || c.Name != want {
			t.Errorf("%q: got %+v, %v", text, c, err)
		}
	}
	for _, word := range []string{"no", "off", "FALSE", "n", "'no'"} {
		if c, err := fromFile("pre-vote: " + word); err != nil || c.Raft.PreVote {
			t.Errorf("pre-vote: %s: %v", word, err)
		}
	}
}

// Lists of names with values look like maps to people.
func TestMapsForPairs(t *testing.T) {
	for text, want := range map[string]string{
		"initial-cluster: {default: 'http://a:1', b: 'http://b:1'}": "default=http://a:1,b=http://b:1",
		"initial-cluster:\n  default: [http://a:1, http://a:2]":     "default=http://a:1,default=http://a:2",
		"initial-cluster:\n- default: http://a:1\n- b: http://b:1":  "default=http://a:1,b=http://b:1",
	} {
		if c, err := fromFile(text); err != nil || c.Cluster.InitialCluster != want {
			t.Errorf("%q: got %+v, %v", text, c, err)
		}
	}
	c, err := fromFile("feature-gates:\n  LeaseCheckpoint: true\n  LeaseCheckpointPersist: yes")
	if err != nil || c.Features.String() != "LeaseCheckpoint=true,LeaseCheckpointPersist=true" {
		t.Errorf("got %+v, %v", c, err)
	}
}

// A file that is a manifest, or has the settings in a section of their own, changes nothing.
func TestFilesThatSetNothing(t *testing.T) {
	for _, text := range []string{"", "{}", "name:", "kind: ConfigMap\ndata:\n  etcd.yml: |\n    name: a\n"} {
		if c, err := fromFile(text); err != nil || !strings.Contains(fmt.Sprint(c.Warnings), "contains no settings") {
			t.Errorf("%q: got %+v, %v", text, c, err)
		}
	}
	c, err := fromFile("watch-progress-notify-interval: 6e+11")
	if err != nil || c.WatchProgressNotifyInterval != 10*time.Minute || strings.Contains(fmt.Sprint(c.Warnings), "contains no settings") {
		t.Errorf("got %+v, %v", c, err)
	}
}

func TestFilesThatAreNone(t *testing.T) {
	for text, want := range map[string]string{
		"\x1f\x8b\x08\x00":                 "expected a YAML or JSON file, but line 1 has a NUL byte",
		"<!DOCTYPE html>\n<html>":          `expected "name: value"`,
		"name: \xe9t\xe9":                  "line 1 is not UTF-8",
		"ETCD_NAME=a\nETCD_DATA_DIR=/x":    "set ETCD_* variables in the environment",
		"client-transport-security: x.pem": "is a section",
		"name: a\nlog-outputs: {a: b}":     "line 2: invalid value for \"log-outputs\": unexpected nested keys; expected a single value",
		"name: a\ncors:\n- a: b":           "expected a list of strings in line 3",
		"enable-log-rotation: true\nlog-outputs: /l\nlog-rotation-config-json: '{maxsize: 1}'": `expected JSON in quotes: '{"maxsize": 100}'`,
		`log-rotation-config-json: {"maxsize": 1}`:                                             `expected JSON in quotes: '{"maxsize": 100}'`,
		"name: [a, b]": "expected a single value, not a list",
		"cert-file: a\nclient-transport-security:\n  cert-file: b": `line 3: "client-transport-security.cert-file" is set twice`,
	} {
		err := checkFile(text)
		if err == nil || !strings.Contains(err.Error(), want) || !strings.HasPrefix(err.Error(), "c.yaml: ") {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestMisspeltKeys(t *testing.T) {
	for key, want := range map[string]string{
		"data_dir": "data-dir", "ETCD_DATA_DIR": "data-dir", "hartbeat-interval": "heartbeat-interval", "listen-client-url": "listen-client-urls", "other": "",
		"etcd.name": "name", "experimental_corrupt_check_time": "corrupt-check-time", "experimental_initial_corrupt_check": "feature-gates: InitialCorruptCheck=true",
	} {
		c, err := fromFile(key + ": 1")
		if err != nil {
			t.Fatal(err)
		}
		i := slices.IndexFunc(c.Warnings, func(w Warning) bool { return w.Fields["setting"] == key })
		if i < 0 || c.Warnings[i].Fields["similar"] != want {
			t.Errorf("%s: warned %v, want %q", key, c.Warnings, want)
		}
	}
}

func TestMisspeltFlagsAndVariables(t *testing.T) {
	for name, want := range map[string]string{
		"data_dir": "data-dir", "Name": "name", "datadir": "data-dir", "experimental_max_learners": "max-learners", "nonsense": "",
		"experimental-compact-hash-check": "feature-gates=CompactHashCheck=true",
	} {
		_, err := ParseFrom([]string{"--" + name + "=1"}, Sources{})
		if err == nil || strings.Contains(err.Error(), "did you mean") != (want != "") || !strings.Contains(err.Error(), want) {
			t.Errorf("--%s: got %v, want %q", name, err, want)
		}
	}
	got := fmt.Sprint(UnknownVariables([]string{"etcd_name=a", "ETCD_DATADIR=b", "ETCD_EXPERIMENTAL_LEASE_CHECKPOINT=true", "ETCD_PORT=1"}))
	for _, want := range []string{"etcd_name similar:ETCD_NAME]", "similar:ETCD_DATA_DIR]", "similar:ETCD_FEATURE_GATES=LeaseCheckpoint=true]", "ETCD_PORT]"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// A certificate that nobody asks for, since its key is misspelt or in a section of another name, would let everybody in.
func TestMisspeltSecurity(t *testing.T) {
	for _, text := range []string{
		"client-transport-security:\n  certfile: a", "client_transport_security:\n  cert_file: a", "transport-security:\n  client-cert-auth: true", "ClientTLSInfo:\n  CertFile: a",
	} {
		if err := checkFile(text); err == nil || !strings.Contains(err.Error(), "line 2: ") || !strings.Contains(err.Error(), "trusted-ca-file") {
			t.Errorf("%q: got %v", text, err)
		}
	}
	c, err := fromFile("client-transport-security:\n  allowed-cn: [a, b]\n  skip-client-san-verification: true")
	if err != nil || !slices.Equal(c.Security.ClientTLS.AllowedCNs, []string{"a", "b"}) {
		t.Errorf("got %+v, %v", c, err)
	}
}
