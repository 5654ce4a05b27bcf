package term

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestLineIsRedrawnAndCleared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		n := 0
		l := show(&out, func(time.Duration) string {
			n++
			return fmt.Sprintf("%d things, and a long rest", n)
		}, func() int { return 13 })
		time.Sleep(2*interval + time.Millisecond)
		l.Print(&out, "above")
		time.Sleep(interval)
		l.Stop()
		time.Sleep(time.Minute)
		want := erase + "1 things, an" + erase + "2 things, an" + erase + "above\n" + erase + "3 things, an" + erase
		if got := out.String(); got != want {
			t.Errorf("wrote %q, want %q", got, want)
		}
	})
}

// Work that is done before the first tick leaves no trace.
func TestFastWorkShowsNothing(t *testing.T) {
	var out bytes.Buffer
	show(&out, func(time.Duration) string { return "never" }, func() int { return 80 }).Stop()
	if out.Len() > 0 {
		t.Errorf("wrote %q", out.String())
	}
}

func TestOnlyATerminalShowsALine(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	for _, where := range []io.Writer{io.Discard, w} {
		if l := StartProgress(where, nil); l != nil {
			t.Errorf("%T has a line", where)
		}
	}
	var none *ProgressLine
	var out bytes.Buffer
	none.Print(&out, "said all the same")
	none.Stop()
	if out.String() != "said all the same\n" {
		t.Errorf("wrote %q", out.String())
	}
}
