package main

import (
	"io"
	"strings"
	"testing"

	"quoin.dev/quoin/robustness/greedy"
)

func TestOverloadRowsRunOnlyOnRequest(t *testing.T) {
	for args, want := range map[string]int{
		"":                        0,
		"-full":                   0,
		"-rows overload-*":        2*len(greedy.Loads()) + 1,
		"-rows sustained-*":       2,
		"-rows overload-list-x10": 1,
	} {
		o, err := parseOptions(strings.Fields(args), io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		scenes, err := selectRows(o)
		got := 0
		for _, s := range scenes {
			if s.limited {
				got += len(s.rows)
			}
		}
		if err != nil || got != want {
			t.Errorf("%q selects %d rows, %v; want %d", args, got, err, want)
		}
	}
}

func TestOverloadVerdicts(t *testing.T) {
	for want, result := range map[string]greedy.Result{
		verdictOK:       {Greedy: greedy.Counts{Refused: 1, Retried: 1, Dropped: 1}},
		"none finished": {Greedy: greedy.Counts{Retried: 1}},
		"greedy errors": {Greedy: greedy.Counts{Failed: 1}},
		"polite errors": {Polite: greedy.Polite{Errors: 1}},
		"shared errors": {Shared: greedy.Polite{Errors: 1}},
		"lease lost":    {Shared: greedy.Polite{Errors: 1, LostLease: true}},
	} {
		r := newReport(&options{}, []contender{{Name: "quoin"}, {Name: "etcd"}})
		row := row{name: "overload-list", kind: kindOverload}
		r.add(row, "quoin", 0, overloadValues(greedy.Result{}, result))
		r.add(row, "etcd", 0, values{metricKilled: 1, metricPoliteErrors: 1})
		r.finish()
		var table strings.Builder
		r.writeTable(&table)
		lines := strings.Split(strings.TrimSpace(table.String()), "\n")
		if a, b := lines[len(lines)-2], lines[len(lines)-1]; !strings.Contains(a, " "+want+" ") || !strings.Contains(b, " killed ") {
			t.Errorf("want %s and killed in:\n%s", want, table.String())
		}
		if missed := r.missedGoals() > 0; missed == (want == verdictOK) {
			t.Errorf("%s: %d missed goals", want, r.missedGoals())
		}
	}
}
