package archive

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/keyring"
	"quoin.dev/backup/internal/objstore"
)

var timeline = catalog.TimelineID{Cluster: 1, Generation: 1}

// bucket stores only names, and counts requests.
type bucket struct {
	objstore.Store
	names    []string
	shuffled bool // like a directory
	pages    int
	reads    atomic.Int32
}

func (b *bucket) add(kind string, at time.Time, revision int64) {
	b.names = append(b.names, manifestName{timeline, kind, catalog.Entry{UnixMilli: at.UnixMilli(), First: revision, Last: revision}}.String())
}

func (b *bucket) Put(_ context.Context, name string, _ io.Reader) error {
	b.names = append(b.names, name)
	return nil
}

func (b *bucket) Get(_ context.Context, text string) (io.ReadCloser, error) {
	b.reads.Add(1)
	name, _ := parseName(text)
	return io.NopCloser(strings.NewReader(fmt.Sprintf(`{"object":%q,"copy":%q}`, name.object(keyring.Keys{}), name.entry.ID()))), nil
}

func (b *bucket) Scan(_ context.Context, _ string, fn func(string) string) error {
	if b.shuffled {
		for _, i := range rand.Perm(len(b.names)) {
			fn(b.names[i])
		}
		return nil
	}
	slices.Sort(b.names)
	from, left := "", 0
	for _, name := range b.names {
		if name < from {
			continue
		}
		if left == 0 {
			b.pages, left = b.pages+1, 1000
		}
		left--
		if to := fn(name); to > name {
			from, left = to, 0
		}
	}
	return nil
}

// aged returns a bucket with an increment for each hour, and a verified copy for each tenth.
func aged(hours int64, idle bool) *bucket {
	b := new(bucket)
	for revision := int64(1); revision <= hours; revision++ {
		at, copied := time.Now().Add(time.Duration(revision-hours)*time.Hour), int64(1)
		if !idle {
			b.add(kindIncrement, at, revision)
			copied = revision
		}
		if revision%10 == 5 {
			b.add(kindFull, at, copied)
			b.add(kindVerification, at, copied)
		}
	}
	return b
}

func loadRecent(t *testing.T, b *bucket) (*Archive, *catalog.Timeline) {
	t.Helper()
	a := &Archive{Store: b, Keyring: new(keyring.Keyring)}
	cat, err := a.LoadRecent(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return a, cat.Current(timeline.Cluster)
}

func TestOldBackupsCostFewRequests(t *testing.T) {
	const hours = 30_000
	for idle, head := range map[bool]int64{false: hours, true: 1} {
		b := aged(hours, idle)
		for _, b.shuffled = range []bool{false, true} {
			_, got := loadRecent(t, b)
			if len(got.Copies) != recentCopies || !got.Copies[0].Good() || got.Reach(got.Copies[0]).Last != head {
				t.Errorf("idle=%t, shuffled=%t: %d copies, and the head is %+v", idle, b.shuffled, len(got.Copies), got.Head())
			}
			if reads := b.reads.Swap(0); b.pages > 9 || reads > 3*recentCopies || len(got.Increments) > 10*recentCopies {
				t.Errorf("idle=%t, shuffled=%t: %d pages, %d reads, %d increments", idle, b.shuffled, b.pages, reads, len(got.Increments))
			}
		}
	}
}

func TestWrongClocksDoNotHideTheHead(t *testing.T) {
	const hours, head = 3000, 3020
	for _, offset := range []time.Duration{-50_000 * time.Hour, -500 * time.Hour, -11 * time.Hour, 500 * time.Hour} {
		wrong := time.Now().Add(offset)
		for name, write := range map[string]func(*bucket){
			"increments": func(b *bucket) {
				a, _ := loadRecent(t, b)
				for revision := int64(hours + 1); revision <= head; revision++ {
					if err := a.Put(t.Context(), &Increment{Entry: catalog.NewEntry(wrong, revision, revision), timeline: timeline}); err != nil {
						t.Fatal(err)
					}
				}
				if notes := strings.Count(strings.Join(b.names, ""), kindBackdated); notes > 1 {
					t.Errorf("stored %d notes", notes)
				}
			},
			"an older version": func(b *bucket) {
				b.add(kindFull, wrong, hours)
				b.add(kindIncrement, wrong, head)
			},
			"an older version, in a directory": func(b *bucket) {
				b.shuffled = true
				b.add(kindIncrement, wrong, head)
			},
			"all recent copies": func(b *bucket) {
				for revision := int64(hours); revision < head; revision++ {
					b.add(kindFull, wrong, revision)
				}
				b.add(kindIncrement, time.Now(), head)
			},
		} {
			b := aged(hours, false)
			write(b)
			if _, got := loadRecent(t, b); got.Head().Last != head {
				t.Errorf("%s, off by %v: the head is %+v", name, offset, got.Head())
			}
		}
	}
}
