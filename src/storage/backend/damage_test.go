package backend

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/damage"
)

// TestDamageWhileOpen flips a bit in one row of each kind of bucket, and then reaches that row in every way.
func TestDamageWhileOpen(t *testing.T) {
	marker, last := []byte("the row to be damaged"), Revision{Main: 301}
	keyOf := map[Bucket][]byte{Key: AppendRevisionKey(nil, last, false), AuthUsers: []byte("root")}
	ignore := func(_, _ []byte) error { return nil }
	for name, operation := range map[string]func(*Backend, Bucket) error{
		"get": func(b *Backend, bucket Bucket) error {
			v := b.View()
			defer v.Close()
			if v.Get(bucket, keyOf[bucket]) != nil {
				return nil
			}
			return v.Err()
		},
		"scan": func(b *Backend, bucket Bucket) error {
			v := b.View()
			defer v.Close()
			return v.Scan(bucket, nil, nil, ignore)
		},
		"hash": func(b *Backend, _ Bucket) error {
			_, err := b.Hash(nil)
			return err
		},
		"snapshot": func(b *Backend, _ Bucket) error {
			s, err := b.Snapshot()
			check(t, err)
			defer s.Close()
			_, err = io.Copy(io.Discard, s)
			return err
		},
		"defragment": func(b *Backend, _ Bucket) error {
			_, _, err := b.Defragment(context.Background())
			return err
		},
		"scrub": func(b *Backend, _ Bucket) error { return b.Scrub(context.Background(), 0) },
		"rewrite": func(b *Backend, bucket Bucket) error {
			b.Put(bucket, AppendRevisionKey(nil, Revision{Main: last.Main + 1}, false), nil)
			b.Commit(Applied{})
			return b.Flush()
		},
	} {
		for bucket := range keyOf {
			t.Run(name+" "+bucket.Name(), func(t *testing.T) {
				g, fatal := NewWithT(t), make(chan error, 2)
				b := open(t, Options{NoSync: true, LocateDamage: true, BatchInterval: time.Hour, OnFatal: func(err error) { fatal <- err }})
				putRows(b, 1, 300)
				b.Put(bucket, keyOf[bucket], append(make([]byte, os.Getpagesize()/2), marker...)) // too large for an inline bucket
				b.Commit(Applied{})
				check(t, b.Flush())
				check(t, b.Scrub(t.Context(), 0))
				page := flipBit(t, b.o.Path, marker)
				isDamage := And(MatchError(ErrCorrupt), WithTransform(damage.As, And(HaveField("Path", b.o.Path), HaveField("Page", page))))

				g.Expect(operation(b, bucket)).To(isDamage)
				g.Eventually(fatal, "20s").Should(Receive(isDamage))
				g.Expect(b.Damage()).To(isDamage)
				b.Commit(Applied{Index: 1000, Term: 1})
				g.Expect(b.Close()).To(isDamage)
				g.Expect(fatal).NotTo(Receive())
				g.Expect(Verify(b.o.Path)).To(isDamage)
				_, _, err := DefragmentFile(Options{Path: b.o.Path}, b.o.Path+".new", nil)
				g.Expect(err).To(isDamage)
			})
		}
	}
}

// flipBit damages the only occurrence of marker in a file, and returns its page.
func flipBit(t *testing.T, path string, marker []byte) uint64 {
	data, err := os.ReadFile(path)
	check(t, err)
	NewWithT(t).Expect(bytes.Count(data, marker)).To(Equal(1))
	at := bytes.Index(data, marker)
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	check(t, err)
	defer f.Close()
	_, err = f.WriteAt([]byte{marker[0] ^ 1}, int64(at))
	check(t, err)
	return uint64(at / os.Getpagesize())
}

func TestDamageIsLocatedAfterDefragmentation(t *testing.T) {
	marker := []byte("the row to be damaged")
	b := open(t, Options{Path: filepath.Join(t.TempDir(), "db"), NoSync: true, LocateDamage: true})
	putRows(b, 1, 300)
	b.PutRevision(Revision{Main: 301}, false, marker)
	b.Commit(Applied{})
	check(t, b.Flush())
	_, _, err := b.Defragment(t.Context())
	check(t, err)
	check(t, b.Scrub(t.Context(), 0))
	check(t, b.Close())
	page := flipBit(t, b.o.Path, marker)
	NewWithT(t).Expect(damage.As(Verify(b.o.Path))).To(HaveField("Page", page))
}

// A flush that may grow the map gives up the shared transaction first. Damage can keep it from opening another one.
func TestViewsAfterTheLastTransactionIsLost(t *testing.T) {
	g := NewWithT(t)
	b := open(t, Options{NoSync: true, MmapBytes: 1 << 20, BatchInterval: time.Hour})
	putRows(b, 1, 10)
	b.Commit(Applied{})
	check(t, b.Flush())
	f, err := os.OpenFile(b.o.Path, os.O_WRONLY, 0)
	check(t, err)
	defer f.Close()
	_, err = f.WriteAt(make([]byte, b.Size()), 0)
	check(t, err)
	putRows(b, 11, 12)
	b.Commit(Applied{})
	g.Expect(b.Flush()).To(MatchError(ErrCorrupt))

	v := b.View()
	defer v.Close()
	_, _, ok := v.GetRevision(Revision{Main: 1})
	g.Expect(ok).To(BeFalse())
	g.Expect(v.Err()).To(MatchError(ErrCorrupt))
	ignore := func(_, _ []byte) error { return nil }
	g.Expect(v.Scan(Key, nil, nil, ignore)).To(MatchError(ErrCorrupt))
	g.Expect(v.Scan(Lease, nil, nil, ignore)).To(MatchError(ErrCorrupt))
	g.Expect(v.KeyParts(1).NewReader().Scan(0, ignore)).To(MatchError(ErrCorrupt))
	g.Expect(b.Close()).To(MatchError(ErrCorrupt))
}

// Any access to the map of an empty file raises SIGBUS.
func TestFlushReportsAnEmptiedFileAsDamage(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows cannot truncate a mapped file")
	}
	g := NewWithT(t)
	b := open(t, Options{NoSync: true, BatchInterval: time.Hour, OnFatal: func(error) {}})
	check(t, os.Truncate(b.o.Path, 0))
	b.Put(Key, AppendRevisionKey(nil, Revision{Main: 2}, false), nil)
	b.Commit(Applied{Index: 1, Term: 1})
	g.Expect(b.Flush()).To(MatchError(ErrCorrupt))
	g.Expect(b.Close()).To(MatchError(ErrCorrupt))
}
