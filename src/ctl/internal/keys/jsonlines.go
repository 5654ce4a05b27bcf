package keys

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"
	"unicode/utf8"

	"quoin.dev/api/mvccpb"
	"quoin.dev/client/pages"
)

// This file defines the format of an export: one JSON object for each key, between two marks that reveal a truncated file. The
// marks have no count, revision or time, so that people can edit a file, and equal data gives equal files.

const (
	beginMark = "begin"
	endMark   = "end"
)

// A record is one line of an export. Keys and values that are not UTF-8 are in base64.
type record struct {
	Mark        string  `json:"quoin_export,omitempty"`
	Key         *string `json:"key,omitempty"`
	KeyBase64   []byte  `json:"key_base64,omitempty"`
	Value       *string `json:"value,omitempty"`
	ValueBase64 []byte  `json:"value_base64,omitempty"`
	// Lease is hexadecimal, since jq would round a number.
	Lease string `json:"lease,omitempty"`
}

func textOrBase64(b []byte) (*string, []byte) {
	if utf8.Valid(b) {
		return new(string(b)), nil
	}
	return nil, b
}

// Export writes the keys of a reader, one line at a time, and returns their number. It writes nothing until the first page has
// arrived, so that the caller can still report how that read went.
func Export(ctx context.Context, reader *pages.Reader, w io.Writer) (keys int64, err error) {
	out := json.NewEncoder(w)
	out.SetEscapeHTML(false)
	begin := sync.OnceValue(func() error { return out.Encode(record{Mark: beginMark}) })
	err = Each(ctx, reader, func(kv *mvccpb.KeyValue) error {
		if err := begin(); err != nil {
			return err
		}
		var rec record
		rec.Key, rec.KeyBase64 = textOrBase64(kv.Key)
		rec.Value, rec.ValueBase64 = textOrBase64(kv.Value)
		if kv.Lease != 0 {
			rec.Lease = fmt.Sprintf("%x", kv.Lease)
		}
		keys++
		return out.Encode(rec)
	})
	if err != nil {
		return keys, err
	}
	if err := begin(); err != nil {
		return keys, err
	}
	return keys, out.Encode(record{Mark: endMark})
}

// parseRecord returns a mark, or else a key.
func parseRecord(object []byte) (mark string, kv *mvccpb.KeyValue, err error) {
	var rec record
	in := json.NewDecoder(bytes.NewReader(object))
	in.DisallowUnknownFields() // the output of `get -w json` has the same names, but in base64
	if err := in.Decode(&rec); err != nil {
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Value != "string" {
			return "", nil, fmt.Errorf("%q must be a string, in quotes", wrong.Field)
		}
		return "", nil, err
	}
	if rec.Mark != "" {
		if rec.Mark != beginMark && rec.Mark != endMark || rec.Key != nil || rec.KeyBase64 != nil {
			return "", nil, fmt.Errorf(`"quoin_export" must be %q or %q, and stand alone`, beginMark, endMark)
		}
		return rec.Mark, nil, nil
	}
	kv = new(mvccpb.KeyValue)
	if kv.Key, err = field("key", rec.Key, rec.KeyBase64); err != nil || len(kv.Key) == 0 {
		return "", nil, cmp.Or(err, errors.New("the key is empty"))
	}
	if kv.Value, err = field("value", rec.Value, rec.ValueBase64); err != nil {
		return "", nil, err
	}
	if kv.Lease, err = strconv.ParseInt(cmp.Or(rec.Lease, "0"), 16, 64); err != nil {
		return "", nil, errors.New(`"lease" must be a hexadecimal lease ID`)
	}
	if hasLoneSurrogate(object) {
		return "", nil, errors.New(`a \u escape is half of a surrogate pair; use base64 for data that is not UTF-8`)
	}
	return "", kv, nil
}

func field(name string, text *string, binary []byte) ([]byte, error) {
	switch {
	case (text == nil) == (binary == nil):
		return nil, fmt.Errorf("want either %q or %q", name, name+"_base64")
	case text == nil:
		return binary, nil
	}
	return []byte(*text), nil
}

// hasLoneSurrogate reports whether valid JSON has an escape that the decoder silently replaces with U+FFFD.
func hasLoneSurrogate(text []byte) bool {
	const escapeBytes = len(`u0000`)
	for needsLow := false; ; {
		before, rest, found := bytes.Cut(text, []byte(`\`))
		var code uint64
		if found && rest[0] == 'u' {
			code, _ = strconv.ParseUint(string(rest[1:escapeBytes]), 16, 16) // the decoder has checked the digits
			text = rest[escapeBytes:]
		} else if found {
			text = rest[1:]
		}
		isLow := 0xdc00 <= code && code <= 0xdfff
		if isLow != needsLow || needsLow && len(before) > 0 {
			return true
		}
		if !found {
			return false
		}
		needsLow = 0xd800 <= code && code <= 0xdbff
	}
}
