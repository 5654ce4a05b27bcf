package input

import (
	"fmt"
	"os"
	"syscall"
	"time"
)

// ReadFile returns the bytes of a file, which may be a pipe. Errors name the file.
func (l Limit) ReadFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err == nil && info.Mode().IsRegular() && info.Size() > l.Bytes {
		return nil, l.fileTooLarge(path)
	}
	open := os.Open
	if err == nil && info.Mode()&os.ModeNamedPipe != 0 {
		open = openPipe
	}
	f, err := open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := l.ReadAll(f)
	if IsTooLarge(err) {
		return nil, l.fileTooLarge(path)
	}
	return content, err
}

func (l Limit) fileTooLarge(path string) error {
	return fmt.Errorf("%s is %w; check that it is the right file", path, &TooLargeError{l})
}

// ReadText returns the content of a file as Text does. Errors name the file.
func (l Limit) ReadText(path string) ([]byte, error) {
	raw, err := l.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := Text(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// pipeTimeout limits the wait for a process to open a named pipe for writing. That process may then take its time: it
// may be asking for a passphrase.
const pipeTimeout = 5 * time.Second

func openPipe(path string) (*os.File, error) {
	type result struct {
		file *os.File
		err  error
	}
	opened := make(chan result, 1)
	go func() {
		f, err := os.Open(path)
		opened <- result{f, err}
	}()
	select {
	case r := <-opened:
		return r.file, r.err
	case <-time.After(pipeTimeout):
	}
	// Only a writer can end the goroutine's wait. The garbage collector then closes its file.
	if w, err := os.OpenFile(path, os.O_WRONLY|syscall.O_NONBLOCK, 0); err == nil {
		_ = w.Close()
	}
	return nil, fmt.Errorf("%s is a named pipe that no process opened within %v; start its writer first", path, pipeTimeout)
}
