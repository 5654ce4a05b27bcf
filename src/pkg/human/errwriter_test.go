package human_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"quoin.dev/pkg/human"
)

// small is a disk with room for so many writes.
type small struct {
	strings.Builder
	writes int
}

var errFull = errors.New("no space left on device")

func (s *small) Write(p []byte) (int, error) {
	if s.writes--; s.writes < 0 {
		return 0, errFull
	}
	return s.Builder.Write(p)
}

func TestFirstErrorStays(t *testing.T) {
	disk := &small{writes: 1}
	w := &human.ErrWriter{To: disk}
	for _, word := range []string{"a", "b"} {
		fmt.Fprint(w, word)
	}
	disk.writes = 1 // room again, and what was between is lost
	fmt.Fprint(w, "c")
	if !errors.Is(w.Err(), errFull) || disk.String() != "a" {
		t.Errorf("wrote %q, error %v", disk.String(), w.Err())
	}
}
