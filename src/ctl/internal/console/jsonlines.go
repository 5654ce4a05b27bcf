package console

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"quoin.dev/pkg/input"
)

// A record is one line of an export. Keys and values that are not UTF-8 are in base64.
type record struct {
	Key         *string `json:"key,omitempty"`
	KeyBase64   []byte  `json:"key_base64,omitempty"`
	Value       *string `json:"value,omitempty"`
	ValueBase64 []byte  `json:"value_base64,omitempty"`
	// Lease is for information: an import attaches no leases.
	Lease string `json:"lease,omitempty"`
}

func textOrBase64(b []byte) (*string, []byte) {
	if utf8.Valid(b) {
		return new(string(b)), nil
	}
	return nil, b
}

func field(name string, text *string, binary []byte) (string, error) {
	switch {
	case (text == nil) == (binary == nil):
		return "", fmt.Errorf("want either %q or %q", name, name+"_base64")
	case text == nil:
		return string(binary), nil
	}
	return *text, nil
}

// export writes a prefix as of one revision.
func (r *request) export(w io.Writer) error {
	out := json.NewEncoder(w)
	out.SetEscapeHTML(false)
	for kv := range r.scan(r.reader(r.keyParam("prefix"), ""), new(scanned)) {
		var rec record
		rec.Key, rec.KeyBase64 = textOrBase64(kv.Key)
		rec.Value, rec.ValueBase64 = textOrBase64(kv.Value)
		if kv.Lease != 0 {
			rec.Lease = fmt.Sprintf("%x", kv.Lease)
		}
		if err := out.Encode(rec); err != nil {
			return err
		}
	}
	return nil
}

// parseImport checks a whole file before anything is written. It also counts the keys that had a lease.
func parseImport(file []byte, prefix string) (writes []write, leased int, err error) {
	if file, err = input.Text(file); err != nil {
		return nil, 0, err
	}
	n, lineOf := 0, map[string]int{}
	for line := range bytes.Lines(file) {
		if n++; len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		w, hadLease, err := parseRecord(bytes.TrimSpace(line))
		switch {
		case err != nil:
			return nil, 0, fmt.Errorf(`line %d is not of the form {"key":"a","value":"b"}: %w`, n, err)
		case !strings.HasPrefix(w.key, prefix):
			return nil, 0, fmt.Errorf("line %d: the key %s does not begin with %s", n, label(w.key), label(prefix))
		case lineOf[w.key] != 0:
			return nil, 0, fmt.Errorf("line %d repeats the key of line %d", n, lineOf[w.key])
		case hadLease:
			leased++
		}
		writes, lineOf[w.key] = append(writes, w), n
	}
	return writes, leased, nil
}

func parseRecord(line []byte) (w write, leased bool, err error) {
	var rec record
	in := json.NewDecoder(bytes.NewReader(line))
	in.DisallowUnknownFields() // the output of `get -w json` has the same names, but in base64
	if err := in.Decode(&rec); err != nil {
		return w, false, err
	}
	if in.InputOffset() < int64(len(line)) {
		return w, false, errors.New("unexpected data after the object")
	}
	if w.key, err = field("key", rec.Key, rec.KeyBase64); err != nil || w.key == "" {
		return w, false, cmp.Or(err, errors.New("the key is empty"))
	}
	w.value, err = field("value", rec.Value, rec.ValueBase64)
	return w, rec.Lease != "", err
}
