package config

import (
	"flag"
	"maps"
	"slices"
	"strings"

	"quoin.dev/pkg/input"
)

// setting is a flag, with a value if that is known.
type setting struct{ name, value string }

// write formats the setting for its source. name is the flag or variable name, and assign is "=" or ": ".
func (s setting) write(name, assign string) string {
	if s.value == "" {
		return name
	}
	return name + assign + s.value
}

// similar suggests a setting for an unknown name. The suggestion differs only in separators, case or one letter, or it replaces an
// experimental flag of etcd 3.5.
func similar(fs *flag.FlagSet, name string) (s setting, found bool) {
	name = strings.ToLower(strings.NewReplacer("-", "", "_", "").Replace(name[strings.LastIndex(name, ".")+1:]))
	name, experimental := strings.CutPrefix(strings.TrimPrefix(name, "etcd"), "experimental")
	if experimental {
		gate := strings.TrimSuffix(strings.TrimPrefix(name, "enable"), "enabled")
		for _, known := range slices.Sorted(maps.Keys(beta)) {
			if strings.EqualFold(known, gate) {
				return setting{"feature-gates", known + "=true"}, true
			}
		}
	}
	var flat []string
	flags := map[string]string{} // by flat name
	fs.VisitAll(func(f *flag.Flag) {
		if !slices.Contains(retiredFlags, f.Name) && !slices.Contains(notInFiles, f.Name) {
			flat = append(flat, strings.ReplaceAll(f.Name, "-", ""))
			flags[flat[len(flat)-1]] = f.Name
		}
	})
	maxEdits := 0
	if len(name) > 4 {
		maxEdits = 1
	}
	nearest, found := input.Nearest(name, flat, maxEdits)
	return setting{name: flags[nearest]}, found
}

// UnknownVariables returns a warning for each ETCD_* variable of an environment ("KEY=value" texts) that no flag reads.
func UnknownVariables(environ []string) (warnings []Warning) {
	_, r := newDefault()
	for _, name := range UnknownEnv(environ) {
		w := Warning{Message: "unrecognized environment variable", Fields: map[string]string{"environment-variable": name}}
		if s, found := similar(r.fs, name); found {
			w.Fields["similar"] = s.write(EnvName(s.name), "=")
		}
		warnings = append(warnings, w)
	}
	return warnings
}
