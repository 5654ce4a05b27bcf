package config

import (
	"flag"
	"maps"
	"slices"
)

// keepIfOld reports whether a setting belongs to an older etcd, and keeps it for translateOld.
func (c *Config) keepIfOld(source oldSource, name, value string) bool {
	s := oldSetting{Source: source, Name: name, Value: value}
	if s.IsOld() {
		c.old = append(c.old, s)
	}
	return s.IsOld()
}

// translateOld applies the old settings and lists them in one warning. It runs after all current settings are read.
func (c *Config) translateOld(fs *flag.FlagSet) {
	old := effectiveOld(c.old)
	c.old = nil
	for _, s := range old {
		if s.IsProxy() || s.IsDiscovery() {
			c.ignored = append(c.ignored, ignoredSetting{s.Spelling(), s.Advice(), s.IsProxy()})
			c.emptyClientURLs = true // a machine that could become a proxy did not need them
		}
	}
	var notes []string
	for _, s := range old {
		notes = append(notes, s.Spelling(), s.Translate(oldTarget{c, fs}))
	}
	if len(notes) > 0 {
		c.warn("found settings of an older etcd; replace them once you no longer need to roll back", notes...)
	}
}

// oldTarget implements targetOfOld.
type oldTarget struct {
	*Config
	flags *flag.FlagSet
}

func (t oldTarget) Has(name string) bool {
	_, isGate := t.Features[name]
	return isGate || t.explicit[name]
}

func (t oldTarget) Set(s oldSetting) error {
	before := *t.Config
	before.explicit = maps.Clone(t.explicit)
	value := t.flags.Lookup(s.Name).Value.(flagValue)
	if s.Source == Key && value.isDuration() {
		s.Value = fileSettings(t).duration(value, s.Value)
	}
	err := value.Set(s.Value)
	if err == nil {
		err = newProblem(before, *t.Config)
	}
	if err != nil {
		*t.Config = before
	}
	return err
}

// newProblem returns an error if after is invalid, or if it fails --check-config and before does not.
func newProblem(before, after Config) error {
	before.Warnings, after.Warnings = slices.Clone(before.Warnings), slices.Clone(after.Warnings)
	if err := after.complete(Sources{}); err != nil {
		return err
	}
	if before.complete(Sources{}) == nil && before.tolerated() == nil {
		return after.tolerated()
	}
	return nil
}
