// Package v2layout defines how v2 API keys are stored as v3 keys.
//
// All keys share a prefix, /v2 by default. The file /a/b is the key /v2/a/b, and the directory /a is the key /v2/a/, with a
// trailing slash. The contents of a directory thus form one range, which can be watched, deleted and granted to a role. Values
// are JSON; see Record. A file or directory exists only if the keys of all its ancestors exist. So when a directory's lease
// expires, its contents disappear at once, although their keys are deleted a moment later.
//
// The v2 API servers keep internal keys outside the range of the tree: see Deletion, Order and Expiring.
package v2layout

import (
	"errors"
	"hash/fnv"
	"strconv"
	"strings"
)

// DefaultPrefix is the default prefix of all keys.
const DefaultPrefix = "/v2"

// Orders is the number of keys that Order spreads directories over.
const Orders = 256

// Layout is the prefix of all keys, without a trailing slash.
type Layout string

// At returns the layout for a prefix, which may have a trailing slash. It rejects a prefix that is empty or only slashes,
// because the keys of other programs would be mistaken for v2 keys.
func At(prefix string) (Layout, error) {
	l := Layout(strings.TrimRight(prefix, "/"))
	if l == "" {
		return "", errors.New("the key prefix must not be empty or consist only of slashes")
	}
	return l, nil
}

// File returns the key of a file. path has a leading slash and no trailing slash.
func (l Layout) File(path string) string { return string(l) + path }

// Dir returns the key of a directory. The root always exists, so its key is never stored.
func (l Layout) Dir(path string) string { return string(l) + strings.TrimSuffix(path, "/") + "/" }

// End returns the range end for the contents of a directory. The range starts at the directory's key.
func (l Layout) End(path string) string { return string(l) + strings.TrimSuffix(path, "/") + "0" } // 0 follows the slash

// Path returns the v2 path of a key and whether it is a directory.
func (l Layout) Path(key []byte) (path string, dir bool) {
	path = strings.TrimPrefix(string(key), string(l))
	trimmed, dir := strings.CutSuffix(path, "/")
	if trimmed == "" {
		trimmed = "/"
	}
	return trimmed, dir
}

// Deletion returns the key to which every deleting transaction writes a Deletion value. Watchers need it because a delete event
// does not show whether a lease expired or a client deleted a parent directory.
func (l Layout) Deletion() string { return string(l) + "#delete" }

// Order returns the key that is written whenever an in-order key is created in dir. It makes in-order names unique and
// increasing. Several directories share one such key, and it is never deleted.
func (l Layout) Order(dir string) string { return string(l) + "#order/" + strconv.Itoa(OrderOf(dir)) }

// OrderOf returns which of the Order keys belongs to a directory.
func OrderOf(dir string) int {
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(dir)) // never fails
	return int(hash.Sum32() % Orders)
}

// Join returns the path of the entry name in dir.
func Join(dir, name string) string { return strings.TrimSuffix(dir, "/") + "/" + name }

// Expiring returns the marker key of a directory with a TTL. It ensures that the contents are deleted even if no server saw the
// lease expire.
func (l Layout) Expiring(path string) string { return string(l) + "#expiring" + path }

// Internal returns the prefix of all keys outside the tree.
func (l Layout) Internal() string { return string(l) + "#" }
