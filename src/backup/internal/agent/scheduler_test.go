package agent

import (
	"testing"
	"time"

	"quoin.dev/backup/internal/archive"
	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/keyring"
)

// On an idle cluster, a copy from the future stays the newest one.
func TestWrongClockNeitherStopsNorFloodsFullCopies(t *testing.T) {
	s := &scheduler{
		Agent:    &Agent{Archive: &archive.Archive{Keyring: new(keyring.Keyring)}, FullEvery: time.Hour},
		session:  new(session),
		timeline: &catalog.Timeline{Copies: []*catalog.Copy{{Entry: catalog.NewEntry(time.Now().AddDate(1, 0, 0), 1, 1)}}},
	}
	s.session.restorable.Store(true)
	for ago, due := range map[time.Duration]bool{time.Minute: false, time.Hour: true} {
		s.copied = time.Now().Add(-ago)
		if reason := s.reason(catalog.State{}, false); (reason != "") != due {
			t.Errorf("%v after a copy: reason %q", ago, reason)
		}
	}
}
