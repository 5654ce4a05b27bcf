package peer

import "golang.org/x/sys/unix"

// lowerRetransmissionTimeout sets the lowest value that the kernel accepts. It must be at least two clock ticks, which is 20 ms on
// some systems. Linux before 6.15 lacks the option.
func lowerRetransmissionTimeout(fd uintptr) {
	for _, microseconds := range []int{5_000, 20_000} {
		if unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_RTO_MIN_US, microseconds) == nil {
			return
		}
	}
}
