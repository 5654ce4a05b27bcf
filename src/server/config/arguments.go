package config

import (
	"errors"
	"flag"
	"fmt"
	"strings"
)

// parseArguments is fs.Parse, but continues after an error. It returns one line for each wrong flag, so that one edit fixes them all.
func parseArguments(fs *flag.FlagSet, args []string) error {
	var wrong []error
	for {
		err := fs.Parse(args)
		if errors.Is(err, flag.ErrHelp) && len(wrong) == 0 {
			return flag.ErrHelp
		}
		if err == nil {
			break
		}
		rest := fs.Args()
		if _, name, unknown := strings.Cut(err.Error(), "flag provided but not defined: -"); unknown && len(rest) < len(args) {
			_, value, assigned := strings.Cut(args[len(args)-len(rest)-1], "=")
			if !assigned && len(rest) > 0 && !strings.HasPrefix(rest[0], "-") {
				value, rest = rest[0], rest[1:]
			}
			err = explainUnknown(fs, name, value, err)
		}
		if !errors.Is(err, flag.ErrHelp) {
			wrong = append(wrong, err)
		}
		if len(rest) == len(args) {
			break // the flag package does not get past a syntax error
		}
		args = rest
	}
	if len(wrong) > 0 {
		return &UsageError{errors.Join(wrong...)}
	}
	return nil
}

// explainUnknown adds the replacement of a removed flag, or a "did you mean" hint, to the flag package's error.
func explainUnknown(fs *flag.FlagSet, name, value string, err error) error {
	if r, removed := removals[name]; removed {
		return fmt.Errorf("%w; %s", err, r.advice(value, asFlag))
	}
	if s, found := similar(fs, name); found {
		return fmt.Errorf("%w; did you mean --%s?", err, s.write(s.name, "="))
	}
	return err
}
