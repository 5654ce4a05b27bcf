package increment

import (
	"encoding/binary"
	"hash/crc32"
)

// A Digest summarizes the rows of one revision. It tells a cluster that has continued from that revision from one that was restored
// and has reused the number. The zero value means that the rows are unknown.
type Digest struct {
	// Sizes covers only the sizes of the rows.
	Sizes uint32 `json:"sizes,omitempty"`
	// Content is 0 if the manifest of an encrypted object was read without the key, or was written by the first release.
	Content uint32 `json:"content,omitempty"`
}

// Add adds the next row.
func (d *Digest) Add(value []byte) {
	d.Sizes = crc32.Update(d.Sizes, crc32.IEEETable, binary.BigEndian.AppendUint32(nil, uint32(len(value))))
	d.Content = crc32.Update(d.Content, crc32.IEEETable, value)
}

// Contradicts reports whether two digests are known to cover different rows.
func (d Digest) Contradicts(other Digest) bool {
	differ := func(a, b uint32) bool { return a != 0 && b != 0 && a != b }
	return differ(d.Sizes, other.Sizes) || differ(d.Content, other.Content)
}
