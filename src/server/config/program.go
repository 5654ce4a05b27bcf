package config

import (
	"flag"
	"io"
	"maps"
	"slices"
)

// Complete fills in derived values and validates a Config that a program built from Default. given names the flags that count as
// explicitly set; see Explicit. Complete may be called again after a change. It returns the same errors as Parse.
func (c *Config) Complete(given map[string]bool) error {
	c.explicit = map[string]bool{}
	maps.Copy(c.explicit, given)
	c.Warnings = slices.Clone(c.Warnings[:max(0, len(c.Warnings)-c.derived)])
	return c.complete(Sources{})
}

// Flags returns the default settings and a FlagSet that modifies them, for programs that have their own flags. It omits
// --config-file, --v2-deprecation and flags without effect. Call Complete after parsing.
func Flags() (*Config, *flag.FlagSet) {
	c, r := newDefault()
	wrapFlags(r.fs, c)
	flags := flag.NewFlagSet(r.fs.Name(), flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	r.fs.VisitAll(func(f *flag.Flag) {
		if f.Name != "config-file" && f.Name != "v2-deprecation" && !slices.Contains(retiredFlags, f.Name) {
			flags.Var(f.Value, f.Name, f.Usage)
		}
	})
	return c, flags
}

// Given returns the names of the flags that were given a value.
func (c *Config) Given() map[string]bool { return maps.Clone(c.explicit) }
