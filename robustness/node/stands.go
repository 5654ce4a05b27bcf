package node

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
)

// Stands reports whether every thread of a process is stopped. SIGSTOP takes a moment to reach them all.
func Stands(pid int) bool {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	if err != nil || len(threads) == 0 {
		return false
	}
	for _, file := range threads {
		data, err := os.ReadFile(file)
		// The state follows the parenthesized name. A thread that has exited in the meantime counts as stopped.
		if i := bytes.LastIndex(data, []byte(") ")); err == nil && (i < 0 || data[i+2] != 'T') {
			return false
		}
	}
	return true
}
