package fence

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
)

// Successive reports mostly differ in a few digits, so a member may send a delta in place of one. That is only an encoding: the receiver
// restores the exact bytes, or rejects the delta and gets the full report. Older releases reject every delta.
//
// A delta is a JSON array of numbers: the report's digest, and then for each changed byte its distance from the last one and its value.

// deltaHeader marks a full response of a member that accepts deltas.
const deltaHeader = "X-Quoin-Delta"

var errDelta = errors.New("the delta does not match the previous report")

// bases holds the encoded reports of the last exchange that one member started with another. Their bytes are immutable.
type bases struct{ request, response []byte }

func digest(report []byte) uint64 {
	sum := sha256.Sum256(report)
	return binary.BigEndian.Uint64(sum[:])
}

func isDelta(body []byte) bool { return bytes.HasPrefix(body, []byte("[")) }

// shrink returns the delta from base to report if there is one and it is shorter, and otherwise report.
func shrink(base, report []byte) []byte {
	if len(base) != len(report) {
		return report
	}
	numbers, last := []uint64{digest(report)}, 0
	for i, b := range report {
		if b != base[i] {
			numbers, last = append(numbers, uint64(i-last), uint64(b)), i
		}
	}
	if delta, err := json.Marshal(numbers); err == nil && len(delta) < len(report) {
		return delta
	}
	return report
}

// expand reverses shrink.
func expand(base, body []byte) ([]byte, error) {
	if !isDelta(body) {
		return body, nil
	}
	var numbers []uint64
	if json.Unmarshal(body, &numbers) != nil || len(numbers)%2 == 0 {
		return nil, errDelta
	}
	report := bytes.Clone(base)
	for rest, changes := report, numbers[1:]; len(changes) > 0; changes = changes[2:] {
		if changes[0] >= uint64(len(rest)) {
			return nil, errDelta
		}
		rest = rest[changes[0]:]
		rest[0] = byte(changes[1])
	}
	if digest(report) != numbers[0] {
		return nil, errDelta
	}
	return report, nil
}
