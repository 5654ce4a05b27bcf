package config

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"quoin.dev/pkg/input"
)

// A flagValue is a flag of a member. It reads its value with an input.Syntax, whether that comes from an argument, a
// variable or a file, and adds what only a member has: the old names, and errors that show the expected format.
type flagValue struct {
	flag.Value
	name     string
	flags    *flag.FlagSet // all flags
	settings *Config       // the Config that the flag sets
}

// verbatim lists the flags whose values keep surrounding quotes and spaces.
var verbatim = []string{"discovery-user", "discovery-password", "discovery-auth-token"}

// wrapFlags wraps each flag in a flagValue, unless it is already wrapped.
func wrapFlags(fs *flag.FlagSet, c *Config) {
	fs.VisitAll(func(f *flag.Flag) {
		if _, done := f.Value.(flagValue); !done {
			f.Value = flagValue{f.Value, f.Name, fs, c}
		}
	})
}

// Set implements flag.Value.
func (v flagValue) Set(s string) error {
	text, err := v.read(s)
	if err != nil && !v.isText() {
		return err
	}
	if err != nil {
		v.tolerate(s, err, usedAsGiven)
		text = s
	}
	if text == "" && v.needsValue() && !v.isText() { // templates render unset values as empty
		return nil
	}
	if v.settings.keepIfOld(Flag, v.name, text) {
		return v.Value.Set(currentValueOfOld(v.name)) // it still overrides an earlier flag
	}
	if err := v.Value.Set(text); err != nil {
		return v.explain(text, err)
	}
	switch {
	case text != "":
		v.settings.explicit[v.name] = true
	case v.isText(): // it has cleared any earlier value
		delete(v.settings.explicit, v.name)
	case v.name == "advertise-client-urls":
		v.settings.emptyClientURLs = true
	}
	return nil
}

func (v flagValue) tolerate(given string, err error, effect string) {
	if slices.Contains(verbatim, v.name) {
		given = "***"
	}
	v.settings.tolerate(fmt.Errorf("invalid value %q for --%s: %w", given, v.name, err), effect)
}

// Get implements flag.Getter. It returns nil if the wrapped value is not a Getter.
func (v flagValue) Get() any {
	if getter, ok := v.Value.(flag.Getter); ok {
		return getter.Get()
	}
	return nil
}

// IsBoolFlag tells the flag package whether the value may be omitted.
func (v flagValue) IsBoolFlag() bool {
	b, ok := v.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}

// read returns the text to parse, and warns about what may not have been intended.
func (v flagValue) read(s string) (string, error) {
	if name, _, _ := strings.Cut(strings.TrimLeft(s, "-"), "="); strings.HasPrefix(s, "-") && v.flags.Lookup(name) != nil {
		return "", fmt.Errorf("missing value: the next argument is a flag; use --%s=VALUE", v.name)
	}
	syntax := v.syntax()
	text, doubts, err := syntax.Read(s)
	if v.isPath() && strings.HasSuffix(text, ",") {
		doubts = append(doubts, input.LiteralPath)
	}
	for _, doubt := range doubts { // etcd starts with each of these
		if syntax == input.AsPassword {
			v.settings.warn("quotes or spaces around a credential are treated as part of it", "setting", v.name)
		} else {
			v.settings.warn("value is used as given", "setting", v.name, "given", s, "reason", string(doubt))
		}
	}
	if err != nil {
		return "", err
	}
	switch syntax {
	case input.AsList, input.AsAddresses:
		return v.checkList(s, text), nil
	case input.AsInteger:
		v.warnOfOctal(text)
	case input.AsText:
		if text != input.Trim(s) || v.isPath() && text != strings.TrimRight(s, "\r\n") {
			v.settings.warn("ignoring quotes or spaces around a value", "setting", v.name, "given", s, "used", text)
		}
	}
	return text, nil
}

func (v flagValue) syntax() input.Syntax {
	_, isBool := v.Get().(bool)
	_, isURLs := v.Value.(urlList)
	switch {
	case slices.Contains(verbatim, v.name):
		return input.AsPassword
	case isURLs:
		return input.AsAddresses
	case v.isList():
		return input.AsList
	case v.isInteger():
		return input.AsInteger
	case isBool:
		return input.AsBool
	case v.needsValue():
		return input.AsWord
	}
	return input.AsText
}

// checkList warns about odd items, and returns the list without empty ones.
func (v flagValue) checkList(given, list string) string {
	if list == "" {
		return ""
	}
	items := strings.Split(list, ",")
	// An empty item may come from an unset variable, and could mean that a member is missing.
	if i := slices.Index(items, ""); i >= 0 && v.name != "discovery-endpoints" { // Validate rejects that with etcd's message
		err := fmt.Errorf("list item %d is empty; remove the extra comma or add the missing item", i+1)
		v.tolerate(given, err, "empty items are ignored")
		items = slices.DeleteFunc(items, func(item string) bool { return item == "" })
	}
	if _, ofNames := v.Value.(stringList); ofNames && v.name != "cipher-suites" && strings.ContainsAny(list, " ;") {
		v.settings.warn("list item contains a space or semicolon; separate items with commas", "setting", v.name, "given", given)
	}
	return strings.Join(items, ",")
}

// isText reports whether the flag's type can hold any string.
func (v flagValue) isText() bool {
	_, isString := v.Get().(string)
	_, isStrings := v.Value.(stringList)
	return isString || isStrings
}

func (v flagValue) isPath() bool {
	return strings.HasSuffix(v.name, "-dir") || strings.HasSuffix(v.name, "-file")
}

// needsValue reports whether the empty string is invalid for the flag's type.
func (v flagValue) needsValue() bool {
	_, isBool := v.Get().(bool)
	_, isChoice := v.Value.(choice)
	_, isStage := v.Value.(v2Stage)
	return isBool || isChoice || isStage || v.isDuration() || v.isInteger()
}

func (v flagValue) isDuration() bool {
	_, is := v.Get().(time.Duration)
	return is
}

func (v flagValue) isInteger() bool {
	switch v.Value.(type) {
	case *millis, *seconds, *uint32Value:
		return true
	}
	switch v.Get().(type) {
	case int, int64, uint, uint64:
		return true
	}
	return v.name == "auto-compaction-retention" // may also be a duration, which never looks like an integer
}

var octalForm = regexp.MustCompile(`^0[0-7]+$`)

// warnOfOctal warns about 0100, which Go and YAML read as 64.
func (v flagValue) warnOfOctal(text string) {
	if octalForm.MatchString(text) {
		v.settings.warn("number with a leading 0 is parsed as octal", "setting", v.name, "given", text)
	}
}

func (v flagValue) isList() bool {
	switch v.Value.(type) {
	case urlList, stringList, *originList, *Features:
		return true
	}
	return v.name == "initial-cluster" || v.name == "auth-token"
}

// isPairList reports whether the flag is a list of NAME=VALUE.
func (v flagValue) isPairList() bool {
	_, ofGates := v.Value.(*Features)
	return ofGates || v.name == "initial-cluster"
}

// explain adds the expected format to an error that lacks it.
func (v flagValue) explain(text string, err error) error {
	if strings.Contains(err.Error(), "out of range") {
		return err
	}
	return withHint(err, v.form(text))
}

// withHint appends the expected format to an error, unless form is empty or the error already has a hint after a semicolon.
func withHint(err error, form string) error {
	if form == "" || strings.Contains(err.Error(), "; ") {
		return err
	}
	return fmt.Errorf("%w; expected %s", err, form)
}

// Expected formats, for error messages.
const (
	urlForm     = `"http://HOST:PORT"`
	clusterForm = `"NAME=http://HOST:PORT,NAME=http://HOST:PORT"`
	jsonForm    = `JSON in quotes: '{"maxsize": 100}'`
)

// form describes the expected format. Where possible, it suggests the value that the user probably meant.
func (v flagValue) form(text string) string {
	d, durationErr := time.ParseDuration(text)
	switch v.Value.(type) {
	case *millis:
		if durationErr == nil && d > 0 {
			return fmt.Sprintf("milliseconds without a unit: %d", d.Milliseconds())
		}
		return "an integer number of milliseconds"
	case *seconds:
		if durationErr == nil && d > 0 {
			return fmt.Sprintf("seconds without a unit: %d", int64(d.Seconds()))
		}
		return "an integer number of seconds"
	case *uint32Value:
		return "an integer"
	case *Features:
		return `"Name=true,Name=false"`
	case urlList, *originList:
		return urlForm
	}
	switch {
	case v.name == "initial-cluster":
		return clusterForm
	case strings.HasSuffix(v.name, "-json"):
		return jsonForm
	}
	switch v.Get().(type) {
	case bool:
		return "true or false"
	case time.Duration:
		if n, err := strconv.ParseUint(text, 10, 32); err == nil {
			return fmt.Sprintf("a unit, as in %ds or %dms", n, n)
		}
		return `a number with a unit, as in "5s" or "1m30s"`
	case int, int64, uint, uint64:
		if n, ok := sizeBytes(text); ok && strings.HasSuffix(v.name, "-bytes") {
			return fmt.Sprintf("bytes without a unit: %d", n)
		}
		return "an integer"
	}
	return ""
}

var sizeForm = regexp.MustCompile(`^([0-9]+) ?([KMGTkmgt])i?[Bb]?$`)

// sizeBytes reads a size like 8GiB, with units of 1024.
func sizeBytes(text string) (uint64, bool) {
	parts := sizeForm.FindStringSubmatch(text)
	if parts == nil {
		return 0, false
	}
	n, err := strconv.ParseUint(parts[1], 10, 32)
	shift := 10 * (1 + strings.Index("KMGT", strings.ToUpper(parts[2])))
	return n << shift, err == nil && n<<shift>>shift == n
}
