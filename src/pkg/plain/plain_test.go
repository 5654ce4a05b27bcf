package plain_test

import (
	"errors"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"quoin.dev/pkg/plain"
)

func TestArgumentsStayText(t *testing.T) {
	for name, c := range map[string]struct{ got, want string }{
		"ordinary text":      {plain.Sprintf("%s\n", `é 日本 a\b "c"`), "é 日本 a\\b \"c\"\n"},
		"escape sequence":    {plain.Sprintf("%s", "\x1b[31m\a"), `\x1b[31m\a`},
		"lines and columns":  {plain.Sprintf("%s\t%s\n", "a\nb", []byte("c\td\r")), `a\nb` + "\t" + `c\td\r` + "\n"},
		"8-bit controls":     {plain.Sprintf("%s", "\u009b\x9b\x7f"), `\u009b\x9b\x7f`},
		"direction":          {plain.Sprintf("%s", "a\u202eb\u2028"), `a\u202eb\u2028`},
		"errors and lists":   {plain.Sprintf("%v %v", errors.New("a\nb"), []string{"\x00"}), `a\nb [\x00]`},
		"verbs and widths":   {plain.Sprintf("%-3s|%*d|%04x|%q|%.1f|%v", "a", 3, 1, uint64(255), "\n", 1.25, time.Second), `a  |  1|00ff|"\n"|1.2|1s`},
		"a block":            {plain.Sprintf("%s", plain.Block("a\n\tb\x1b")), "a\n\tb" + `\x1b`},
		"errors, joined":     {plain.Message("failed:\na\nb\r\x1b\n"), `failed: a; b\r\x1b`},
		"a replacement sign": {plain.Line("\ufffd"), "\ufffd"},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %q, want %q", name, c.got, c.want)
		}
	}
}

func FuzzLine(f *testing.F) {
	f.Add("a\x1b]0;title\a\n\xff\u0085")
	f.Fuzz(func(t *testing.T, text string) {
		line := plain.Line(text)
		if !utf8.ValidString(line) || strings.ContainsFunc(line, unicode.IsControl) || plain.Line(line) != line {
			t.Errorf("%q became %q", text, line)
		}
	})
}
