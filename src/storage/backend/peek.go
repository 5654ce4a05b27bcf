package backend

import "time"

// Peek calls f with a read-only view of a file and with its newest row of the Key bucket; newest is nil if there is none, and empty
// for a tombstone. f must not read other rows of that bucket: Peek does not verify their pages, so it is fast for a file of any
// size. For the same reason it verifies no checksum. lockWait is as in Options. Errors: those of Open and of f.
func Peek(path string, lockWait time.Duration, f func(v *View, at Revision, newest []byte) error) error {
	b, err := Open(Options{Path: path, ReadOnly: true, SkipFreePages: true, LockWait: lockWait, peek: true})
	if err != nil {
		return err
	}
	defer b.Close() // nothing was written
	v := b.View()
	defer v.Close()
	key, newest, err := v.tx.pages.Last(v.tx.buckets[Key])
	if err != nil {
		return b.checked(err)
	}
	if len(key) == TombstoneKeyBytes {
		newest = []byte{}
	}
	return f(v, b.lastKey, newest)
}

// Sealed is Backend.Sealed for the file behind a view.
func (v *View) Sealed() bool { return v.b.sealed }
