// Package plain prints text that others have chosen, such as names, keys and a server's errors, so that it stays text. It can neither
// control a terminal nor begin a line or a column of its own.
//
// The format of a message is the program's, and its arguments are not: Fprintf escapes each of them. Output that must be exact, such as
// JSON, is written directly.
package plain

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Line replaces control characters, including newlines and tabs, and invalid UTF-8 with Go escapes. Backslashes stay, so a second
// call changes nothing.
func Line(text string) string { return escape(text, "") }

// Lines is like Line, but keeps newlines and tabs.
func Lines(text string) string { return escape(text, "\n\t") }

func escape(text, keep string) string {
	var out strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		invalid := r == utf8.RuneError && size == 1
		if invalid || isControl(r) && !strings.ContainsRune(keep, r) {
			quoted := strconv.QuoteToASCII(text[:size])
			out.WriteString(quoted[1 : len(quoted)-1])
		} else {
			out.WriteString(text[:size])
		}
		text = text[size:]
	}
	return out.String()
}

// isControl includes the characters that break a line or reverse its direction.
func isControl(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
}

// Message returns the text of an error as one line. The lines of joined errors become a list.
func Message(text string) string { return Line(lineBreaks.Replace(strings.Trim(text, "\n"))) }

var lineBreaks = strings.NewReplacer(":\n", ": ", "\n", "; ")

// A Block is an argument whose newlines and tabs are the program's own, such as a usage text.
type Block string

// Sprintf is like fmt.Sprintf, but each argument becomes a Line, except for a Block.
func Sprintf(format string, args ...any) string {
	if false {
		_ = fmt.Sprintf(format, args...) // makes go vet check the callers' formats
	}
	return fmt.Sprintf(format, escaped(args)...)
}

// Fprintf writes what Sprintf returns.
func Fprintf(w io.Writer, format string, args ...any) (int, error) {
	return io.WriteString(w, Sprintf(format, args...))
}

// Fprintln is like fmt.Fprintln, and treats its arguments as Sprintf does.
func Fprintln(w io.Writer, args ...any) (int, error) { return fmt.Fprintln(w, escaped(args)...) }

func escaped(args []any) []any {
	out := make([]any, len(args))
	for i, arg := range args {
		switch arg := arg.(type) {
		case int: // may be a width
			out[i] = arg
		case Block:
			out[i] = Lines(string(arg))
		default:
			out[i] = argument{arg}
		}
	}
	return out
}

// argument formats a value as fmt does, and escapes the result.
type argument struct{ value any }

func (a argument) Format(f fmt.State, verb rune) {
	_, _ = io.WriteString(f, Line(fmt.Sprintf(fmt.FormatString(f, verb), a.value))) // f is a buffer
}

// A Writer passes each write through Lines. It is for loggers, which write whole lines and quote their fields, but not every control
// character in them.
type Writer struct{ To io.Writer }

// Write implements io.Writer.
func (w Writer) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.To, Lines(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}
