package command

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"quoin.dev/backup/internal/catalog"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/input"
	"quoin.dev/pkg/input/inputflag"
)

const (
	envPrefix     = "QUOIN_BACKUP_"
	envAnnotation = "variables"
)

// value is a flag with its own parser.
type value struct {
	kind, text string
	parse      func(string) error
}

func (v *value) Type() string   { return v.kind }
func (v *value) String() string { return v.text }

func (v *value) Set(text string) error {
	v.text = text
	return v.parse(text)
}

const listKind = "list"

// textValue refuses an empty text, which usually comes from an unset shell variable.
func textValue(to *string, kind string) *value {
	return &value{kind, *to, func(text string) error {
		if *to = text; text == "" {
			return errors.New("it is empty")
		}
		return nil
	}}
}

// listValue takes items separated by commas, and may be repeated. They replace the default.
func listValue(to *[]string) *value {
	var all []string
	return &value{listKind, strings.Join(*to, ","), func(text string) error {
		if text == "" {
			return errors.New("it is empty")
		}
		all = append(all, strings.Split(text, ",")...)
		*to = all
		return nil
	}}
}

func durationValue(to *time.Duration, initial string) *value {
	v := &value{kind: "duration", parse: func(text string) (err error) {
		*to, err = catalog.ParseDuration(text)
		return err
	}}
	if err := v.Set(initial); err != nil {
		panic(err)
	}
	return v
}

// rateValue takes whole megabytes a second.
func rateValue(bytesPerSecond *int64) *value {
	return &value{kind: "rate", parse: func(text string) error {
		number, hasUnit := strings.CutSuffix(strings.TrimSuffix(text, "/s"), "MB")
		megabytes, err := strconv.ParseInt(strings.TrimSpace(number), 10, 32)
		if err != nil || !hasUnit || megabytes < 1 {
			return errors.New("specify a whole number of megabytes per second, such as 50MB/s")
		}
		*bytesPerSecond = megabytes * 1e6
		return nil
	}}
}

// envFlag defines a flag that falls back to its variable, and then to the others.
func envFlag(fs *pflag.FlagSet, v pflag.Value, name, usage string, others ...string) {
	variables := append([]string{envPrefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))}, others...)
	fs.VarPF(v, name, "", usage+" [$"+strings.Join(variables, ", $")+"]").Annotations = map[string][]string{envAnnotation: variables}
}

func (a *app) loadEnv(fs *pflag.FlagSet) (err error) {
	fs.VisitAll(func(f *pflag.Flag) {
		for _, name := range f.Annotations[envAnnotation] {
			if text := a.Getenv(name); text != "" && !f.Changed {
				if setErr := variableReader.Set(f, text); setErr != nil {
					err = cli.Usagef("%s: %w", name, setErr)
				}
				return
			}
		}
	})
	return err
}

// syntax lists the flags whose type does not tell how to read them.
var syntax = map[string]input.Syntax{"endpoints": input.AsAddresses, "user": input.AsUser, "max-rate": input.AsWord}

// flagReader accepts the names that variableReader refuses, so that backups under such a name stay reachable.
var flagReader = inputflag.Reader{Syntax: syntax, OnDoubt: func(_ string, doubt input.Doubt) error {
	if doubt == inputflag.UnmatchedQuote {
		return input.ErrQuote
	}
	return nil
}}

// variableReader refuses a value that systemd and a shell read differently from the same file. The service would store
// backups where a restore does not look. Reading the value as a shell does would abandon the backups in a directory
// that really has such a name.
var variableReader = inputflag.Reader{Syntax: syntax, OnDoubt: func(flag string, doubt input.Doubt) error {
	switch doubt {
	case inputflag.UnmatchedQuote:
		return input.ErrQuote
	case input.Comment:
		return fmt.Errorf("the value ends in a comment; move the comment to its own line, or use --%s to keep the #", flag)
	}
	return fmt.Errorf("the value has an unexpanded variable or ~; write it out, or use --%s to keep it", flag)
}}
