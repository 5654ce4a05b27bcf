// Package inputflag makes the flags of the tools read their values as package input does. It is separate so that the
// server and the client do not link pflag.
package inputflag

import (
	"fmt"
	"strconv"

	"github.com/spf13/pflag"

	"quoin.dev/pkg/input"
)

// UnmatchedQuote is the doubt about a text or a list with input.ErrQuote.
const UnmatchedQuote input.Doubt = "unmatched quotation mark; write the value without quotes"

// A Reader sets flags. The zero value derives each syntax from the flag's type, and ignores doubts.
type Reader struct {
	// Syntax overrides the type, by the name of the flag.
	Syntax map[string]input.Syntax
	// OnDoubt warns about a value, or returns an error to refuse it.
	OnDoubt func(flag string, doubt input.Doubt) error
}

var scalars = map[string]input.Syntax{
	"bool": input.AsBool, "duration": input.AsWord,
	"int": input.AsInteger, "int64": input.AsInteger,
	"uint": input.AsInteger, "uint32": input.AsInteger, "uint64": input.AsInteger,
}

func (r Reader) syntax(f *pflag.Flag) input.Syntax {
	if s, ok := r.Syntax[f.Name]; ok {
		return s
	}
	if s, ok := scalars[f.Value.Type()]; ok {
		return s
	}
	if f.Value.Type() == "stringSlice" || f.Value.Type() == "list" {
		return input.AsList
	}
	return input.AsText
}

// Set sets a flag, even if another Reader has wrapped it.
func (r Reader) Set(f *pflag.Flag, given string) error {
	text, doubts, err := r.syntax(f).Read(given)
	if _, isScalar := scalars[f.Value.Type()]; err != nil && isScalar {
		return err
	} else if err != nil {
		doubts = append(doubts, UnmatchedQuote)
	}
	for _, doubt := range doubts {
		if r.OnDoubt == nil {
			break
		}
		if err := r.OnDoubt(f.Name, doubt); err != nil {
			return err
		}
	}
	if _, err := strconv.Atoi(text); err == nil && text != "0" && f.Value.Type() == "duration" {
		return fmt.Errorf("the duration needs a unit, such as %ss", text)
	}
	if w, ok := f.Value.(*wrapped); ok {
		return w.Value.Set(text)
	}
	return f.Value.Set(text)
}

type wrapped struct {
	pflag.Value
	set func(string) error
}

func (w *wrapped) Set(given string) error { return w.set(given) }

// Wrap makes the command line set a flag through r, unless the flag is wrapped already.
func (r Reader) Wrap(f *pflag.Flag) {
	if _, done := f.Value.(*wrapped); done {
		return
	}
	f.Value = &wrapped{f.Value, func(given string) error { return r.Set(f, given) }}
	// The help omits a default that is zero, but pflag knows these spellings of zero only for its own types.
	switch f.DefValue {
	case "0s":
		f.DefValue = "0"
	case "[]":
		f.DefValue = ""
	}
}

// WrapScalar wraps a number, a duration or a boolean. It is for commands whose other flags hold the user's own text.
func WrapScalar(f *pflag.Flag) {
	if _, ok := scalars[f.Value.Type()]; ok {
		Reader{}.Wrap(f)
	}
}

// A Command is a *cobra.Command.
type Command[C any] interface {
	Commands() []C
	Flags() *pflag.FlagSet
	PersistentFlags() *pflag.FlagSet
}

// Each calls do for the flags of a command and all its descendants.
func Each[C Command[C]](cmd C, do func(*pflag.Flag)) {
	cmd.Flags().VisitAll(do)
	cmd.PersistentFlags().VisitAll(do)
	for _, below := range cmd.Commands() {
		Each(below, do)
	}
}
