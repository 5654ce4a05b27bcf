package command_test

import (
	"strings"
	"testing"

	"quoin.dev/ctl/command"
	"quoin.dev/pkg/testkit"
)

func TestOnlyEtcdctlCommitsWithoutADefaultTimeout(t *testing.T) {
	s := startServer(t)
	for _, c := range []struct {
		program, flags string
		limited        bool
	}{
		{program: "quoinctl", limited: true},
		{program: "etcdctl"},
		{program: "etcdctl", flags: "--command-timeout=5s", limited: true},
	} {
		args := strings.Fields("txn --endpoints " + s.address + " " + c.flags)
		r := runProcess(command.Process{Name: c.program, Args: args, Stdin: strings.NewReader("\nput k v\n\n\n")})
		if limited := s.txnHadDeadline.Load(); r.code != 0 || limited != c.limited {
			t.Errorf("%+v: the request had a deadline: %t; %+v", c, limited, r)
		}
	}
}

func TestEtcdctlTxnFailsWithoutAReachableMember(t *testing.T) {
	args := []string{"txn", "--endpoints", testkit.UnusedAddr(t), "--dial-timeout=200ms"}
	r := runProcess(command.Process{Name: "etcdctl", Args: args, Stdin: strings.NewReader("\nput k v\n\n\n")})
	if r.code == 0 || !strings.Contains(r.stderr, "connection refused") {
		t.Errorf("%+v", r)
	}
}
