package inputflag_test

import (
	"errors"
	"testing"

	"github.com/spf13/pflag"

	"quoin.dev/pkg/input"
	"quoin.dev/pkg/input/inputflag"
)

func newFlags() *pflag.FlagSet {
	fs := pflag.NewFlagSet("", pflag.ContinueOnError)
	fs.Bool("on", false, "")
	fs.Int("size", 0, "")
	fs.Duration("wait", 0, "")
	fs.StringSlice("endpoints", nil, "")
	fs.StringSlice("files", nil, "")
	for _, name := range []string{"dir", "user", "password", "prefix"} {
		fs.String(name, "", "")
	}
	return fs
}

func TestValuesAsFilesOfVariablesLeaveThem(t *testing.T) {
	for _, c := range []struct {
		flag, given, want string
		doubt             input.Doubt
	}{
		{flag: "on", given: "\"yes\" # for now\r", want: "true"},
		{flag: "size", given: "1e3# bytes\r", want: "1000"},
		{flag: "wait", given: "'5s'\r\n", want: "5s"},
		{flag: "endpoints", given: "a:1, \"b:2\" # was c:3\r", want: "[a:1,b:2]"},
		{flag: "files", given: "a, b # ours", want: "[a,b # ours]", doubt: input.Comment},
		{flag: "dir", given: "\"/a#1\"\r", want: "/a#1"},
		{flag: "dir", given: "/a # ours\r", want: "/a # ours", doubt: input.Comment},
		{flag: "dir", given: "/${HOST}", want: "/${HOST}", doubt: input.Placeholder},
		{flag: "dir", given: "'~/a'", want: "~/a", doubt: input.LiteralPath},
		{flag: "dir", given: "/a'", want: "/a'", doubt: inputflag.UnmatchedQuote},
		{flag: "user", given: "\"u:a # b \"\r", want: "u:a # b "},
		{flag: "user", given: "u:a'", want: "u:a'"},
		{flag: "password", given: "a # $b'\r\n", want: "a # $b'"},
		{flag: "password", given: "a \r\n", want: "a ", doubt: input.PaddedCredential},
		{flag: "prefix", given: "\"a\" # b\r", want: "\"a\" # b\r"},
	} {
		var doubt input.Doubt
		fs := newFlags()
		fs.VisitAll(inputflag.Reader{
			Syntax: map[string]input.Syntax{
				"endpoints": input.AsAddresses, "user": input.AsUser, "password": input.AsPassword, "prefix": input.AsKey,
			},
			OnDoubt: func(_ string, d input.Doubt) error {
				doubt = d
				return nil
			},
		}.Wrap)
		err := fs.Parse([]string{"--" + c.flag + "=" + c.given})
		if got := fs.Lookup(c.flag).Value.String(); err != nil || got != c.want || doubt != c.doubt {
			t.Errorf("--%s=%q: got %q, %q, %v; want %q, %q", c.flag, c.given, got, doubt, err, c.want, c.doubt)
		}
	}
}

func TestRefusedValueIsNotSet(t *testing.T) {
	f, refusal := newFlags().Lookup("dir"), errors.New("refused")
	strict := inputflag.Reader{OnDoubt: func(string, input.Doubt) error { return refusal }}
	if err := strict.Set(f, "/a # b"); !errors.Is(err, refusal) || f.Value.String() != "" {
		t.Errorf("got %q, %v", f.Value, err)
	}
}

func TestHelpIsUnchanged(t *testing.T) {
	fs := newFlags()
	want := fs.FlagUsages()
	fs.VisitAll(inputflag.Reader{}.Wrap)
	if got := fs.FlagUsages(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
