package input_test

import (
	"bufio"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding/unicode"

	"quoin.dev/pkg/input"
)

func TestReader(t *testing.T) {
	encoded := func(order unicode.Endianness, mark unicode.BOMPolicy, text string) string {
		out, err := unicode.UTF16(order, mark).NewEncoder().String(text)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	for _, want := range []string{"", "\n", "put k v\r\n", "\nget ä€😀\n", strings.Repeat("0123456789äöüß\n", 1000)} {
		forms := map[string]string{
			"UTF-8":              want,
			"UTF-8 with a mark":  "\ufeff" + want,
			"UTF-16LE":           encoded(unicode.LittleEndian, unicode.UseBOM, want),
			"UTF-16BE":           encoded(unicode.BigEndian, unicode.UseBOM, want),
			"UTF-16LE, unmarked": encoded(unicode.LittleEndian, unicode.IgnoreBOM, want),
			"UTF-16BE, unmarked": encoded(unicode.BigEndian, unicode.IgnoreBOM, want),
		}
		for name, form := range forms {
			got, err := io.ReadAll(input.NewTextReader(bufio.NewReader(strings.NewReader(form))))
			if err != nil || string(got) != want {
				t.Errorf("%s: got %.40q, %v; want %.40q", name, got, err, want)
			}
		}
	}
	for _, text := range []string{"\xef", "\xef\xbb", "é"} {
		if got, err := io.ReadAll(input.NewTextReader(bufio.NewReader(strings.NewReader(text)))); err != nil || string(got) != text {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
	broken := bufio.NewReader(iotest.ErrReader(io.ErrClosedPipe))
	if _, err := io.ReadAll(input.NewTextReader(broken)); err != io.ErrClosedPipe {
		t.Errorf("got error %v", err)
	}
}

// Somebody who types an empty line waits for the answer before the next one.
func TestReaderDoesNotWaitForMore(t *testing.T) {
	typed, stdin := io.Pipe()
	go func() { _, _ = io.WriteString(stdin, "\n") }() // and nothing more
	line, err := bufio.NewReader(input.NewTextReader(bufio.NewReader(typed))).ReadString('\n')
	if line != "\n" || err != nil {
		t.Errorf("got %q, %v", line, err)
	}
	typed.Close()
}

// What follows a password is for the command.
func TestReaderTakesNoMoreThanItReturns(t *testing.T) {
	for _, text := range []string{"\ufeffp\nrest", "\xff\xfep\x00\n\x00rest"} {
		in := bufio.NewReader(strings.NewReader(text))
		r, one := input.NewTextReader(in), make([]byte, 1)
		for one[0] != '\n' {
			if _, err := io.ReadFull(r, one); err != nil {
				t.Fatal(err)
			}
		}
		if rest, _ := io.ReadAll(in); string(rest) != "rest" {
			t.Errorf("%q: left is %q", text, rest)
		}
	}
}

func TestName(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "\xef": "", "text": "", "\xff": "", "\ufefftext": "UTF-8 with a byte-order mark", "\xff\xfet\x00": "UTF-16", "\xfe\xff\x00t": "UTF-16",
	} {
		if got := input.Name([]byte(text)); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
