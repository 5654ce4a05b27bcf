package config

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestAllWrongFlagsAreReportedAtOnce(t *testing.T) {
	cases := []struct{ args, want string }{
		{"--enable-v2=false", "-enable-v2; etcd 3.6 dropped it: remove it"},
		{"--experimental-initial-corrupt-check", "remove it, because InitialCorruptCheck is on by default"},
		{"--experimental-compact-hash-check-enabled=false", "add CompactHashCheck=false to --feature-gates"},
		{"--experimental-watch-progress-notify-interval 5s", "use --watch-progress-notify-interval=5s"},
		{"--experimental-enable-distributed-tracing", "use --enable-distributed-tracing"},
		{"--name a -proxy off", "-proxy; "},
		{"--discovery https://discovery.example/token", "use --initial-cluster, --discovery-srv or --discovery-endpoints"},
		{"--peer-ca-file=ca.crt", "use --peer-trusted-ca-file=ca.crt"},
		{"--v2-deprecation=not-yet", "for flag -v2-deprecation"},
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

func TestRemovedVariablesAndKeysNameTheirReplacement(t *testing.T) {
	c, err := fromFile("enable-v2: true\nexperimental-max-learners: 2\nexperimental-stop-grpc-service-on-defrag: true")
	if err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(c.Warnings, UnknownVariables([]string{"ETCD_CA_FILE=ca.crt", "ETCD_EXPERIMENTAL_ENABLE_LEASE_CHECKPOINT=false"}))
	for _, want := range []string{
		"quoin-proxy", "use max-learners: 2", "remove it, because it has no effect",
		"use ETCD_TRUSTED_CA_FILE=ca.crt", "add LeaseCheckpoint=false to ETCD_FEATURE_GATES",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}
