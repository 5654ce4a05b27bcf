package config

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
)

// parseArguments is fs.Parse, but continues after an error. It returns one line for each wrong flag, so that one edit fixes them all.
func (c *Config) parseArguments(fs *flag.FlagSet, args []string) error {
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
			rest, err = c.unknownFlag(fs, name, args[len(args)-len(rest)-1:], err)
		}
		if err != nil && !errors.Is(err, flag.ErrHelp) {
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

// unknownFlag consumes the flag in args[0] and its value. It accepts a flag of an older etcd. For any other, it returns the flag
// package's error, with a "did you mean" hint if possible.
func (c *Config) unknownFlag(fs *flag.FlagSet, name string, args []string, err error) ([]string, error) {
	if slices.Contains(oldNames(), name) {
		s, rest, err := cutOldFlag(args)
		c.old = append(c.old, s)
		return rest, err
	}
	rest := args[1:]
	if !strings.Contains(args[0], "=") && len(rest) > 0 && !strings.HasPrefix(rest[0], "-") {
		rest = rest[1:]
	}
	if s, found := similar(fs, name); found {
		err = fmt.Errorf("%w; did you mean --%s?", err, s.write(s.name, "="))
	}
	return rest, err
}
