package command

import (
	"io"
	"strings"
	"testing"
	"time"

	"quoin.dev/pkg/testkit"
)

// now returns a flag for a time after all that the backup has received, and before all that it will receive. Backups are dated in
// milliseconds.
func (s *site) now() string {
	at := time.Now().Add(2 * time.Millisecond)
	testkit.WaitFor(s.t, "the clock", func() bool { return time.Now().UnixMilli() > at.UnixMilli() })
	return "--at=" + at.Format(time.RFC3339Nano)
}

func TestTimeInAnOutageIsRefused(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	stop := s.run()
	before := s.now()
	s.put(0, "a")
	stop()
	s.put(0, "precious")
	during := s.now()
	s.put(0, "mistake")
	stop = s.start()
	s.await(reaches(4))
	after := s.now()
	s.put(0, "b")
	stop()
	s.expect(1, "revision from 2 to 4: choose one with --revision", "restore", "--data-dir", s.fresh(), during)
	s.expect(0, "revision 1 ", "fetch", s.fresh(), before)
	s.expect(0, "revision 4 ", "fetch", s.fresh(), after)
}

func TestTimeInACompactedOutageIsRefused(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	stop := s.run()
	s.put(0, "a")
	s.await(reaches(2))
	quiet := s.now()
	stop()
	s.put(0, "precious")
	during := s.now()
	s.expect(0, "no increments cover", "fetch", s.fresh(), during) // the newest state that the backup has
	s.backUpAfterGap("b", "mistake")
	s.expect(1, "revision 2 or any later one", "fetch", s.fresh(), during)
	s.expect(0, "revision 2 ", "fetch", s.fresh(), quiet)
}

func TestTimeBetweenScheduledCopiesSelectsTheEarlierOne(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.backUpAfterGap("a")
	between := s.now()
	s.backUpAfterGap("b", "c")
	s.expect(0, "revision 2 ", "fetch", s.fresh(), between)
}

func TestTimeInAnOutageOfOneInstanceIsExact(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	stopOther := s.run("--every=1h")
	confirmed := s.txns.Load()
	s.put(0, "precious")
	testkit.WaitFor(t, "the write to arrive", func() bool { return s.txns.Load() > confirmed })
	stop := s.start()
	s.await(reaches(2))
	stop()
	during := s.now()
	s.put(0, "mistake")
	stop = s.start()
	s.await(reaches(3))
	stop()
	s.expect(1, "--revision", "fetch", s.fresh(), during)
	stopOther()
	s.expect(0, "revision 2 ", "fetch", s.fresh(), during)
}

func TestTimeInAStallIsRefused(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	stop := s.run()
	quiet := s.now()
	for range 2 { // the second request proves that the first has been answered
		polled := make(chan struct{})
		s.onNextStatus.Store(new(func() { close(polled) }))
		<-polled
	}
	during := make(chan string, 1)
	s.onNextStatus.Store(new(func() {
		s.put(0, "precious")
		during <- s.now()
		time.Sleep(2500 * time.Millisecond) // a slow response, which keeps the backup from reading its watch
	}))
	s.await(reaches(2))
	after := s.now()
	s.put(0, "b")
	stop()
	s.expect(1, "revision from 1 to 2", "fetch", s.fresh(), <-during)
	s.expect(0, "revision 1 ", "fetch", s.fresh(), quiet)
	s.expect(0, "revision 2 ", "fetch", s.fresh(), after)
}

func TestOnlyUndoRefusesATimeThatNoIncrementsCover(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.put(0, "a")
	s.expect(0, "", "once")
	at := s.now()
	s.expect(0, "no increments cover", "fetch", s.fresh(), at)
	stdin, parent := io.Pipe()
	defer parent.Close()
	var out strings.Builder
	code := Run(t.Context(), Process{
		Args: []string{"lend", at}, Getenv: func(name string) string { return s.env[name] }, Stdin: stdin, Stdout: &out, Stderr: &out,
	})
	if code != 1 || !strings.Contains(out.String(), "revision 2 or any later one") {
		t.Errorf("exit code %d: %s", code, &out)
	}
}

func TestQuietTimeBeforeAnOutageIsExact(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	stop := s.run()
	s.put(0, "precious")
	s.await(reaches(2))
	quiet := s.now()
	stop()
	if out := s.expect(0, "revision 2 ", "fetch", s.fresh(), quiet); strings.Contains(out, "no increments cover") {
		t.Errorf("got a warning for a time at which the backup was running: %s", out)
	}
	down := s.now()
	s.put(0, "mistake")
	stop = s.start()
	s.await(reaches(3))
	stop()
	s.expect(0, "revision 2 ", "fetch", s.fresh(), quiet)
	s.expect(1, "revision from 2 to 3", "fetch", s.fresh(), down)
}

func TestIdleNoteExpiresWithTheCopiesThatNeedIt(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.run()()
	s.put(0, "a")
	s.expect(0, "", "once", "--keep=1ms")
	if notes := s.files("idle_*"); len(notes) != 1 {
		t.Fatalf("got the notes %v, want the one about the first copy's revision", notes)
	}
	for range 3 { // the last three copies are always kept
		s.expect(0, "", "once", "--keep=1ms")
	}
	if notes := s.files("idle_*"); len(notes) != 0 {
		t.Errorf("retention has left %v", notes)
	}
}
