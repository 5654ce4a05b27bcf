//go:build !linux

package main

import (
	"strings"
	"testing"
)

func TestCommandsSayThatTheyNeedLinux(t *testing.T) {
	for _, line := range []string{"run kill-leader --server ./etcd", "replay dir", "faults", "clean", "sim --seeds 1"} {
		out, err := run(t, strings.Fields(line)...)
		if exitCode(err) != exitInconclusive || !strings.Contains(out, "needs Linux") {
			t.Errorf("%s: %q, %v", line, out, err)
		}
	}
}
