package command

import (
	"bufio"
	"encoding/json"
	"os"
	"time"

	xterm "golang.org/x/term"

	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/input"
)

// outputBufferBytes is the buffer size for long output.
const outputBufferBytes = 64 << 10

// bufferOutput buffers stdout for a command with long output. Call it before setup, and call flush at the end.
func (a *app) bufferOutput() (flush func() error) {
	out := bufio.NewWriterSize(a.Stdout, outputBufferBytes)
	a.Stdout = out
	return func() error { return outputError(out.Flush()) }
}

// progress starts a progress line on stderr. It returns nil if stdout is a terminal, where the output itself shows progress.
func (a *app) progress(describe func(elapsed time.Duration) string) *term.ProgressLine {
	if isTerminal(a.rawStdout) {
		return nil
	}
	return term.StartProgress(a.Stderr, describe)
}

func isTerminal(w any) bool {
	f, ok := w.(*os.File)
	return ok && xterm.IsTerminal(int(f.Fd()))
}

// writeDocument prints v as YAML if --write-out says so, and otherwise as JSON.
func (a *app) writeDocument(v any) error {
	document, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if a.flags.writeOut == "yaml" {
		return input.WriteYAML(a.Stdout, document)
	}
	_, err = a.Stdout.Write(append(document, '\n'))
	return err
}
