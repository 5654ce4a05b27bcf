package client

// fromKey is the range end that means all keys >= the start key.
const fromKey = "\x00"

// GetPrefixRangeEnd returns the end of the range of all keys with the prefix: the first key after them.
func GetPrefixRangeEnd(prefix string) string { return string(prefixEnd([]byte(prefix))) }

func prefixEnd(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < 0xff {
			end := append([]byte(nil), prefix[:i+1]...)
			end[i]++
			return end
		}
	}
	// The prefix is empty or all 0xff, so its range extends to the end of the key space.
	return []byte(fromKey)
}
