package backend

import "time"

// Peek calls f with a read-only view of a file and with its newest row of the Key bucket; newest is nil if there is none, and empty
// for a tombstone. f must not read other rows of that bucket: Peek does not verify their pages, so it is fast for a file of any
// size. lockWait is as in Options. Errors: those of Open and of f.
func Peek(path string, lockWait time.Duration, f func(v *View, at Revision, newest []byte) error) error {
	b, err := Open(Options{Path: path, ReadOnly: true, SkipFreePages: true, LockWait: lockWait, peek: true})
	if err != nil {
		return err
	}
	defer b.Close() // nothing was written
	v := b.View()
	defer v.Close()
	var newest []byte
	if keys := v.tx.buckets[Key]; keys != nil {
		if key, value := keys.Cursor().Last(); len(key) == TombstoneKeyBytes {
			newest = []byte{}
		} else if key != nil {
			newest = notNil(value)
		}
	}
	return f(v, b.lastKey, newest)
}
