//go:build !linux

package peer

// lowerRetransmissionTimeout does nothing: only Linux has such a socket option.
func lowerRetransmissionTimeout(uintptr) {}
