package boltfile

import (
	"path/filepath"
	"reflect"
	"testing"

	"go.etcd.io/bbolt"
)

func TestFindFreeSpans(t *testing.T) {
	for kind, want := range map[bbolt.FreelistType]bool{bbolt.FreelistMapType: true, bbolt.FreelistArrayType: false} {
		bolt, err := bbolt.Open(filepath.Join(t.TempDir(), "db"), 0o600, &bbolt.Options{NoSync: true, FreelistType: kind})
		check(t, err)
		if got := findFreeSpans(bolt) != nil; got != want {
			t.Errorf("%s: found = %v", kind, got)
		}
		check(t, bolt.Close())
	}
}

func TestTakeSpans(t *testing.T) {
	spans := func(lengths ...uint64) freeSpans {
		s := freeSpans{}
		for _, length := range lengths {
			s.add(length, 1000*length)
		}
		return s
	}
	for _, c := range []struct {
		pages, waste uint64
		taken, left  freeSpans
	}{
		{10, 0, spans(10), spans(1, 20, 50)},
		{10, 1, spans(20), spans(1, 10, 50)},
		{55, 1, spans(10, 50), spans(1, 20)},
		{81, 0, spans(1, 10, 20, 50), spans()},
		{82, 0, nil, spans(1, 10, 20, 50)},
		{1, 50, nil, spans(1, 10, 20, 50)},
	} {
		s := spans(1, 10, 20, 50)
		if taken := s.take(c.pages, c.waste); !reflect.DeepEqual(taken, c.taken) || !reflect.DeepEqual(s, c.left) {
			t.Errorf("take(%d, %d) = %v, and leaves %v", c.pages, c.waste, taken, s)
		}
	}
}
