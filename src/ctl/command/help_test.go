package command_test

import (
	"strings"
	"testing"

	"quoin.dev/api/rpctypes"
)

// checkHelp verifies that a command's help contains each wanted phrase and not the wrong one. It ignores line breaks.
func checkHelp(t *testing.T, command, wrong string, want ...string) {
	t.Helper()
	help := strings.Join(strings.Fields(runWith(nil, "", append(strings.Fields(command), "--help")...).stdout), " ")
	if strings.Contains(help, wrong) {
		t.Errorf("%s --help contains %q", command, wrong)
	}
	for _, phrase := range want {
		if !strings.Contains(help, phrase) {
			t.Errorf("%s --help lacks %q", command, phrase)
		}
	}
}

// With one of three members down, the cluster rejects any addition, even that of a learner.
func TestHelpOnReplacingAMember(t *testing.T) {
	checkHelp(t, "member remove", "To replace a member, add the new one as a learner first",
		"use `quoinctl member replace`", "It rejoins automatically")
}

func TestHelpOnEmptyConditions(t *testing.T) {
	checkHelp(t, "txn", "No condition counts", "An empty list of conditions is true")
}

// An addition is also rejected when two of three members have long been connected, so the hint must not just say to wait.
func TestUnhealthyClusterHint(t *testing.T) {
	s := startServer(t)
	s.refusal = rpctypes.ErrGRPCUnhealthy
	for _, line := range []string{"member add m4 --learner --peer-urls=http://a:1", "member remove 1f"} {
		r := s.run("", strings.Fields(line)...)
		if r.code != 1 || !strings.HasPrefix(r.stderr, "Error: etcdserver: unhealthy cluster") ||
			!strings.Contains(r.stderr, "quorum after this change") || !strings.Contains(r.stderr, "remove any member that is down") {
			t.Errorf("%s: %+v", line, r)
		}
	}
}
