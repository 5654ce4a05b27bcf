// Package migrate prepares a stopped member's data for another etcd version: it changes the storage version, and exports v2 keys.
package migrate

import (
	"fmt"
	"strconv"
	"strings"
)

// Version is a storage version. The patch level is always 0, so it is omitted.
type Version struct{ Major, Minor int64 }

// The range of versions that this build can migrate between.
var (
	oldest = Version{3, 5}
	newest = Version{3, 7}
)

// FormatError means that a version is not of the form "X.Y".
type FormatError struct{ Text string }

func (e *FormatError) Error() string {
	return fmt.Sprintf("wrong target version format, expected \"X.Y\", got %q", e.Text)
}

// parseVersion reads "X.Y".
func parseVersion(text string) (Version, error) {
	parts := strings.Split(text, ".")
	if len(parts) != 2 {
		return Version{}, &FormatError{text}
	}
	var numbers [2]int64
	for i, part := range parts {
		n, err := strconv.ParseInt(part, 10, 32)
		if err != nil {
			return Version{}, fmt.Errorf("failed to parse target version: %w", err)
		}
		numbers[i] = n
	}
	return Version{numbers[0], numbers[1]}, nil
}

// parseFull reads "X.Y.Z" and leaves Z out.
func parseFull(text string) (Version, error) {
	last := strings.LastIndexByte(text, '.')
	if strings.Count(text, ".") != 2 {
		return Version{}, fmt.Errorf("storage version %q is not of the form X.Y.Z", text)
	}
	return parseVersion(text[:last])
}

// ParseTarget reads --target-version.
func ParseTarget(text string) (Version, error) {
	v, err := parseVersion(text)
	if err == nil && v.less(oldest) {
		return v, fmt.Errorf("target version %q not supported. Minimal %q", text, oldest)
	}
	return v, err
}

func (v Version) String() string { return fmt.Sprintf("%d.%d", v.Major, v.Minor) }

// Full returns the version as the database stores it, "X.Y.0".
func (v Version) Full() string { return v.String() + ".0" }

func (v Version) less(w Version) bool {
	return v.Major < w.Major || v.Major == w.Major && v.Minor < w.Minor
}

func (v Version) max(w Version) Version {
	if v.less(w) {
		return w
	}
	return v
}

// steps returns the migration path, one minor version at a time. It excludes from and includes to.
func steps(from, to Version) ([]Version, error) {
	switch {
	case from.Major != to.Major:
		return nil, fmt.Errorf("cannot create migration plan: changing major storage version is not supported")
	case newest.less(to):
		return nil, fmt.Errorf("cannot create migration plan: version %q is not supported", to.Full())
	case newest.less(from) || from.less(oldest):
		return nil, fmt.Errorf("cannot create migration plan: version %q is not supported", from.Full())
	}
	var out []Version
	for v := from; v != to; out = append(out, v) {
		if v.less(to) {
			v.Minor++
		} else {
			v.Minor--
		}
	}
	return out, nil
}
