package printer

import "fmt"

// percentNotInUse returns the percentage of a database file that defragmentation would reclaim, rounded up.
func percentNotInUse(sizeBytes, inUseBytes int64) string {
	if sizeBytes == 0 {
		return "0%"
	}
	return fmt.Sprintf("%d%%", 100-inUseBytes*100/sizeBytes)
}
