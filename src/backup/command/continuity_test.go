package command

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"quoin.dev/pkg/testkit"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/mvcc"
)

// largeBytes is a database size at which increments are not hashed routinely.
const largeBytes = 1 << 30

// rows returns the keys of a store at a revision, with all their fields.
func rows(store *mvcc.Store, revision int64) (text string, err error) {
	_, err = store.Range(context.Background(), []byte{0}, []byte{0xff}, mvcc.RangeOptions{Revision: revision}, func(row []byte) error {
		text += fmt.Sprintf("%q\n", row)
		return nil
	})
	return text, err
}

// states returns every state that the member has had.
func (m *fakeMember) states() (states []string) {
	_, store := m.data()
	for revision := range store.Revision() {
		states = append(states, must(rows(store, revision+1)))
	}
	return states
}

// fetched returns the state that fetch writes, unless it fails.
func (s *site) fetched(args ...string) (state string, ok bool) {
	file := s.fresh()
	if code, _ := s.try(s.t.Context(), append([]string{"fetch", file}, args...)...); code != 0 {
		return "", false
	}
	b := must(backend.Open(backend.Options{Path: file, NoSync: true}))
	defer b.Close()
	store := must(mvcc.Open(b, mvcc.Options{}))
	defer store.Close()
	return must(rows(store, 0)), true
}

// expectOnly checks that each revision of each timeline either has a state that existed, or cannot be restored.
func (s *site) expectOnly(existed []string, args ...string) {
	s.t.Helper()
	for _, c := range s.list() {
		for revision := c.Revision; revision <= c.LastRevision; revision++ {
			if got, ok := s.fetched(append(args, "--copy", c.ID, fmt.Sprint("--revision=", revision))...); ok && !slices.Contains(existed, got) {
				s.t.Fatalf("revision %d from copy %s never existed:\n%s", revision, c.ID, got)
			}
		}
	}
}

// awaitNewest waits until the newest timeline restores the last of the states. Meanwhile a restore may fail, but not invent a state.
func (s *site) awaitNewest(existed []string, args ...string) {
	s.t.Helper()
	testkit.WaitFor(s.t, "the newest state", func() bool {
		copies := s.list()
		got, ok := s.fetched(append(args, "--timeline", copies[len(copies)-1].Timeline)...)
		if ok && !slices.Contains(existed, got) {
			s.t.Fatalf("the newest state never existed:\n%s", got)
		}
		return got == existed[len(existed)-1]
	})
}

// The last stored revision is identical in both histories.
func TestRollbackWhileStoppedIsNotMixed(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"plain", "secret key", "public key", "plain large", "secret key large", "secret key compacted", "public key compacted"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			other := startMember(t).putEach("beat", "wanted", "beat", "beat", "beat")
			s := newSite(t)
			key := s.fresh()
			public := regexp.MustCompile(`age1\w+`).FindString(s.expect(0, "", "keygen", key))
			if strings.Contains(name, "secret") {
				s.env["QUOIN_BACKUP_AGE_IDENTITY"] = key
			} else if strings.Contains(name, "public") {
				s.env["QUOIN_BACKUP_AGE_RECIPIENT"] = public
			}
			if strings.Contains(name, "large") {
				s.reportedBytes.Store(largeBytes)
			}
			s.put(0, "beat")
			stop := s.run()
			s.putEach("undone", "beat")
			stop()
			existed := append(s.states(), other.states()...)
			if strings.Contains(name, "compacted") {
				other.compact(4)
			}
			s.become(other)
			stop = s.start()
			s.awaitNewest(existed, "--age-identity", key)
			stop()
			s.expectOnly(existed, "--age-identity", key)
			if !strings.Contains(name, "public") {
				s.expect(0, "revision 4 ", "check", "--timeline", s.list()[0].Timeline)
			}
		})
	}
}

func TestHistoryThatChangesBehindAProxyIsNotMixed(t *testing.T) {
	t.Parallel()
	beats := strings.Split("a b c d e f g h i j", " ")
	for name, c := range map[string]struct {
		before, after []string // the writes after the full copy, and the whole other history
		bytes         int64
		every         string
	}{
		"wiped while idle":        {nil, []string{"new", "b", "c"}, largeBytes, "1h"},
		"wiped and behind":        {[]string{"b", "c"}, []string{"new"}, largeBytes, "20ms"},
		"rolled back":             {[]string{"undone", "beat"}, []string{"old", "wanted", "beat", "beat"}, largeBytes, "20ms"},
		"only old rows are other": {append([]string{"undone"}, beats...), slices.Concat([]string{"old", "wanted"}, beats, []string{"z"}), 0, "20ms"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			other := startMember(t).putEach(c.after...)
			s := newSite(t)
			s.reportedBytes.Store(c.bytes)
			s.put(0, "old")
			stop := s.run("--every", c.every)
			s.putEach(c.before...)
			s.await(reaches(int64(2 + len(c.before))))
			existed := append(s.states(), other.states()...)
			s.become(other)
			if c.every == "1h" {
				testkit.WaitFor(s.t, "the watch to deliver", func() bool { return s.delivered.Load() >= 4 || len(s.list()) > 1 })
				stop()
				s.expectOnly(existed)
				stop = s.start()
			}
			s.awaitNewest(existed)
			stop()
			s.expectOnly(existed)
		})
	}
}

func TestLastWritesBeforeAWipeAreStored(t *testing.T) {
	t.Parallel()
	empty, s := startMember(t), newSite(t)
	stop := s.run("--every=1h")
	before := s.txns.Load()
	s.put(0, "a")
	testkit.WaitFor(s.t, "the write to be confirmed", func() bool { return s.txns.Load() > before })
	want := s.states()[1]
	s.become(empty)
	stop()
	if got, _ := s.fetched(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// An instance can store its last increment of the old history after another one has continued with the new history.
func TestRestoreDoesNotJoinTwoHistories(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		bytes int64
		last  string // the key of revision 3 in the other history
	}{
		"the rows at the joint differ": {largeBytes, "other"},
		"only earlier rows differ":     {0, "beat"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, other := newSite(t), newSite(t)
			other.reportedBytes.Store(c.bytes)
			s.putEach("undone", "beat")
			s.expect(0, "", "once")
			other.putEach("wanted", c.last)
			stop := other.run()
			other.putEach("x", "y")
			stop()
			for _, name := range append(other.files("*.inc"), other.files("increment_*")...) {
				must(0, os.Rename(name, strings.Replace(name, other.dir, s.dir, 1)))
			}
			s.expectOnly(s.states())
			s.expect(1, "--revision 3 selects", "fetch", s.fresh())
		})
	}
}

func TestRestartAfterACompactionContinuesWithIncrements(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	stop := s.run()
	s.putEach("a", "a", "b")
	stop()
	s.compact(3)
	s.put(0, "c")
	stop = s.start()
	testkit.WaitFor(s.t, "a trial restore", func() bool { return len(s.files("verification_*_1_4.json")) > 0 })
	stop()
	if l := s.list(); len(l) != 1 || l[0].LastRevision != 5 {
		t.Errorf("got %+v", l)
	}
}

// A checksum of few rows would allow guessing their values.
func TestEncryptedIncrementsRevealNoChecksumOfValues(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.env["QUOIN_BACKUP_AGE_IDENTITY"] = "testdata/format1.key"
	s.put(0, "a")
	stop := s.run()
	s.put(0, "b")
	stop()
	if text := must(os.ReadFile(s.files("increment_*")[0])); regexp.MustCompile(`"(content|value)"`).Match(text) {
		t.Errorf("got %s", text)
	}
}
