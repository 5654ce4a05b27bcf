package index

import "math/bits"

// A size is a number of bytes in floating point: a shift above a mantissa.
type size uint16

const (
	sizeBits         = 16
	sizeMantissaBits = 11 // without the leading one, which is implied
)

// packSize returns the smallest size of at least n bytes. A mantissa that overflows when it is rounded up carries into the shift.
func packSize(n uint32) size {
	shift := max(bits.Len32(n)-sizeMantissaBits-1, 0)
	return size(uint32(shift)<<sizeMantissaBits + (n+1<<shift-1)>>shift)
}

func (s size) bytes() uint32 {
	shift := max(uint32(s>>sizeMantissaBits), 1) - 1
	return (uint32(s) - shift<<sizeMantissaBits) << shift
}
