package salvage

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
)

// TestRandomDamage checks that every key is right or listed. QUOIN_SALVAGE_SEEDS sets the number of members.
func TestRandomDamage(t *testing.T) {
	members, _ := strconv.Atoi(os.Getenv("QUOIN_SALVAGE_SEEDS"))
	for seed := range uint64(max(members, 4)) {
		t.Run(fmt.Sprint("member ", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 1))
			s := story{seed: seed, requests: 400, unflushed: r.IntN(3) * 15, auth: r.IntN(3) == 0, unsealed: seed%4 == 3}
			if r.IntN(4) > 0 {
				s.compactAt = 60 + r.IntN(300)
			}
			o := s.run(t)
			for i := range uint64(15) {
				t.Run(fmt.Sprint(i), func(t *testing.T) { o.damageAndCheck(t, s, rand.New(rand.NewPCG(seed, 2+i))) })
			}
		})
	}
}

func (o *original) damageAndCheck(t *testing.T, s story, r *rand.Rand) {
	f := o.files.clone().keepWAL([]int{0, 1, 3, 6, 8, 10}[r.IntN(6)])
	for range 1 + r.IntN(3) {
		t.Log(f.damage(r, !s.unsealed))
	}
	options := f.options(t, o.snapshots[r.IntN(20)])
	t.Logf("%+v, %d segments, snapshot %q", s, len(f.segments()), options.Snapshot)
	report, err := Run(t.Context(), options)
	if err != nil && strings.Contains(err.Error(), "--disable-auth") {
		options.DisableAuth = true
		report, err = Run(t.Context(), options)
	}
	if err != nil && strings.Contains(err.Error(), "anything intact") {
		return
	}
	must(t, err)
	o.check(t, report)
	t.Log("lossless:", report.Lossless)
}

// damage injects one fault. Only checksums can detect changed contents.
func (f files) damage(r *rand.Rand, contents bool) string {
	pages := len(f[dbFile]) / pageBytes
	if pages <= 2 {
		return "nothing"
	}
	id, segments := r.IntN(pages), f.segments()
	for try := 0; try < 100 && f.page(id)[8] == 0; try++ { // the file is preallocated
		id = r.IntN(pages)
	}
	if !contents && int(binary.NativeEndian.Uint64(f.page(id))) != id {
		id = r.IntN(2) // instead of an overflow page, which is nothing but contents
	}
	switch n := r.IntN(16); {
	case n < 2 && contents:
		f.page(id)[r.IntN(pageBytes)] ^= 1 << r.IntN(8)
		return fmt.Sprint("flipped a bit in page ", id)
	case n < 4 && contents:
		at := r.IntN(pageBytes - 8)
		copy(f.page(id)[at:], "garbage!")
		return fmt.Sprint("overwrote byte ", at, " of page ", id)
	case n == 4:
		other := 2 + r.IntN(pages-2)
		copy(f.page(id), f.page(other))
		return fmt.Sprint("copied page ", other, " to ", id)
	case n == 5 && f.root() < pages:
		clear(f.page(f.root()))
		return "zeroed the root"
	case n == 6:
		clear(f.page(r.IntN(2)))
		return "zeroed a meta page"
	case n == 7:
		clear(f[dbFile][:2*pageBytes])
		return "zeroed both meta pages"
	case n == 8:
		f[dbFile] = f[dbFile][:id*pageBytes]
		return fmt.Sprint("truncated the database at page ", id)
	case n == 9:
		delete(f, sumsFile)
		return "deleted the table"
	case n == 10 && len(segments) > 0:
		name := segments[len(segments)-1-r.IntN(min(len(segments), 3))]
		at := r.IntN(len(f[name]))
		copy(f[name][at:], "garbage!")
		return fmt.Sprint("overwrote byte ", at, " of ", name)
	case n == 11 && len(segments) > 0:
		name := segments[r.IntN(len(segments))]
		delete(f, name)
		return "deleted " + name
	case n == 12:
		for id := 2; id < pages; id++ {
			if f.page(id)[8] == 1 && r.IntN(3) > 0 {
				clear(f.page(id))
			}
		}
		return "zeroed branches"
	}
	clear(f.page(id))
	return fmt.Sprint("zeroed page ", id)
}
