package usage

import (
	"bytes"

	"quoin.dev/api/usagepb"
)

const (
	// prefixSegments is the depth of a prefix, as in /registry/pods/.
	prefixSegments = 2
	// Kubernetes stores custom resources under /registry/<group>/<resource>/. Only a group's name has a dot.
	kubernetesRoot = "/registry/"
)

func truncate[T string | []byte](s T) T { return s[:min(len(s), usagepb.MaxKeyBytes)] }

// prefixLength returns the length of the prefix under which a key or a range is counted. The prefix covers the whole range.
func prefixLength(key, end []byte) int {
	n := groupLength(key)
	for len(end) > 0 && n > 0 && !covers(key[:n], end) {
		n = bytes.LastIndexAny(key[:n-1], "/:") + 1
	}
	return n
}

// groupLength cuts a key after its second separator, or else after its first. It cuts a key without any before its first digit.
func groupLength(key []byte) (n int) {
	segments := prefixSegments
	for i := 1; i < len(key) && segments > 0; i++ {
		if key[i] != '/' && key[i] != ':' {
			continue
		}
		if string(key[:n]) != kubernetesRoot || bytes.IndexByte(key[n:i], '.') < 0 {
			segments--
		}
		n = i + 1
	}
	if n > 0 {
		return n
	}
	if digit := bytes.IndexAny(key, "0123456789"); digit > 0 {
		return digit
	}
	return len(key)
}

// covers reports whether a range that starts with prefix and ends before end has only keys with that prefix.
func covers(prefix, end []byte) bool {
	if string(end) == "\x00" { // no upper bound
		return false
	}
	last := len(prefix) - 1
	return bytes.HasPrefix(end, prefix) || len(end) == len(prefix) && bytes.HasPrefix(end, prefix[:last]) && end[last] == prefix[last]+1
}
