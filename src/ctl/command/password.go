package command

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"quoin.dev/pkg/input"
	"quoin.dev/pkg/plain"
)

// askPassword prompts for a password and reads it without echo. If stdin is not a terminal, it reads one line.
func (a *app) askPassword(prompt string) (string, error) {
	plain.Fprintf(a.rawStdout, "%s", prompt) // Stdout may be buffered
	defer plain.Fprintln(a.rawStdout)
	if f, ok := a.Stdin.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		return a.readHidden(int(f.Fd()))
	}
	return readPassword(a.text)
}

// errInterrupted means that the user pressed Ctrl-C at a prompt.
var errInterrupted = errors.New("interrupted")

// readHidden reads a line with echo disabled. On an interrupt it restores the terminal, since exiting would leave echo off.
func (a *app) readHidden(fd int) (string, error) {
	before, err := term.GetState(fd)
	if err != nil {
		return "", fmt.Errorf("failed to read the password: %w", err)
	}
	ctx, stop := a.Interruptible(a.ctx)
	defer stop()
	type line struct {
		text []byte
		err  error
	}
	typed := make(chan line, 1)
	go func() {
		text, err := term.ReadPassword(fd)
		typed <- line{text, err}
	}()
	select {
	case l := <-typed:
		return strings.TrimSpace(string(l.text)), l.err
	case <-ctx.Done(): // the reading goroutine leaks until the process exits
		return "", errors.Join(errInterrupted, term.Restore(fd, before))
	}
}

// readPassword reads one line and trims surrounding spaces and the \r of a Windows line ending.
func readPassword(in *bufio.Reader) (string, error) {
	line, err := input.Password.ReadLine(in)
	if err == nil || errors.Is(err, io.EOF) {
		_, err = input.Text([]byte(line))
	}
	if err != nil {
		return "", fmt.Errorf("failed to read the password: %w", err)
	}
	return strings.TrimSpace(line), nil
}
