// Package human formats output for people.
package human

import (
	"fmt"
	"math"
)

// Bytes formats a size in decimal units with at least two significant digits: "20 kB", "2.1 GB".
func Bytes(n uint64) string {
	if n < 10 {
		return fmt.Sprintf("%d B", n)
	}
	units := []string{"B", "kB", "MB", "GB", "TB", "PB", "EB"}
	value, unit := float64(n), 0
	for value >= 1000 && unit < len(units)-1 {
		value /= 1000
		unit++
	}
	value = math.Floor(value*10+0.5) / 10
	if value < 10 {
		return fmt.Sprintf("%.1f %s", value, units[unit])
	}
	return fmt.Sprintf("%.0f %s", value, units[unit])
}

// Number formats an integer that is not negative with commas between the thousands.
func Number(n any) string {
	digits := fmt.Sprint(n)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// Count formats a number of things whose plural ends in s: "1 key", "3,002 keys".
func Count(n any, noun string) string {
	if Number(n) != "1" {
		noun += "s"
	}
	return Number(n) + " " + noun
}
