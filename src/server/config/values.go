package config

import (
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"quoin.dev/pkg/clusterurl"
)

// The types below are flag values that the flag package lacks. The flag package appends the error from their Set to
// `invalid value "x" for flag -name: `.

// millis is a count of milliseconds on the command line and a duration in the configuration.
type millis time.Duration

func (m *millis) String() string { return strconv.FormatInt(time.Duration(*m).Milliseconds(), 10) }
func (m *millis) Set(s string) error {
	n, err := strconv.ParseUint(s, 0, 64)
	if err != nil {
		return errors.New("parse error")
	}
	*m = millis(time.Duration(min(n, math.MaxUint32)) * time.Millisecond) // 49 days
	return nil
}

// seconds is a count of seconds on the command line and a duration in the configuration.
type seconds time.Duration

func (m *seconds) String() string { return strconv.FormatInt(int64(time.Duration(*m).Seconds()), 10) }
func (m *seconds) Set(s string) error {
	n, err := strconv.ParseUint(s, 0, 64)
	if err != nil {
		return errors.New("parse error")
	}
	*m = seconds(time.Duration(min(n, math.MaxUint32)) * time.Second) // 136 years
	return nil
}

type uint32Value uint32

func (v *uint32Value) String() string { return strconv.FormatUint(uint64(*v), 10) }
func (v *uint32Value) Set(s string) error {
	n, err := strconv.ParseUint(s, 0, 32)
	if err != nil {
		// The flag package would only say "parse error"; etcd passes the reason on.
		return err
	}
	*v = uint32Value(n)
	return nil
}

// urlList is a comma-separated list of URLs, which is sorted and has no repetitions. As in etcd, an empty text leaves the default
// or an earlier value in place.
type urlList struct{ urls *[]url.URL }

func (v urlList) String() string {
	if v.urls == nil {
		return ""
	}
	return strings.Join(Strings(*v.urls), ",")
}

func (v urlList) Set(s string) error {
	if s == "" {
		return nil
	}
	urls, err := clusterurl.ParseList(strings.Split(s, ","))
	if err != nil {
		return err
	}
	*v.urls = slices.CompactFunc(urls, func(a, b url.URL) bool { return a.String() == b.String() })
	return nil
}

// originList is the CORS list: URLs, or "*" for every origin. It is empty by default, which allows none.
type originList []string

func (v *originList) String() string { return strings.Join(*v, ",") }
func (v *originList) Set(s string) error {
	if s == "" {
		*v = nil
		return nil
	}
	var list originList
	for raw := range strings.SplitSeq(s, ",") {
		if raw != "*" {
			raw = withPort(raw)
			if _, err := clusterurl.Parse(raw); err != nil {
				return err
			}
		}
		list = append(list, raw)
	}
	*v = list
	return nil
}

// withPort adds the scheme's default port to an origin. Browsers omit it, but etcd requires it.
func withPort(origin string) string {
	origin = strings.TrimSuffix(strings.TrimSpace(origin), "/")
	u, err := url.Parse(origin)
	if err != nil || u.Host == "" || u.Port() != "" {
		return origin
	}
	switch u.Scheme {
	case "http":
		return origin + ":80"
	case "https":
		return origin + ":443"
	}
	return origin
}

// stringList is a comma-separated list; unique drops repetitions.
type stringList struct {
	list   *[]string
	unique bool
}

func (v stringList) String() string {
	if v.list == nil {
		return ""
	}
	return strings.Join(*v.list, ",")
}

func (v stringList) Set(s string) error {
	*v.list = nil
	if s == "" {
		return nil
	}
	for part := range strings.SplitSeq(s, ",") {
		part = strings.TrimSpace(part)
		if !v.unique || !slices.Contains(*v.list, part) {
			*v.list = append(*v.list, part)
		}
	}
	return nil
}

// choice is a string from a fixed set.
type choice struct {
	value   *string
	allowed []string
	refuse  func(s string) error
}

func (v choice) String() string {
	if v.value == nil {
		return ""
	}
	return *v.value
}

func (v choice) Set(s string) error {
	fold(&s, v.allowed)
	if !slices.Contains(v.allowed, s) {
		return fmt.Errorf("%w; expected %s", v.refuse(s), strings.Join(v.allowed, " or "))
	}
	*v.value = s
	return nil
}

// v2Stage is --v2-deprecation. Its stages differ only in whether v2 keys may be discarded.
type v2Stage struct{ drop *bool }

func (v v2Stage) String() string {
	if v.drop != nil && *v.drop {
		return "write-only-drop-data"
	}
	return ""
}

func (v v2Stage) Set(s string) error {
	drop := true
	for stage := range strings.SplitSeq(s, ",") { // etcd accepts a list
		if err := (choice{&stage, []string{"write-only", "write-only-drop-data", "gone"}, refuseQuoted}).Set(stage); err != nil {
			return err
		}
		drop = drop && stage != "write-only"
	}
	*v.drop = drop
	return nil
}

func refuseShort(string) error    { return errors.New("invalid value") }
func refuseQuoted(s string) error { return fmt.Errorf("invalid value %q", s) }

// ignored accepts anything for a flag that etcd retired, so that old unit files still start.
type ignored struct {
	name string
	warn func(string)
}

func (v ignored) String() string   { return "" }
func (v ignored) IsBoolFlag() bool { return true }
func (v ignored) Set(string) error {
	v.warn("ignoring flag --" + v.name + ", which has no effect")
	return nil
}
