package input_test

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"quoin.dev/pkg/input"
)

// endless counts the bytes that are read from it.
type endless struct{ readBytes int64 }

func (e *endless) Read(p []byte) (int, error) {
	clear(p)
	e.readBytes += int64(len(p))
	return len(p), nil
}

func TestLimitFromBothSides(t *testing.T) {
	limit := input.Limit{What: "a test", Bytes: 10_000}
	for name, read := range map[string]func(string) (string, error){
		"ReadAll": func(text string) (string, error) {
			got, err := limit.ReadAll(strings.NewReader(text))
			return string(got), err
		},
		"ReadLine": func(text string) (string, error) {
			return limit.ReadLine(bufio.NewReader(strings.NewReader(text + "the next line")))
		},
		"ReadFile": func(text string) (string, error) {
			got, err := limit.ReadFile(fileWith(t, text))
			return string(got), err
		},
	} {
		largest := strings.Repeat("x", 9999) + "\n"
		if got, err := read(largest); err != nil || got != largest {
			t.Errorf("%s: got %d bytes, %v", name, len(got), err)
		}
		const want = "larger than 10000 bytes, the limit for a test"
		if _, err := read("x" + largest); !input.IsTooLarge(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s of one more byte: %v", name, err)
		}
	}
}

func TestEndlessInputIsReadOnlyToTheLimit(t *testing.T) {
	const bufferBytes = 4096
	var all, line endless
	if _, err := input.Settings.ReadAll(&all); !input.IsTooLarge(err) || all.readBytes > 1<<20+1 {
		t.Errorf("ReadAll read %d bytes: %v", all.readBytes, err)
	}
	_, err := input.Settings.ReadLine(bufio.NewReaderSize(&line, bufferBytes))
	if !input.IsTooLarge(err) || line.readBytes > 1<<20+bufferBytes {
		t.Errorf("ReadLine read %d bytes: %v", line.readBytes, err)
	}
}

func TestResetLimitsEachRecord(t *testing.T) {
	r := input.Limit{Bytes: 2}.Reader(strings.NewReader("aabbccc"))
	for range 2 {
		if _, err := io.ReadFull(r, make([]byte, 2)); err != nil {
			t.Fatal(err)
		}
		r.Reset()
	}
	if _, err := io.ReadFull(r, make([]byte, 3)); !input.IsTooLarge(err) {
		t.Errorf("got %v", err)
	}
}
