package check_test

import (
	"strings"
	"testing"

	"quoin.dev/quoin/robustness/check"
	"quoin.dev/quoin/robustness/greedy"
)

func TestOverload(t *testing.T) {
	for found, change := range map[string]func(*check.Overload){
		"": func(o *check.Overload) { o.Loads[0].Greedy.Refused = 1 },
		"memory limit of 128 MiB, found that the kernel": func(o *check.Overload) { o.Members[0].Kills = 1 },
		"serve the polite client during greedy-list":     func(o *check.Overload) { o.Loads[0].Polite.Errors = 1 },
		"connection to keep its lease":                   func(o *check.Overload) { o.Loads[0].Shared.LostLease = true },
	} {
		o := &check.Overload{
			Members: []check.Limited{{Member: "m0", LimitBytes: 128 << 20}},
			Loads:   []check.GreedyLoad{{Fault: "greedy-list", Member: "m0"}},
		}
		change(o)
		dir := t.TempDir()
		if err := o.Write(dir); err != nil {
			t.Fatal(err)
		}
		v := runCheck(t, "overload", newRecordBuilder(1).end(), check.Options{Dir: dir})
		if v.Passed() != (found == "") || !strings.Contains(texts(v), found) {
			t.Errorf("found %q, skipped %q; want %q", texts(v), v.Skipped, found)
		}
	}
}

func TestOnlyGreedyKeysMayChangeWithoutARequest(t *testing.T) {
	for key, passes := range map[string]bool{greedy.Prefix + "polite": true, "other": false} {
		s := newRecordBuilder(1)
		s.do(0, put(key, "unrecorded"))
		s.Operations = nil
		s.do(0, put("k", "v"))
		r := s.end()
		if v := runCheck(t, "requested", r, check.Options{}); v.Passed() != passes {
			t.Errorf("%s: found %q", key, texts(v))
		}
		if v := runCheck(t, "linearizable", r, check.Options{}); !v.Passed() {
			t.Errorf("%s: found %q, skipped %q", key, texts(v), v.Skipped)
		}
	}
}
