package config

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"quoin.dev/pkg/input"
)

// parseFile reads a YAML or JSON file whose keys are flag names. Flags and environment variables are then ignored.
func parseFile(path string, src Sources) (*Config, error) {
	raw, err := src.ReadFile(path)
	if err != nil {
		return nil, err
	}
	c, err := parseDocument(path, raw)
	if err == nil {
		c, err = finish(c, src)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

func parseDocument(path string, raw []byte) (*Config, error) {
	c, r := newDefault()
	c.ConfigFile = path
	document, err := c.readDocument(raw)
	if err != nil {
		return nil, err
	}
	registerFileOnly(r.fs, c)
	wrapFlags(r.fs, c)
	c.warn("loaded server configuration, other configuration command line flags and environment variables will be ignored if provided", "path", path)
	if err := (fileSettings{c, r.fs}).applyAll("", document.Fields, false); err != nil {
		return nil, c.blameObeyed(err)
	}
	c.translateOld(r.fs)
	if len(c.explicit) == 0 {
		c.warn("configuration file contains no settings; using the defaults", "path", path)
	}
	return c, nil
}

// readDocument returns a map, or Null for a file without settings.
func (c *Config) readDocument(raw []byte) (input.Node, error) {
	text, err := input.Text(raw)
	if err != nil {
		return input.Node{}, fmt.Errorf("expected a YAML or JSON file, but %w", err)
	}
	document, err := input.ParseYAMLLeniently(text, func(err error) {
		c.tolerate(fmt.Errorf("%s: %w", c.ConfigFile, err), "the last value in the first document is used")
	})
	switch {
	case err != nil:
		return document, fmt.Errorf("error converting YAML to JSON: %w", err) // etcd's message
	case document.Kind == input.Mapping || document.Kind == input.Null:
		return document, nil
	case document.Kind == input.Scalar && strings.Contains(document.Text, "ETCD_"):
		return document, fmt.Errorf(`line %d: expected "name: value"; set ETCD_* variables in the environment, not in --config-file`, document.Line)
	}
	return document, fmt.Errorf(`line %d: expected "name: value"`, document.Line)
}

// fileSettings applies a configuration file to a Config through its flags.
type fileSettings struct {
	*Config
	flags *flag.FlagSet
}

// applyAll applies the settings of the file, or of a section, whose prefix ends in a dot. misspelled means that etcd does not
// recognize the section.
func (s fileSettings) applyAll(prefix string, fields []input.Field, misspelled bool) error {
	for _, field := range fields {
		key := prefix + input.Trim(field.Key)
		misspelled := misspelled || key != prefix+field.Key || strings.Contains(field.Key, ".")
		if field.Kind == input.Mapping && s.flag(key) == nil {
			s.noteIgnored(s.flags, key, key, "a section", asKey) // --initial-cluster can be written as a map
			if err := s.applyAll(key+".", field.Fields, misspelled); err != nil {
				return err
			}
			continue
		}
		if err := s.apply(key, field.Node, misspelled); err != nil {
			return fmt.Errorf("line %d: %w", field.Line, err)
		}
	}
	return nil
}

// flag returns the flag that a key sets, or nil. Keys are case-insensitive, as in etcd.
func (s fileSettings) flag(key string) *flag.Flag {
	name := strings.ToLower(key)
	if mapped, ok := nestedKeys[name]; ok {
		name = mapped
	} else if strings.Contains(name, ".") || slices.Contains(notInFiles, name) {
		return nil
	}
	return s.flags.Lookup(name)
}

func (s fileSettings) apply(key string, value input.Node, misspelled bool) error {
	f := s.flag(key)
	all, _ := items(value, false) // no old setting is a map
	switch {
	case value.Kind == input.Null: // sample files list keys without values
		return nil
	case s.keepIfOld(Key, strings.ToLower(key), strings.Join(all, ",")):
		return nil
	case f == nil && isSection(strings.ToLower(key)):
		return fmt.Errorf(`%q is a section; expected indented "name: value" lines below it`, key)
	case f == nil && strings.Contains(strings.ToLower(key), "tlsinfo.") && (len(value.Items) > 0 || value.Text != "" && value.Text != "false"):
		// etcd applies some of these Go field names, so ignoring one could drop a protection.
		return unknownTLS(key)
	case f == nil:
		s.unknownKey(key, value)
		return nil
	case s.explicit[f.Name]:
		s.tolerateAt(value, fmt.Errorf("%q is set twice", key), "a key in lower case or in a section takes precedence")
		if key != strings.ToLower(key) && !strings.Contains(key, ".") || ignoredByEtcd(key) {
			return nil
		}
	}
	before := f.Value.String()
	err := s.set(f, key, value)
	if err != nil && ignoredByEtcd(key) {
		s.tolerateAt(value, err, notUsed)
		_ = f.Value.(flagValue).Value.Set(before) // a failed Set clears numbers and booleans, and leaves other types alone
		return nil
	}
	if err != nil || f.Value.String() != before {
		s.noteObeyed(f, key, misspelled || ignoredByEtcd(key))
	}
	return err
}

func (s fileSettings) tolerateAt(value input.Node, err error, effect string) {
	s.tolerate(fmt.Errorf("%s: line %d: %w", s.ConfigFile, value.Line, err), effect)
}

func (s fileSettings) set(f *flag.Flag, key string, value input.Node) error {
	text, err := s.text(f, value)
	if err != nil {
		return fmt.Errorf("invalid value for %q: %w", key, err)
	}
	if err := f.Value.Set(text); err != nil {
		return fmt.Errorf("invalid value %q for %q: %w", text, key, err)
	}
	return nil
}

// unknownKey warns about an unknown key, which may belong to a later version. An unknown TLS setting also fails
// --check-config, because the operator may rely on a protection that is not in effect.
func (s fileSettings) unknownKey(key string, value input.Node) {
	section, name := "", strings.ToLower(strings.ReplaceAll(key, "_", "-"))
	if dot := strings.LastIndex(name, "."); dot >= 0 {
		section, name = name[:dot], name[dot+1:]
	}
	if isTLS := strings.HasSuffix(section, "transport-security") || strings.HasSuffix(section, "tlsinfo"); isTLS || section != "" && slices.Contains(tlsKeys(), name) {
		s.tolerateAt(value, unknownTLS(key), notUsed)
		return
	}
	fields := []string{"setting", key}
	if meant, found := similar(s.flags, key); found {
		fields = append(fields, "similar", meant.write(meant.name, ": "))
	}
	all, _ := items(value, true) // only an empty value matters
	s.noteIgnored(s.flags, key, name, strings.Join(all, ","), asKey)
	s.warn("ignoring unknown setting in the configuration file", fields...)
}

func unknownTLS(key string) error {
	return fmt.Errorf("unknown TLS setting %q; expected client-transport-security or peer-transport-security "+
		"with the keys %s", key, strings.Join(tlsKeys(), ", "))
}

// text converts a YAML value to the syntax of the corresponding flag.
func (s fileSettings) text(f *flag.Flag, v input.Node) (string, error) {
	flag := f.Value.(flagValue)
	switch {
	case v.Kind == input.Scalar && flag.isDuration():
		return s.duration(flag, v.Text), nil
	case v.Kind == input.Scalar:
		return v.Text, nil
	case v.Kind == input.Sequence && !flag.isList():
		return "", errors.New("expected a single value, not a list")
	case v.Kind == input.Mapping && !flag.isPairList():
		return "", withHint(errors.New("unexpected nested keys"), cmp.Or(flag.form(""), "a single value"))
	}
	all, err := items(v, flag.isPairList())
	return strings.Join(all, ","), err
}

// items returns the items of a list. If pairs is set, it also accepts a map: {a: URL} becomes a=URL.
func items(v input.Node, pairs bool) (all []string, err error) {
	switch {
	case v.Kind == input.Scalar:
		return []string{v.Text}, nil
	case v.Kind == input.Null, v.Kind == input.Mapping && !pairs:
		return nil, fmt.Errorf("expected a list of strings in line %d", v.Line)
	}
	for _, item := range v.Items {
		below, err := items(item, pairs)
		if err != nil {
			return nil, err
		}
		all = append(all, below...)
	}
	for _, field := range v.Fields {
		below, err := items(field.Node, pairs)
		if err != nil {
			return nil, err
		}
		for _, item := range below {
			all = append(all, field.Key+"="+item)
		}
	}
	return all, nil
}

// duration reads a bare number as nanoseconds, as etcd does in a file. It warns if the value is so small that the unit is probably
// missing.
func (s fileSettings) duration(flag flagValue, text string) string {
	number := input.Integer(input.Trim(text))
	flag.warnOfOctal(number)
	n, err := strconv.ParseInt(strings.ReplaceAll(number, "_", ""), 10, 64)
	if err != nil {
		return text // has a unit, or is invalid
	}
	d := time.Duration(n)
	if d > 0 && d < time.Microsecond {
		s.warn("duration without a unit is parsed as nanoseconds in a configuration file", "setting", flag.name, "given", text, "with-unit", text+"s")
	}
	return d.String()
}
