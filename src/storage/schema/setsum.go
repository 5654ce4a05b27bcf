package schema

// This file computes checksums of sets, which do not depend on the order of the elements.
//
// Members compare these sums, so the function must never change. It detects accidents, not attacks.

// SetSum is the sum of the hashes of a set's elements. The zero value is that of the empty set.
type SetSum uint64

// Add adds an element.
func (s *SetSum) Add(kind byte, number uint64, fields ...[]byte) {
	*s += SumOf(kind, number, fields...)
}

// SumOf returns the sum of a set with one element. Subtracting it removes the element from a set.
func SumOf(kind byte, number uint64, fields ...[]byte) SetSum {
	const prime = 1099511628211 // of FNV-1a
	h := mix(mix(uint64(kind)) ^ number)
	for _, field := range fields {
		for _, b := range field {
			h = (h ^ uint64(b)) * prime
		}
		h = mix(h + uint64(len(field)))
	}
	return SetSum(h)
}

// mix is the step of SplitMix64. It makes every bit of the result depend on every bit of x.
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
