package trial

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/internal/launch"
)

func options(t *testing.T, members int) Options {
	t.Helper()
	binary, err := build.Quoin(t.Context(), build.Spec{})
	if err != nil {
		t.Fatal(err)
	}
	return Options{Binary: binary, Scrubs: true, Members: members, Victims: 1, Timeout: time.Minute}
}

func TestQuoinPasses(t *testing.T) {
	for _, members := range []int{1, 3} {
		for seed := range uint64(2) {
			t.Run("", func(t *testing.T) {
				t.Parallel()
				r, err := Run(t.Context(), options(t, members), 5+seed, t.TempDir())
				if err != nil || r.Failed {
					t.Errorf("%d members: %+v, %v", members, r, err)
				}
			})
		}
	}
}

// The model is changed here instead of the member. The comparison cannot tell which of them is wrong.
func TestEveryDifferenceIsAWrongAnswer(t *testing.T) {
	tr := &trial{Options: options(t, 1), random: rand.New(rand.NewPCG(1, 1))}
	tr.written = newModel(tr.random)
	err := tr.start(t.Context(), t.TempDir())
	for _, m := range tr.members {
		defer m.Kill()
	}
	if err == nil {
		_, err = tr.populate(t.Context(), tr.members)
	}
	if err == nil {
		err = tr.compare(t.Context(), tr.members[0])
	}
	if err != nil {
		t.Fatal(err)
	}
	intact := *tr.written
	for name, change := range map[string]func(*model){
		"keys":          func(m *model) { m.events = m.events[:len(m.events)-1] },
		"revision":      func(m *model) { m.revision++ },
		"more history":  func(m *model) { m.compacted++ },
		"less history":  func(m *model) { m.compacted-- },
		"leases":        func(m *model) { m.leases-- },
		"users":         func(m *model) { m.users = m.users[1:] },
		"auth revision": func(m *model) { m.authRevision++ },
	} {
		tr.written = new(intact)
		change(tr.written)
		err := tr.compare(t.Context(), tr.members[0])
		if v, ok := errors.AsType[*verdict](err); !ok || v.outcome != WrongAnswer {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLogsCompleteTheVerdict(t *testing.T) {
	for _, test := range []struct {
		log    string
		before *verdict
		want   Outcome
	}{
		{`{"level":"info"}`, nil, Harmless},
		{`{"level":"error","finding":"the database db is damaged"}`, nil, Repaired},
		{"ready\npanic: index out of range\n", nil, Panic},
		{`{"level":"panic"}`, &verdict{outcome: Unexplained}, Panic},
		{"panic: later\n", &verdict{outcome: WrongAnswer}, WrongAnswer},
	} {
		m := &launch.Member{LogFile: filepath.Join(t.TempDir(), "log")}
		if err := os.WriteFile(m.LogFile, []byte(test.log), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := (&trial{members: []*launch.Member{m}}).readLogs(test.before); got.outcome != test.want {
			t.Errorf("%q: %v", test.log, got)
		}
	}
}
