package types

import (
	"strconv"
	"strings"
)

// ID identifies a member or a cluster. It is displayed in hexadecimal, without leading zeros.
type ID uint64

// String returns the id in hexadecimal.
func (i ID) String() string { return strconv.FormatUint(uint64(i), 16) }

// IDFromString reads what String returns. Error: *strconv.NumError.
func IDFromString(s string) (ID, error) {
	id, err := strconv.ParseUint(s, 16, 64)
	return ID(id), err
}

// IDSlice sorts ids by value (sort.Interface).
type IDSlice []ID

func (p IDSlice) Len() int           { return len(p) }
func (p IDSlice) Less(i, j int) bool { return p[i] < p[j] }
func (p IDSlice) Swap(i, j int)      { p[i], p[j] = p[j], p[i] }

// String lists the ids in their present order, separated by commas.
func (p IDSlice) String() string {
	texts := make([]string, 0, len(p))
	for _, id := range p {
		texts = append(texts, id.String())
	}
	return strings.Join(texts, ",")
}

// Uint64Slice sorts numbers by value (sort.Interface).
type Uint64Slice []uint64

func (p Uint64Slice) Len() int           { return len(p) }
func (p Uint64Slice) Less(i, j int) bool { return p[i] < p[j] }
func (p Uint64Slice) Swap(i, j int)      { p[i], p[j] = p[j], p[i] }
