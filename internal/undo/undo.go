// Package undo reverts a change to the machine, such as a mount, even if the process that made it panics or is killed.
package undo

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"sync"
	"syscall"
)

// awaitExit blocks until its input ends. The kernel closes that input if this process dies.
const awaitExit = `trap '' HUP INT QUIT TERM PIPE
echo waiting
read -r _
`

// AtExit starts a shell that runs a script with the given arguments when this process exits. The returned function runs it earlier, and
// waits for it. The script runs once.
func AtExit(script string, args ...string) (now func() error, err error) {
	var stderr bytes.Buffer
	cmd := exec.Command("sh", append([]string{"-c", awaitExit + script, "undo"}, args...)...)
	cmd.Stderr, cmd.SysProcAttr = &stderr, &syscall.SysProcAttr{Setpgid: true}
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	now = sync.OnceValue(func() error {
		if err := errors.Join(input.Close(), cmd.Wait()); err != nil {
			return fmt.Errorf("%w: %s", err, bytes.TrimSpace(stderr.Bytes()))
		}
		return nil
	})
	if _, err := fmt.Fscanln(output, new(string)); err != nil {
		return nil, errors.Join(err, now())
	}
	return now, nil
}
