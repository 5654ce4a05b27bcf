package command_test

import (
	"slices"
	"strings"
	"testing"

	"quoin.dev/ctl/command"
)

// cobra prints the help of the command above and reports success when a subcommand does not exist.
func TestUnknownSubcommands(t *testing.T) {
	t.Setenv("PATH", "") // no quoinutl
	for _, c := range []struct{ line, text string }{
		{"auth enabel", "unknown command \"enabel\" for \"etcdctl auth\"\n\nDid you mean this?\n\tenable\n"},
		{"auth --user=root enabel --frob", "unknown command \"enabel\" for \"etcdctl auth\"\n"},
		{"member rm 1f", "unknown command \"member rm\"; use etcdctl member remove\n"},
		{"lease keepalive --once", "unknown command \"keepalive\" for \"etcdctl lease\"\n"},
		{"snapshot -w json safe", "unknown command \"safe\" for \"etcdctl snapshot\"\n"},
		{"help frob", "unknown command \"frob\" for \"etcdctl\"\n"},
		{"frobnicate", "unknown command \"frobnicate\" for \"etcdctl\"\n"},

		{"snapshot status x.db", "unknown command \"snapshot status\"; use etcdutl snapshot status\n"},
		{"snapshot restore x.db", "unknown command \"snapshot restore\"; use etcdutl snapshot restore\n"},
		{"snapshot restore x.db --name=one --data-dir d", "unknown command \"snapshot restore\"; use etcdutl snapshot restore\n"},
		{"snapshot --skip-hash-check=true restore x.db", "unknown command \"snapshot restore\"; use etcdutl snapshot restore\n"},
		{"help snapshot restore", "unknown command \"snapshot restore\"; use etcdutl snapshot restore\n"},
		{"defrag --data-dir d", "unknown flag: --data-dir: use etcdutl defrag --data-dir\n"},
		{"migrate --data-dir d", "unknown flag: --data-dir: use etcdutl migrate\n"},
		{"mkdir /a", "unknown command \"mkdir\"; use etcdctl put (the v3 API has no directories)\n"},
		{"cluster-health", "unknown command \"cluster-health\"; use etcdctl endpoint health --cluster\n"},
	} {
		r := runProcess(command.Process{Name: "etcdctl", Stdin: strings.NewReader(""), Args: strings.Fields(c.line)})
		if r.code != 1 || r.stdout != "" || !strings.HasPrefix(r.stderr, "Error: "+c.text) {
			t.Errorf("%s: %+v\nwant %s", c.line, r, c.text)
		}
	}
	if r := runWith(nil, "", "snapshot", "status", "x.db"); !strings.Contains(r.stderr, "quoinutl snapshot status") {
		t.Errorf("%+v", r)
	}
}

// A script whose variable is empty has asked for nothing, and should not go on.
func TestMissingSubcommands(t *testing.T) {
	for _, line := range []string{"member", "snapshot --endpoints=x:1", "auth -w json", "--user=u:p"} {
		if r := runWith(nil, "", strings.Fields(line)...); r.code != 1 || r.stdout != "" || !strings.Contains(r.stderr, "requires a subcommand") {
			t.Errorf("%s: %+v", line, r)
		}
	}
	for _, line := range []string{"", "member --help", "help member", "-h"} {
		if r := runWith(nil, "", strings.Fields(line)...); r.code != 0 || r.stderr != "" || !strings.Contains(r.stdout, "Usage:") {
			t.Errorf("%s: %+v", line, r)
		}
	}
}

// A word that no command has a use for was meant by somebody: as a part of a value without quotes, or as an endpoint.
func TestSurplusArgumentsAreRefused(t *testing.T) {
	s := startServer(t)
	surplus := strings.Fields("1 2 3 4 5 6 7 8")
	for _, command := range slices.Concat(
		strings.Fields("del txn compaction diff elect status move-leader make-mirror completion"),
		[]string{
			"lease grant", "lease revoke", "lease timetolive", "lease keep-alive",
			"alarm list", "alarm disarm", "snapshot save",
			"member add", "member remove", "member update", "member promote",
			"downgrade validate", "downgrade enable",
			"auth enable", "auth disable", "auth status", "auth can", "user add", "user delete", "user get", "user list", "user passwd",
			"user grant-role", "user revoke-role", "role add", "role delete", "role get", "role list",
		},
	) {
		if r := s.run("", append(strings.Fields(command), surplus...)...); r.code == 0 || r.stdout != "" || r.stderr == "" {
			t.Errorf("%s: %+v", command, r)
		}
	}
	checkAsked(t, s)
}

// Scripts have these mistakes, because etcdctl runs with them.
func TestMistakesThatEtcdctlAccepts(t *testing.T) {
	s := startServer(t)
	for _, line := range []string{
		"put k hello world", "get a b c", "get a \u2013prefix", "defrag x", "member list x", "lease list x", "version x",
		"role grant-permission r read a b c", "role revoke-permission r a b c",
		"get a --endpoints=127.0.0.1",
	} {
		args := append(strings.Fields(line), "--endpoints", s.address)
		r := runProcess(command.Process{Name: "etcdctl", Stdin: strings.NewReader(""), Args: args})
		if r.code != 0 || !strings.HasPrefix(r.stderr, "Warning: ") {
			t.Errorf("%s: %+v", line, r)
		}
	}
}
