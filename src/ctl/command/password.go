package command

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"

	"quoin.dev/pkg/plain"
)

// maxPasswordBytes bounds a password that is read from a pipe.
const maxPasswordBytes = 64 << 10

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

// errNotUTF8 is returned for a password in another encoding, such as Windows-1252.
var errNotUTF8 = errors.New("the password is not UTF-8; save the password file as UTF-8")

// readPassword reads one line and trims surrounding spaces and the \r of a Windows line ending. It reads byte by byte to leave
// the remaining input for the command, which may also read stdin.
func readPassword(r io.Reader) (string, error) {
	var line []byte
	one := make([]byte, 1)
	for len(line) < maxPasswordBytes {
		n, err := r.Read(one)
		switch {
		case n == 1 && one[0] != '\n':
			line = append(line, one[0])
		case (n == 1 || errors.Is(err, io.EOF)) && !utf8.Valid(line):
			return "", errNotUTF8
		case n == 1, errors.Is(err, io.EOF):
			return strings.TrimSpace(string(line)), nil
		case err != nil:
			return "", fmt.Errorf("failed to read the password: %w", err)
		}
	}
	return "", fmt.Errorf("the password is longer than %d bytes", maxPasswordBytes)
}
