package datadir

import (
	"bytes"
	"encoding/binary"
	"os"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/stopped"
	"quoin.dev/storage/wal"
)

func TestShortLogInCopy(t *testing.T) {
	endless := func(b []byte) []byte { clear(b[1024:]); return b }
	hole := func(b []byte) []byte { // from the start of the large record, so that it looks like the end of the log
		at := uint32(0)
		for binary.LittleEndian.Uint32(b[at:]) < 2000 {
			at += 8 + (binary.LittleEndian.Uint32(b[at:])+7)&^7
		}
		clear(b[at:1024])
		return b
	}
	for name, tt := range map[string]struct {
		members                        uint64
		change                         func([]byte) []byte
		inPlace, force, forced, starts bool
	}{
		"alone":          {members: 1, change: endless, starts: true},
		"in place":       {members: 1, change: endless, inPlace: true},
		"with peers":     {members: 3, change: endless},
		"forced":         {members: 3, change: endless, force: true, starts: true},
		"forced earlier": {members: 3, change: endless, force: true, forced: true},
		"hole":           {members: 1, change: hole},
		"hole in place":  {members: 1, change: hole, inPlace: true},
		"truncated":      {members: 1, change: func(b []byte) []byte { return b[:1024] }},
		"zeroed sector":  {members: 1, change: func(b []byte) []byte { clear(b[512:1024]); return b }},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			cfg := config.Default()
			cfg.DataDir, cfg.Storage.ForceNewCluster = t.TempDir(), tt.force
			writeLog(g, cfg, tt.members, [][]byte{nil, bytes.Repeat([]byte("x"), 2000)})
			if tt.forced {
				g.Expect(os.WriteFile(layout.Forced.Path(cfg.MemberDir()), nil, 0o600)).To(Succeed())
			}
			segment, modified := stopped.NewestSegment(cfg.WALPath()), time.Now().Add(-time.Hour)
			g.Expect(os.Chtimes(segment, modified, modified)).To(Succeed())
			if !wal.IsCopy(cfg.WALPath(), vfs.OS()) {
				t.Skip("the file system has no creation times")
			}
			data, err := os.ReadFile(segment)
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(os.WriteFile(segment, tt.change(data), 0o600)).To(Succeed())
			if tt.inPlace {
				modified = time.Now().Add(time.Second)
			}
			g.Expect(os.Chtimes(segment, modified, modified)).To(Succeed())
			if _, err := Check(vfs.OS(), cfg); tt.starts {
				g.Expect(err).NotTo(HaveOccurred())
			} else {
				g.Expect(err).To(MatchError(ContainSubstring("was synced up to byte")))
			}
		})
	}
}
