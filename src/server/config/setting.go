package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"quoin.dev/pkg/input"
)

// oldSource is where a setting was written.
type oldSource int

// The sources, in order of precedence.
const (
	Flag oldSource = iota
	Variable
	Key
)

// oldSetting is a setting as the operator gave it.
type oldSetting struct {
	Source oldSource
	Name   string // spelled as a flag, without the dashes
	Value  string
}

// IsOld reports whether etcd 3.7 lacks the setting's name or its value.
func (s oldSetting) IsOld() bool {
	_, old := rules[s.Name]
	value, changed := values[s.Name]
	return old || changed && strings.EqualFold(value.old, s.plain())
}

var looksLikeFlag = regexp.MustCompile(`^--?[a-zA-Z]`)

// cutOldFlag reads the old flag in args[0], and returns the arguments after its value.
func cutOldFlag(args []string) (s oldSetting, rest []string, err error) {
	name, value, assigned := strings.Cut(strings.TrimLeft(args[0], "-"), "=")
	r, rest := rules[name], args[1:]
	switch {
	case assigned:
	case r.boolean:
		value = "true"
	case len(rest) == 0 || looksLikeFlag.MatchString(rest[0]):
		err = fmt.Errorf("flag needs an argument: -%s", name)
	default:
		value, rest = rest[0], rest[1:]
	}
	if r.in33 {
		err = fmt.Errorf("flag provided but not defined: -%s; etcd 3.4 dropped it: use --%s=%s", name, r.flag, value)
	}
	return oldSetting{Flag, name, value}, rest, err
}

// IsProxy reports whether the setting made a machine without data a v2 proxy.
func (s oldSetting) IsProxy() bool {
	return s.Name == "proxy" && slices.Contains([]string{"on", "readonly"}, strings.ToLower(s.plain()))
}

// IsDiscovery reports whether the setting made a member without data use v2 discovery.
func (s oldSetting) IsDiscovery() bool { return s.Name == "discovery" && s.plain() != "" }

// Advice says what to do about a setting without a replacement. It is empty if nothing is lost.
func (s oldSetting) Advice() string {
	if on, err := input.Bool(s.plain()); err == nil && !on {
		return ""
	}
	return rules[s.Name].advice
}

// Spelling returns the name as its source writes it.
func (s oldSetting) Spelling() string {
	switch s.Source {
	case Flag:
		return "--" + s.Name
	case Variable:
		return "ETCD_" + strings.ToUpper(strings.ReplaceAll(s.Name, "-", "_"))
	}
	return s.Name
}

// String returns the name and the value as their source writes them.
func (s oldSetting) String() string {
	if s.Source == Key {
		return s.Name + ": " + s.plain()
	}
	return s.Spelling() + "=" + s.plain()
}

// plain returns the value without surrounding quotes and spaces.
func (s oldSetting) plain() string {
	if text, err := input.Value(s.Value); err == nil {
		return text
	}
	return s.Value
}
