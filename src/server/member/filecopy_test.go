package member

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/server/internal/data/store"
)

// etcd's manual offers a copy of the database file as a backup.
func TestCopyOfAQuietDatabaseHasItsWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := startReady(t, singleConfig(t))
		for n := range 10 {
			m.put(t, fmt.Sprint("key", n), "value")
			applied := m.Store.Applied.Load()
			time.Sleep(time.Second / 2)

			data, err := os.ReadFile(m.Store.Path())
			noError(t, err)
			copied := filepath.Join(t.TempDir(), "db")
			noError(t, os.WriteFile(copied, data, 0o600))
			NewWithT(t).Expect(store.ReadConsistentIndex(copied)).To(BeNumerically(">=", applied), "after put %d", n)
		}
	})
}
