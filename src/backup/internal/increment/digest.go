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
	// Content is left out of the manifests of encrypted objects, where it would allow guessing a value.
	Content uint32 `json:"content,omitempty"`
}

// Add adds the next row.
func (d *Digest) Add(value []byte) {
	d.Sizes = crc32.Update(d.Sizes, crc32.IEEETable, binary.BigEndian.AppendUint32(nil, uint32(len(value))))
	d.Content = crc32.Update(d.Content, crc32.IEEETable, value)
}

// Matches reports whether the rows that found covers can be those that d records.
func (d Digest) Matches(found Digest) bool {
	return d.Sizes == found.Sizes && (d.Content == 0 || d.Content == found.Content)
}
