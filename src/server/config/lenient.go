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
	"quoin.dev/server/internal/legacy/oldsettings"
)

// lenientValue wraps a flag value to accept input as people, shells and templates write it, whether it comes from arguments,
// variables or a file. Its errors show the expected format.
type lenientValue struct {
	flag.Value
	name     string
	flags    *flag.FlagSet // all flags
	settings *Config       // the Config that the flag sets
}

// verbatim lists the flags whose values keep surrounding quotes and spaces.
var verbatim = []string{"discovery-user", "discovery-password", "discovery-auth-token"}

// makeLenient wraps each flag in a lenientValue, unless it is already wrapped.
func makeLenient(fs *flag.FlagSet, c *Config) {
	fs.VisitAll(func(f *flag.Flag) {
		if _, done := f.Value.(lenientValue); !done {
			f.Value = lenientValue{f.Value, f.Name, fs, c}
		}
	})
}

// Set implements flag.Value.
func (v lenientValue) Set(s string) error {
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
	if v.settings.keepIfOld(oldsettings.Flag, v.name, text) {
		return v.Value.Set(oldsettings.CurrentValue(v.name)) // it still overrides an earlier flag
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

func (v lenientValue) tolerate(given string, err error, effect string) {
	if slices.Contains(verbatim, v.name) {
		given = "***"
	}
	v.settings.tolerate(fmt.Errorf("invalid value %q for --%s: %w", given, v.name, err), effect)
}

// Get implements flag.Getter. It returns nil if the wrapped value is not a Getter.
func (v lenientValue) Get() any {
	if getter, ok := v.Value.(flag.Getter); ok {
		return getter.Get()
	}
	return nil
}

// IsBoolFlag tells the flag package whether the value may be omitted.
func (v lenientValue) IsBoolFlag() bool {
	b, ok := v.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}

// read strips quotes and whitespace around the value, and warns if they may have been intended.
func (v lenientValue) read(s string) (string, error) {
	if name, _, _ := strings.Cut(strings.TrimLeft(s, "-"), "="); strings.HasPrefix(s, "-") && v.flags.Lookup(name) != nil {
		return "", fmt.Errorf("missing value: the next argument is a flag; use --%s=VALUE", v.name)
	}
	if slices.Contains(verbatim, v.name) {
		text := input.Secret(s)
		if plain, err := input.Value(text); err != nil || plain != text {
			v.settings.warn("quotes or spaces around a credential are treated as part of it", "setting", v.name)
		}
		return text, nil
	}
	if _, found := input.CutComments(s); found { // etcd starts with it
		v.settings.warn("inline comment is treated as part of the value; move it to its own line", "setting", v.name, "given", s)
	}
	if input.HasPlaceholder(s) {
		v.settings.warn("value contains an unexpanded variable or template", "setting", v.name, "given", s)
	}
	if v.isList() {
		return v.readList(s)
	}
	text, err := input.Value(s)
	if err != nil {
		return "", err
	}
	if v.needsValue() {
		text = strings.TrimRight(text, ",; ")
	}
	if v.isInteger() {
		return v.normalizeInteger(text), nil
	}
	if _, isBool := v.Get().(bool); isBool {
		if on, err := input.Bool(text); err == nil {
			return strconv.FormatBool(on), nil
		}
	}
	if trimmed := input.Trim(s); text != trimmed || v.isPath() && text != strings.TrimRight(s, "\r\n") {
		v.settings.warn("ignoring quotes or spaces around a value", "setting", v.name, "given", s, "used", text)
	}
	if v.isPath() && (strings.HasPrefix(text, "~/") || strings.HasSuffix(text, ",")) {
		v.settings.warn("path is used literally, including the leading ~ or trailing comma", "setting", v.name, "path", text)
	}
	return text, nil
}

// readList normalizes a list so that only commas separate its items.
func (v lenientValue) readList(s string) (string, error) {
	items, err := input.List(s)
	if err != nil {
		return "", err
	}
	// An empty item may come from an unset variable, and could mean that a member is missing.
	if i := slices.Index(items, ""); i >= 0 && v.name != "discovery-endpoints" { // Validate rejects that with etcd's message
		v.tolerate(s, fmt.Errorf("list item %d is empty; remove the extra comma or add the missing item", i+1), "empty items are ignored")
		items = slices.DeleteFunc(items, func(item string) bool { return item == "" })
	}
	isSpaced := func(item string) bool { return strings.ContainsAny(item, " ;") }
	if _, ofNames := v.Value.(stringList); ofNames && v.name != "cipher-suites" && slices.ContainsFunc(items, isSpaced) {
		v.settings.warn("list item contains a space or semicolon; separate items with commas", "setting", v.name, "given", s)
	}
	return strings.Join(items, ","), nil
}

// isText reports whether the flag's type can hold any string.
func (v lenientValue) isText() bool {
	_, isString := v.Get().(string)
	_, isStrings := v.Value.(stringList)
	return isString || isStrings
}

func (v lenientValue) isPath() bool {
	return strings.HasSuffix(v.name, "-dir") || strings.HasSuffix(v.name, "-file")
}

// needsValue reports whether the empty string is invalid for the flag's type.
func (v lenientValue) needsValue() bool {
	_, isBool := v.Get().(bool)
	_, isChoice := v.Value.(choice)
	_, isStage := v.Value.(v2Stage)
	return isBool || isChoice || isStage || v.isDuration() || v.isInteger()
}

func (v lenientValue) isDuration() bool {
	_, is := v.Get().(time.Duration)
	return is
}

func (v lenientValue) isInteger() bool {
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

// normalizeInteger is input.Integer with a warning about 0100, which Go and YAML read as 64.
func (v lenientValue) normalizeInteger(text string) string {
	if octalForm.MatchString(text) {
		v.settings.warn("number with a leading 0 is parsed as octal", "setting", v.name, "given", text)
	}
	return input.Integer(text)
}

func (v lenientValue) isList() bool {
	switch v.Value.(type) {
	case urlList, stringList, *originList, *Features:
		return true
	}
	return v.name == "initial-cluster" || v.name == "auth-token"
}

// isPairList reports whether the flag is a list of NAME=VALUE.
func (v lenientValue) isPairList() bool {
	_, ofGates := v.Value.(*Features)
	return ofGates || v.name == "initial-cluster"
}

// explain adds the expected format to an error that lacks it.
func (v lenientValue) explain(text string, err error) error {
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
func (v lenientValue) form(text string) string {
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
