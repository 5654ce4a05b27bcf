package config

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"quoin.dev/pkg/input"
)

// oldGates is the name of a translated setting whose value is one feature gate, as "Name=true".
const oldGates = "feature-gates"

// targetOfOld is the configuration that receives the translated settings.
type targetOfOld interface {
	// Has reports whether a flag or a feature gate is set.
	Has(name string) bool
	// Set applies a current setting. After an error, the configuration is unchanged.
	Set(oldSetting) error
}

// effectiveOld returns the settings that count, sorted by name. A flag overrides a variable, a later value overrides an earlier one,
// and an empty value counts as unset.
func effectiveOld(given []oldSetting) []oldSetting {
	all := slices.Clone(given)
	slices.Reverse(all)
	slices.SortStableFunc(all, func(a, b oldSetting) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Source, b.Source)) })
	all = slices.CompactFunc(all, func(a, b oldSetting) bool { return a.Name == b.Name })
	return slices.DeleteFunc(all, func(s oldSetting) bool { return s.plain() == "" })
}

// Translate applies an old setting, unless its replacement is set, and returns a note for the operator. It cannot fail: etcd 3.7
// and earlier quoin releases start with any value in an old variable or key.
func (s oldSetting) Translate(to targetOfOld) (note string) {
	r := rules[s.Name]
	current, err := s.replacement()
	switch {
	case err != nil:
		return "ignored: " + err.Error()
	case current.Name == "":
		return "ignored: " + cmp.Or(s.Advice(), "remove it")
	case to.Has(cmp.Or(r.gate, r.flag)):
		return "ignored: " + current.Spelling() + " takes precedence"
	case s.needsConsent():
		return "ignored: to apply it, use " + current.String()
	}
	if err := to.Set(current); err != nil {
		return fmt.Sprintf("ignored: %s is invalid: %v", current, err)
	}
	return "applied as " + current.String()
}

// replacement returns the current setting with the same meaning. Its name is empty if there is none.
func (s oldSetting) replacement() (oldSetting, error) {
	r := rules[s.Name]
	on, err := input.Bool(s.plain())
	switch {
	case r.boolean && err != nil:
		return oldSetting{}, fmt.Errorf("expected true or false, not %q", s.Value)
	case r.gate != "":
		return oldSetting{s.Source, oldGates, r.gate + "=" + strconv.FormatBool(on)}, nil
	case s.Name == "debug" && on:
		return oldSetting{s.Source, r.flag, "debug"}, nil
	case s.Name == "debug":
		return oldSetting{}, nil
	}
	return oldSetting{s.Source, r.flag, s.Value}, nil
}

// needsConsent reports whether the setting may have had no effect so far, and applying it could stop or expose the member.
func (s oldSetting) needsConsent() bool {
	switch s.Name {
	case "experimental-peer-skip-client-san-verification": // etcd 3.4 and 3.5 do not read it from a file
		return s.Source == Key
	case "experimental-memory-mlock": // the database may exceed RLIMIT_MEMLOCK
		return s.Source != Flag
	case "log-output": // the file may not be writable
		return s.Source != Flag && !slices.Contains([]string{"default", "stdout", "stderr"}, s.plain())
	}
	return rules[s.Name].in33
}
