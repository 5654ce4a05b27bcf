package command

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"quoin.dev/backup/internal/catalog"
	"quoin.dev/pkg/input"
)

const (
	envPrefix     = "QUOIN_BACKUP_"
	envAnnotation = "variables"
)

// value is a flag that ignores the quotes and blanks that manifests and environment files leave around its text.
type value struct {
	kind, text string
	parse      func(string) error
}

func (v *value) Type() string   { return v.kind }
func (v *value) String() string { return v.text }

func (v *value) Set(text string) (err error) {
	if v.text = text; v.kind != listKind { // the items of a list have their own quotes
		if v.text, err = input.Value(text); err != nil {
			return err
		}
	}
	return v.parse(v.text)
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
		items, err := input.List(text)
		if err == nil && len(items) == 0 {
			err = errors.New("it is empty")
		}
		all = append(all, items...)
		*to = all
		return err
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
				if setErr := setFromVariable(f, text); setErr != nil {
					err = usagef("%s: %w", name, setErr)
				}
				return
			}
		}
	})
	return err
}

// setFromVariable refuses a value that systemd and a shell read differently from the same file. The service would store
// backups where a restore does not look. Reading the value as a shell does would abandon the backups in a directory
// that really has such a name.
func setFromVariable(f *pflag.Flag, text string) error {
	_, hasComment := input.CutComments(text)
	switch {
	case f.Name == "user": // it may include a password
	case hasComment:
		return fmt.Errorf("the value ends in a comment; move the comment to its own line, or use --%s to keep the #", f.Name)
	case input.HasPlaceholder(text) || strings.HasPrefix(text, "~/"):
		return fmt.Errorf("the value has an unexpanded variable or ~; write it out, or use --%s to keep it", f.Name)
	}
	return f.Value.Set(text)
}
