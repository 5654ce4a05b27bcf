package preflight

import "golang.org/x/sys/windows"

// hasModes is false because file mode bits do not control access on Windows.
const hasModes = false

// writable always succeeds, because checking would require a write.
func writable(string) error { return nil }

// freeBytes returns the space available to this user on the volume of dir.
func freeBytes(dir string) (free uint64, known bool) {
	name, err := windows.UTF16PtrFromString(dir)
	if err != nil {
		return 0, false
	}
	err = windows.GetDiskFreeSpaceEx(name, &free, nil, nil)
	return free, err == nil
}
