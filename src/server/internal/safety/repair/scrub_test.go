package repair

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/pkg/damage"

	"quoin.dev/storage/wal"
)

var (
	errDisk    = errors.New("input/output error")
	errNoSpace = fmt.Errorf("%w: disk full", wal.ErrNoSpace)
	walDamage  = damage.Errorf(damage.WAL, "a bad record")
	dbDamage   = damage.Errorf(damage.Database, "a bad page")
)

// script stands in for the files of a member. Each step returns the next error of its list, and nil after the last one.
type script struct {
	errors map[string][]error
	steps  []string
	marked bool
	purged bool // the damaged segments
}

func (s *script) step(name string) (err error) {
	s.steps = append(s.steps, name)
	if list := s.errors[name]; len(list) > 0 {
		err, s.errors[name] = list[0], list[1:]
	}
	return err
}

func (s *script) Scrub(func(int) error) error { return s.step("wal") }
func (s *script) Cut() (uint64, error)        { return 1, s.step("cut") }
func (s *script) Marked(uint64) bool          { return s.marked }

func (s *script) Obsolete(uint64) ([]string, error) {
	if s.purged {
		return nil, s.step("obsolete")
	}
	return []string{"segment"}, s.step("obsolete")
}

func (s *script) scrubber() *Scrubber {
	return &Scrubber{
		Interval: time.Hour, Logger: zap.NewNop(), Repairs: new(Tracker), WAL: s,
		Database: func(context.Context, int64) error { return s.step("database") },
		Admit:    func(*damage.Error) error { return s.step("admit") },
		SetAside: func(*damage.Error, []string) error { return s.step("aside") },
		Snapshot: func(context.Context) error {
			err := s.step("snapshot")
			s.marked = err == nil
			return err
		},
		Fatal: func(error) { _ = s.step("fatal") },
	}
}

// Damaged segments go only after a snapshot has replaced them. The member stops only for damage that stays.
func TestPass(t *testing.T) {
	type failures = map[string][]error
	const healed = "[wal cut snapshot obsolete admit aside wal database]"
	for _, c := range []struct {
		name     string
		failures failures
		steps    string
		stops    error
		repaired uint64
	}{
		{"no damage", nil, "[wal database]", nil, 0},
		{"errors that prove nothing", failures{"wal": {errDisk}, "database": {errDisk}}, "[wal database]", nil, 0},
		{"a damaged database", failures{"database": {dbDamage}}, "[wal database]", dbDamage, 0},
		{"a damaged WAL", failures{"wal": {walDamage}}, healed, nil, 1},
		{"damage that returns", failures{"wal": {walDamage, walDamage}}, healed, nil, 1},
		{"segments that cannot be moved", failures{"wal": {walDamage}, "aside": {errDisk}}, healed, nil, 1},
		{
			"no space and no quorum at first", failures{"wal": {walDamage}, "cut": {errNoSpace}, "snapshot": {errDisk}},
			"[wal cut cut snapshot snapshot obsolete admit aside wal database]", nil, 1,
		},
		{"a failed cut", failures{"wal": {walDamage}, "cut": {errDisk}}, "[wal cut]", errDisk, 0},
		{"a failed sync", failures{"wal": {walDamage}, "obsolete": {errDisk}}, "[wal cut snapshot obsolete]", errDisk, 0},
		{"too many repairs", failures{"wal": {walDamage}, "admit": {errDisk}}, "[wal cut snapshot obsolete admit]", errDisk, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, files := NewWithT(t), &script{errors: c.failures}
				s := files.scrubber()
				if err := s.Pass(t.Context()); !errors.Is(err, c.stops) {
					t.Errorf("the error is %v, want %v", err, c.stops)
				}
				g.Expect(fmt.Sprint(files.steps)).To(Equal(c.steps))
				g.Expect(s.Repairs.Status().Repaired[damage.WAL]).To(Equal(c.repaired))
			})
		})
	}
}

func TestShutdownInterruptsARepairWithoutAnError(t *testing.T) {
	for step, failure := range map[string]error{"cut": errNoSpace, "snapshot": errDisk} {
		synctest.Test(t, func(t *testing.T) {
			g, files := NewWithT(t), &script{errors: map[string][]error{"wal": {walDamage}, step: {failure}}}
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			g.Expect(files.scrubber().Pass(ctx)).To(Succeed())
			g.Expect(files.steps[len(files.steps)-1]).To(Equal(step))
		})
	}
}

func TestRunRepeatsUntilItFindsDamage(t *testing.T) {
	for interval, want := range map[time.Duration]string{
		0:             "[]",
		time.Minute:   "[wal database wal database wal database fatal]",
		2 * time.Hour: "[wal database wal database]", // the first pass does not wait for the interval
	} {
		synctest.Test(t, func(t *testing.T) {
			files := &script{errors: map[string][]error{"database": {nil, nil, dbDamage}}}
			s := files.scrubber()
			s.Interval = interval
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Hour)
			defer cancel()
			s.Run(ctx)
			NewWithT(t).Expect(fmt.Sprint(files.steps)).To(Equal(want))
		})
	}
}

func TestLogTellsTheOperatorWhatHappened(t *testing.T) {
	type failures = map[string][]error
	const clean, found, unfinished = "scrub found no damage", "scrub found damage in the WAL", "failed to finish a scrub"
	for name, c := range map[string]struct {
		files script
		want  []string
	}{
		"no damage":                 {script{}, []string{clean, clean}},
		"errors that prove nothing": {script{errors: failures{"wal": {errDisk}, "database": {errDisk}}}, []string{unfinished, unfinished}},
		"a repair":                  {script{errors: failures{"wal": {walDamage}}}, []string{found, clean, clean}},
		"damage that returns": {
			script{errors: failures{"wal": {walDamage, walDamage}}}, []string{found, "the WAL is damaged again", clean},
		},
		"obstacles": {
			script{errors: failures{"wal": {walDamage}, "cut": {errNoSpace}, "snapshot": {errDisk}, "aside": {errDisk}}},
			[]string{found, "not enough disk space", "cannot take the snapshot", "failed to move damaged WAL segments", clean, clean},
		},
		"purged segments": {
			script{errors: failures{"wal": {walDamage}, "aside": {errDisk}}, purged: true},
			[]string{found, "the damaged WAL segments have already been purged", clean, clean},
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, s := NewWithT(t), c.files.scrubber()
			core, logs := observer.New(zap.InfoLevel)
			s.Logger = zap.New(core)
			g.Expect(s.Pass(t.Context())).To(Succeed())
			var want []any
			for _, prefix := range c.want {
				want = append(want, HaveField("Message", HavePrefix(prefix)))
			}
			g.Expect(logs.All()).To(HaveExactElements(want...), name)
		})
	}
}

func TestShutdownIsNotLoggedAsAFailure(t *testing.T) {
	g, s := NewWithT(t), new(script).scrubber()
	core, logs := observer.New(zap.WarnLevel)
	s.Logger = zap.New(core)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	s.Database = func(context.Context, int64) error {
		cancel()
		return ctx.Err()
	}
	g.Expect(s.Pass(ctx)).To(Succeed())
	g.Expect(logs.All()).To(BeEmpty())
}

func TestRefusedRepairSaysThatNoDataIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, s := NewWithT(t), (&script{errors: map[string][]error{"wal": {walDamage}}}).scrubber()
		s.Admit = func(e *damage.Error) error { return e }
		g.Expect(s.Pass(t.Context())).To(MatchError(HaveSuffix("so no data is lost")))
		g.Expect(s.Repairs.Status().Current).To(HaveField("WaitingFor", HavePrefix("a snapshot that replaces")))
	})
}
