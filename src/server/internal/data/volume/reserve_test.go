package volume

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
)

const dir = "/data"

// volume has 10 free bytes, and the files a, b and c of 100 bytes each. Space is freed after delay.
type volume struct {
	*Keeper
	free  atomic.Int64
	left  []string
	delay time.Duration
	stuck string // cannot be released
}

func newVolume() *volume {
	v := &volume{left: []string{"a", "b", "c"}}
	v.free.Store(10)
	v.Keeper = &Keeper{Logger: zap.NewNop(), Files: v.files, FreeBytes: func(string) (int64, error) { return v.free.Load(), nil }}
	return v
}

func (v *volume) files() (files []File) {
	for _, name := range v.left {
		files = append(files, File{What: name, Path: dir, Bytes: 100, Release: func() error {
			if name == v.stuck {
				return os.ErrPermission
			}
			v.left = slices.DeleteFunc(v.left, func(other string) bool { return other == name })
			time.AfterFunc(v.delay, func() { v.free.Add(100) })
			return nil
		}})
	}
	return files
}

func TestNoMoreIsReleasedThanNeeded(t *testing.T) {
	for name, c := range map[string]struct {
		bytes  int64
		delay  time.Duration
		stuck  string
		left   string
		enough bool
	}{
		"enough is free":           {bytes: 10, left: "abc", enough: true},
		"one byte is missing":      {bytes: 11, left: "bc", enough: true},
		"two files are needed":     {bytes: 210, left: "c", enough: true},
		"all are too little":       {bytes: 311},
		"the space is freed late":  {bytes: 110, delay: 5 * time.Second, left: "bc"},
		"a file cannot be deleted": {bytes: 110, stuck: "a", left: "ac", enough: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w, v := NewWithT(t), newVolume()
			v.delay, v.stuck = c.delay, c.stuck
			w.Expect(v.Require(dir, c.bytes)).To(Equal(c.enough), name)
			w.Expect(strings.Join(v.left, "")).To(Equal(c.left), name)
		})
	}
}

func TestRequestReleasesNothingInVain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, v := NewWithT(t), newVolume()
		v.Request(dir, 311)
		w.Expect(v.left).To(HaveLen(3))
		v.Request(dir, 310)
		w.Expect(v.left).To(BeEmpty())
	})
}

func TestSpaceThatIsBeingFreedIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, v := NewWithT(t), newVolume()
		for step := range 50 {
			time.AfterFunc(time.Duration(step)*20*time.Millisecond, func() { v.free.Add(2) })
		}
		w.Expect(v.Require(dir, 110)).To(BeTrue())
		w.Expect(v.left).To(HaveLen(3))
	})
}

func TestFilesOfOtherOrUnknownVolumesAreLeftAlone(t *testing.T) {
	w, v := NewWithT(t), newVolume()
	w.Expect(v.Require("/other", 110)).To(BeFalse())
	v.FreeBytes = func(string) (int64, error) { return 0, errors.ErrUnsupported }
	w.Expect(v.Require(dir, 110)).To(BeTrue())
	w.Expect(v.left).To(HaveLen(3))
}

func TestReaderFreesSpaceForWhatItReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, v := NewWithT(t), newVolume()
		w.Expect(io.ReadAll(v.Reader(strings.NewReader("data"), dir, 11))).To(BeEquivalentTo("data"))
		w.Expect(v.left).To(ConsistOf("b", "c"))
	})
}

func TestSpaceThatShowsLateIsNotFreedTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, v := NewWithT(t), newVolume()
		v.delay = 5 * time.Second
		for !v.Require(dir, 110) {
			time.Sleep(time.Second)
		}
		w.Expect(v.left).To(ConsistOf("b", "c"))

		v.free.Store(10)
		v.Require(dir, 110)
		w.Expect(v.left).To(ConsistOf("c"), "the first file's space has shown, and is used up")
	})
}

func TestSpaceThatNeverShowsIsNotAwaitedForever(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, v := NewWithT(t), newVolume()
		v.delay = time.Hour
		v.Require(dir, 110)
		time.Sleep(time.Minute)
		v.Require(dir, 110)
		w.Expect(v.left).To(ConsistOf("c"))
	})
}

func TestLowVolumeWithNothingToReleaseDelaysNoWrite(t *testing.T) {
	for _, left := range [][]string{nil, {"a"}} {
		synctest.Test(t, func(t *testing.T) {
			w, v := NewWithT(t), newVolume()
			v.left, v.stuck = left, "a"
			scans := 0
			v.Files = func() []File {
				scans++
				return v.files()
			}
			begun := time.Now()
			for range 100 {
				w.Expect(v.Require(dir, 110)).To(BeFalse())
			}
			w.Expect(scans).To(Equal(1))
			w.Expect(time.Since(begun)).To(BeNumerically("<=", settleInterval))

			time.Sleep(time.Second)
			v.left = append(v.left, "b")
			w.Expect(v.Require(dir, 110)).To(BeTrue())
		})
	}
}

func TestReaderChecksTheVolumeOnceForManyReads(t *testing.T) {
	w, v, checks := NewWithT(t), newVolume(), 0
	v.FreeBytes = func(string) (int64, error) {
		checks++
		return 10, nil
	}
	w.Expect(io.Copy(io.Discard, v.Reader(strings.NewReader(strings.Repeat("x", 4<<20)), dir, 10))).To(BeEquivalentTo(4 << 20))
	w.Expect(checks).To(BeNumerically("~", 4, 1))
}
