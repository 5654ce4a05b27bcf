//go:build linux

package main

import (
	"strings"
	"testing"
	"time"

	"quoin.dev/quoin/robustness/history"
)

func TestChoose(t *testing.T) {
	count := func(todo jobs, err error) (n int) {
		if err != nil {
			t.Fatal(err)
		}
		for j := range todo {
			if j.Seed == 0 {
				t.Errorf("%s has no seed", j.Scenario.Name)
			}
			if n++; n == 200 {
				break
			}
		}
		return n
	}
	if n := count(choose([]string{"kill-*"}, "", 0, 0)); n < 4 {
		t.Errorf("%d runs of kill-*", n)
	}
	if n := count(choose(nil, profileCI, 0, 0)); n < 10 || n > 20 {
		t.Errorf("%d runs of continuous integration", n)
	}
	if n := count(choose(nil, profileNightly, 0, time.Hour)); n != 200 {
		t.Errorf("%d runs of a night, which goes on", n)
	}
	if n := count(choose(nil, profileNightly, 0, -time.Second)); n != 0 {
		t.Errorf("%d runs after the night", n)
	}
	for j := range mustChoose(t, 7) {
		if j.Seed != 7 {
			t.Errorf("seed %d", j.Seed)
		}
	}
}

func mustChoose(t *testing.T, seed uint64) jobs {
	t.Helper()
	todo, err := choose([]string{"kill-one"}, "", seed, 0)
	if err != nil {
		t.Fatal(err)
	}
	return todo
}

// A smaller plan that fails a different check does not count as a reproduction.
func TestInCommon(t *testing.T) {
	found := func(checks ...string) *history.Record {
		r := &history.Record{Verdicts: []history.Verdict{{Check: "watch-order"}}}
		for _, c := range checks {
			r.Verdicts = append(r.Verdicts, history.Verdict{Check: c, Findings: []history.Finding{{Text: "it"}}})
		}
		return r
	}
	for _, test := range []struct {
		again *history.Record
		want  string
	}{
		{found(), ""}, {found("available", "watch-order"), ""}, {found("logs", "durable"), "durable logs"}, {found("logs", "available"), "logs"},
	} {
		if got := strings.Join(commonFailures(found("durable", "logs"), test.again), " "); got != test.want {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}
