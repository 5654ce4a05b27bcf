package input_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"quoin.dev/pkg/input"
)

func TestValue(t *testing.T) {
	for in, want := range map[string]string{
		"":                   "",
		" /data\r\n":         "/data",
		`"/data"`:            "/data",
		`'/my data'`:         "/my data",
		`"'/data'"`:          "/data",
		`""`:                 "",
		"\u201c/data\u201d":  "/data",
		"\ufeff/data\u200b":  "/data",
		`"C:\temp\new"`:      `C:\temp\new`,
		`"{\"maxsize\": 1}"`: `{"maxsize": 1}`,
		`{"maxsize": 1}`:     `{"maxsize": 1}`,
		"/srv/o'brien":       "/srv/o'brien",
	} {
		if got, err := input.Value(in); err != nil || got != want {
			t.Errorf("%q: got %q, %v", in, got, err)
		}
	}
	for _, in := range []string{`"`, `"/my`, `data"`, `'/data"`, `"a","b"`, `"a" "b"`} {
		if got, err := input.Value(in); !errors.Is(err, input.ErrQuote) {
			t.Errorf("%q: got %q, %v", in, got, err)
		}
	}
}

func TestBool(t *testing.T) {
	for text, want := range map[string]bool{"true": true, "1": true, "Yes": true, "ON": true, "f": false, "no": false, "Off": false, "n": false} {
		if got, err := input.Bool(text); got != want || err != nil {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "2", "enabled"} {
		if got, err := input.Bool(text); err == nil {
			t.Errorf("%q: got %v", text, got)
		}
	}
}

func TestList(t *testing.T) {
	for in, want := range map[string]string{
		"":                                   "",
		" , ":                                "",
		"a,b":                                "a b",
		" a , b , ":                          "a b",
		"a,\n  b,\r\n":                       "a b",
		"a\nb\n":                             "a b",
		"a,,b":                               "a  b",
		`"a,b"`:                              "a b",
		`"a","b"`:                            "a b",
		`["a", 'b']`:                         "a b",
		"[stderr]":                           "stderr",
		"[::1]":                              "[::1]",
		"[127.0.0.1]":                        "127.0.0.1",
		"[::1],[::2]":                        "[::1] [::2]",
		`["http://[::1]:1"]`:                 "http://[::1]:1",
		`one="http://a:1", two='http://b:1'`: "one=http://a:1 two=http://b:1",
		`"one=http://a:1","two=http://b:1"`:  "one=http://a:1 two=http://b:1",
		"one = http://a:1":                   "one=http://a:1",
	} {
		got, err := input.List(in)
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%q: got %q, %v", in, got, err)
		}
	}
	for _, in := range []string{`"a,b`, `one="http://a:1`, `a,b"`} {
		if got, err := input.List(in); !errors.Is(err, input.ErrQuote) {
			t.Errorf("%q: got %q, %v", in, got, err)
		}
	}
}

// FuzzList: a list that was read means the same when it is written plainly.
func FuzzList(f *testing.F) {
	for _, seed := range []string{"", "a,b", `"a",'b'`, "[a]", "a=\"b\"", ",\n,", "="} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, s string) {
		items, err := input.List(s)
		if err != nil || strings.ContainsAny(s, "[]\"'`\n\r\u201c\u201d\u201e\u2018\u2019\ufeff\u200b") {
			return
		}
		if again, err := input.List(strings.Join(items, ",")); err != nil || !slices.Equal(items, again) {
			t.Errorf("%q: %q became %q, %v", s, items, again, err)
		}
	})
}

func TestInteger(t *testing.T) {
	for in, want := range map[string]string{
		"8.589934592e+09": "8589934592", "1e3": "1000", "250.0": "250", "10.000": "10.000", "1.25e1": "1.25e1", "0x1e3": "0x1e3",
	} {
		if got := input.Integer(in); got != want {
			t.Errorf("%q: got %q", in, got)
		}
	}
}

func TestComments(t *testing.T) {
	for in, want := range map[string]string{
		"/a  # main site": "/a",
		"/a\t#main":       "/a",
		"/a# main site":   "/a", // systemd's reading of "/a" # main site
		"/a#main site":    "/a",
		"# later":         "",
		"a # 1\nb # 2":    "a\nb",
		"/nas/#backup":    "/nas/#backup",
		"/my disk/c#":     "/my disk/c#",
	} {
		if got, _, err := input.AsWord.Read(in + "\r\n"); got != want || err != nil {
			t.Errorf("%q: got %q, %v", in, got, err)
		}
		if got, doubts, _ := input.AsText.Read(in + "\r\n"); got != in || (len(doubts) > 0) != (in != want) {
			t.Errorf("%q as text: got %q, %v", in, got, doubts)
		}
	}
}

func TestPlaceholders(t *testing.T) {
	for in, want := range map[string]bool{
		"$HOME/a": true, "/a/${B}": true, "$(POD)": true, "{{ dir }}": true, `%DATA%\a`: true,
		`\\host\c$\a`: false, "s3://b/%EC%84%9C": false, "100%": false,
	} {
		if _, got, _ := input.AsText.Read(in); (len(got) > 0) != want {
			t.Errorf("%q: got %v", in, got)
		}
	}
}
