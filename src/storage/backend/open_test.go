package backend

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
	"go.etcd.io/bbolt"
)

// A member that finds damage restarts within its process, so Open must neither crash nor keep the lock.
func TestDamageBetweenVerificationAndOpen(t *testing.T) {
	for _, pageType := range []string{"branch", "leaf", "freelist"} {
		t.Run(pageType, func(t *testing.T) {
			g := NewWithT(t)
			path, verified := damageAfterVerification(t, pageType)
			g.Expect(Open(Options{Path: path, Verified: verified})).Error().
				To(And(MatchError(ErrCorrupt), MatchError(ContainSubstring("does not match its checksum"))))
			g.Expect(Open(Options{Path: path})).Error().To(MatchError(ErrCorrupt))
		})
	}
}

// damageAfterVerification creates and verifies a file, and then zeroes the first sector of a page.
func damageAfterVerification(t *testing.T, pageType string) (path string, verified *VerifiedFile) {
	b := open(t, Options{NoSync: true})
	putRows(b, 1, 300)
	check(t, b.Close())
	path = b.o.Path
	offset := findPage(t, path, pageType)
	verified, err := VerifyKeys(path, 1, func(*KeyParts) {})
	check(t, err)
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	check(t, err)
	_, err = f.WriteAt(make([]byte, 512), offset)
	check(t, err)
	check(t, f.Close())
	return path, verified
}

// findPage returns the offset of a page in use. If a freelist is wanted, it first makes bbolt store one.
func findPage(t *testing.T, path, pageType string) int64 {
	db, err := bbolt.Open(path, fileMode, &bbolt.Options{NoFreelistSync: pageType != "freelist"})
	check(t, err)
	defer db.Close()
	tx, err := db.Begin(false)
	check(t, err)
	defer func() { check(t, tx.Rollback()) }()
	for id := 0; ; id++ {
		page, err := tx.Page(id)
		if page == nil {
			t.Fatalf("no %s in %d pages: %v", pageType, id, err)
		}
		if page.Type == pageType {
			return int64(id * db.Info().PageSize)
		}
	}
}

// An overlay mount copies a file when it is first opened for writing, and the copy may have another inode number.
func TestReplacementBetweenVerificationAndOpen(t *testing.T) {
	// The files have no checksums, like etcd's. Their meta pages are equal whatever the value is.
	create := func(value string) string {
		path := filepath.Join(t.TempDir(), "db")
		db, err := bbolt.Open(path, fileMode, &bbolt.Options{NoSync: true})
		check(t, err)
		check(t, db.Update(func(tx *bbolt.Tx) error {
			bucket, err := tx.CreateBucket([]byte("bucket"))
			check(t, err)
			return bucket.Put([]byte("key"), []byte(value))
		}))
		check(t, db.Close())
		return path
	}
	openReplaced := func(value string) (*Backend, error) {
		path := create("same")
		verified, err := VerifyKeys(path, 1, func(*KeyParts) {})
		check(t, err)
		check(t, os.Rename(create(value), path))
		return Open(Options{Path: path, NoSync: true, Verified: verified})
	}
	NewWithT(t).Expect(openReplaced("else")).Error().To(MatchError(ContainSubstring("changed after it was verified")))
	b, err := openReplaced("same")
	check(t, err)
	check(t, b.Close())
}
