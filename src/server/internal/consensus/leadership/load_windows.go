package leadership

import (
	"time"

	"golang.org/x/sys/windows"
)

// processCPU returns the CPU time that this process has used.
func processCPU() time.Duration {
	var created, exited, kernel, user windows.Filetime
	_ = windows.GetProcessTimes(windows.CurrentProcess(), &created, &exited, &kernel, &user) // it cannot fail for this process
	return interval(kernel) + interval(user)
}

// interval converts a Filetime that is a duration, in units of 100 ns.
func interval(t windows.Filetime) time.Duration {
	return time.Duration(int64(t.HighDateTime)<<32|int64(t.LowDateTime)) * 100
}
