package audit

import (
	"encoding/json"
	"time"
	"unicode/utf8"
)

// Outcomes of a request.
const (
	Allowed = "allowed"
	Denied  = "denied"
	Failed  = "failed"
)

// Size limits for one line.
const (
	maxTargets   = 16
	maxKeyBytes  = 128
	maxNameBytes = 256
)

// timeLayout is RFC 3339 with microseconds.
const timeLayout = "2006-01-02T15:04:05.000000Z07:00"

// Record is one request and its outcome.
type Record struct {
	Time        time.Time
	User        string
	Address     string
	Forwarded   string
	Certificate string
	Method      string
	Targets     []Target
	More        int // number of omitted targets
	Outcome     string
	Code        string
	Reason      string
	Revision    int64
}

// Target is an object that a request operates on.
type Target struct {
	Op       string
	Key, End []byte
	User     string
	Role     string
	Lease    int64
	Member   uint64
}

// line is the JSON form of a Record.
type line struct {
	Time        string       `json:"time"`
	User        string       `json:"user,omitempty"`
	Address     string       `json:"address,omitempty"`
	Forwarded   string       `json:"forwarded,omitempty"`
	Certificate string       `json:"certificate,omitempty"`
	Method      string       `json:"method"`
	Targets     []targetLine `json:"targets,omitempty"`
	More        int          `json:"more,omitempty"`
	Outcome     string       `json:"outcome"`
	Code        string       `json:"code,omitempty"`
	Reason      string       `json:"reason,omitempty"`
	Revision    int64        `json:"revision,omitempty"`
}

type targetLine struct {
	Op        string `json:"op"`
	Key       string `json:"key,omitempty"`
	KeyBase64 []byte `json:"key_base64,omitempty"`
	KeyBytes  int    `json:"key_bytes,omitempty"` // full length, if the key was truncated
	End       string `json:"range_end,omitempty"`
	EndBase64 []byte `json:"range_end_base64,omitempty"`
	EndBytes  int    `json:"range_end_bytes,omitempty"`
	User      string `json:"user,omitempty"`
	Role      string `json:"role,omitempty"`
	Lease     int64  `json:"lease,omitempty"`
	Member    uint64 `json:"member,omitempty"`
}

// encode returns the record as one line of JSON.
func (r *Record) encode() ([]byte, error) {
	l := line{
		Time: r.Time.UTC().Format(timeLayout), User: truncate(r.User), Address: r.Address, Forwarded: truncate(r.Forwarded),
		Certificate: truncate(r.Certificate), Method: truncate(r.Method), More: r.More, Outcome: r.Outcome, Code: r.Code, Reason: truncate(r.Reason), Revision: r.Revision,
	}
	for _, t := range r.Targets {
		o := targetLine{Op: t.Op, User: truncate(t.User), Role: truncate(t.Role), Lease: t.Lease, Member: t.Member}
		o.Key, o.KeyBase64, o.KeyBytes = formatKey(t.Key)
		o.End, o.EndBase64, o.EndBytes = formatKey(t.End)
		l.Targets = append(l.Targets, o)
	}
	text, err := json.Marshal(l)
	return append(text, '\n'), err
}

// formatKey returns a key as text or as raw bytes. If it truncates the key, it also returns the full length.
func formatKey(key []byte) (text string, raw []byte, length int) {
	if len(key) > maxKeyBytes {
		length = len(key)
		key = key[:maxKeyBytes]
	}
	if head := trimPartialRune(key); utf8.Valid(head) && (length > 0 || len(head) == len(key)) {
		return string(head), nil, length
	}
	return "", key, length
}

// trimPartialRune removes an incomplete UTF-8 sequence from the end of text.
func trimPartialRune(text []byte) []byte {
	for i := 1; i < utf8.UTFMax && i <= len(text); i++ {
		if c := text[len(text)-i]; utf8.RuneStart(c) {
			if !utf8.FullRune(text[len(text)-i:]) {
				return text[:len(text)-i]
			}
			break
		}
	}
	return text
}

func truncate(text string) string {
	if len(text) <= maxNameBytes {
		return text
	}
	return string(trimPartialRune([]byte(text[:maxNameBytes])))
}
