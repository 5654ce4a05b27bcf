package check_test

import (
	"strings"
	"testing"
	"time"

	"quoin.dev/quoin/robustness/check"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/report"
)

// withPowerCut adds a power cut to a record in which m1 has served.
func withPowerCut(r *history.Record, cut history.PowerCut) *history.Record {
	f := fault("power-cut", 2*time.Second, 3*time.Second, cut.Member)
	f.PowerCuts = []history.PowerCut{cut, cut}
	r.Faults = append(r.Faults, f)
	r.States = append(r.States, history.State{At: time.Second, Member: "m1", Alive: true, Answered: true})
	return r
}

func TestLostDataIsTheHeadline(t *testing.T) {
	for oneJournal, want := range map[bool][]string{
		false: {"never synced the directory that contains it", "with --one-journal, the disk keeps what ext4 would keep"},
		true:  {"synced nothing after creating it", "--one-journal=false selects the stricter POSIX disk"},
	} {
		s := newRecordBuilder(3)
		addBasicOps(s)
		r := withPowerCut(s.end(), history.PowerCut{Member: "m1", Lost: "member", OneJournal: oneJournal})
		r.Operations = r.Operations[1:] // the later responses now look wrong, long before the fault
		check.Run(t.Context(), r, check.Options{})
		summary := report.Summarize("", r)
		if len(summary.Findings) < 2 || summary.Findings[1].Check == "data-directory" {
			t.Errorf("expected one finding of the loss, and then its consequences: %+v", summary.Findings)
		}
		for _, part := range append(want, `data-directory: m1 lost its data in power-cut at 2.000 s: "member" vanished`) {
			if !strings.Contains(summary.Sentence, part) {
				t.Errorf("the headline lacks %q: %s", part, summary.Sentence)
			}
		}
	}
}

func TestOnlyAMemberThatOwesDataCanLoseIt(t *testing.T) {
	lost := history.PowerCut{Member: "m1", Lost: "member"}
	for name, c := range map[string]struct {
		cut    history.PowerCut
		others []history.Fault
		passes bool
	}{
		"it kept its data":         {cut: history.PowerCut{Member: "m1"}, passes: true},
		"it has never served":      {cut: history.PowerCut{Member: "m3", Lost: "member"}, passes: true},
		"it was wiped before":      {cut: lost, others: []history.Fault{fault("wipe", 1500*ms, 1600*ms, "m1")}, passes: true},
		"it is wiped later":        {cut: lost, others: []history.Fault{fault("wipe", 4000*ms, 5000*ms, "m1")}},
		"another member was wiped": {cut: lost, others: []history.Fault{fault("wipe", 1500*ms, 1600*ms, "m2")}},
	} {
		v := runCheck(t, "data-directory", withPowerCut(&history.Record{Faults: c.others}, c.cut), check.Options{})
		if v.Passed() != c.passes {
			t.Errorf("%s: passed is %v, with the findings %q", name, v.Passed(), texts(v))
		}
	}
}
