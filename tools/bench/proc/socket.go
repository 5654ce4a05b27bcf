package proc

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Connected reports whether a process has an IPv4 TCP connection from one port to another. It is false if the process has exited.
func Connected(pid, fromPort, toPort int) bool {
	const localField, remoteField, inodeField = 1, 2, 9
	open := map[string]bool{}
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, file := range files {
		target, _ := os.Readlink(file)
		open[target] = true
	}
	from, to := fmt.Sprintf(":%04X", fromPort), fmt.Sprintf(":%04X", toPort)
	table, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/tcp", pid))
	for line := range strings.Lines(string(table)) {
		f := strings.Fields(line)
		owned := len(f) > inodeField && open["socket:["+f[inodeField]+"]"]
		if owned && strings.HasSuffix(f[localField], from) && strings.HasSuffix(f[remoteField], to) {
			return true
		}
	}
	return false
}
