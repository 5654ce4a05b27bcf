package apptest

import (
	"strings"
	"syscall"
	"testing"

	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/report"
)

func TestVerdict(t *testing.T) {
	for _, test := range []struct {
		exitCode      syscall.WaitStatus
		fault         history.Fault
		verdict, text string
	}{
		{0, history.Fault{Kind: lostLease, Proof: "yes", Reached: "yes"}, report.Passed, "after lost-lease"},
		{0, history.Fault{Kind: lostLease, Proof: "yes"}, report.Inconclusive, "no fault"},
		{0, history.Fault{Kind: lostLease, Reached: "yes"}, report.Inconclusive, "no fault"},
		{0, history.Fault{Kind: compactedWatch, Proof: "yes", Reached: "yes"}, report.Inconclusive, "no fault"},
		{0, history.Fault{Kind: compactedWatch, Proof: "yes", Reached: "yes", Healed: 1}, report.Passed, "after compacted-watch"},
		{0, history.Fault{Kind: silent, Proof: "yes", Reached: "yes"}, report.Passed, "after silent-connection"},
		{0, history.Fault{Kind: silent, Proof: "yes", Reached: "yes", Injected: 1}, report.Inconclusive, "no fault"},
		{3, history.Fault{Kind: lostLease, Reached: "yes"}, report.Failed, "--faults none"},
		{3, history.Fault{Kind: lostLease, Proof: "yes"}, report.Failed, "code 3 before any fault"},
	} {
		r := &history.Record{Duration: minSilence, Faults: []history.Fault{test.fault}, Command: new(history.Command)}
		testOutcome{exit: exit{status: test.exitCode << 8}, contact: contact{requests: 1}, selected: Kinds()}.decide(r)
		if s := report.Summarize("", r); s.Verdict != test.verdict || !strings.Contains(s.Sentence, test.text) {
			t.Errorf("%+v: %s: %s", test, s.Verdict, s.Sentence)
		}
	}
}

func TestAFaultIsBlamedOnlyWithEvidence(t *testing.T) {
	for f, blamed := range map[*history.ClientFinding]bool{
		{Name: "double-write", Fault: "lost-response"}:                    true,
		{Name: "double-write", Fault: "lost-response", Doubt: "harmless"}: false,
		{Name: "watch-gap", Fault: "lost-response"}:                       false,
	} {
		got := testOutcome{exit: exit{status: 1 << 8}, findings: []history.ClientFinding{*f}}.verdict([]string{f.Fault}, nil).sentence
		if strings.Contains(got, "points to lost-response") != blamed {
			t.Errorf("%+v: %s", f, got)
		}
	}
}
