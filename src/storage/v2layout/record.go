package v2layout

import (
	"bytes"
	"encoding/json"
	"strings"
	"time"
)

// Record is the value of a file or directory, as JSON. {"value":"x"} is enough for a file: it stands for one that was set at the revision
// of its key.
type Record struct {
	// Value is the content of a file. Bytes that are not UTF-8 can not be stored, as the API can not show them.
	Value string `json:"value"`
	// Action is the last action on the node: create, update or compareAndSwap. Empty means set.
	Action string `json:"action,omitempty"`
	// New is set if the node did not exist before. Its key may have existed, as a leftover of an expired directory.
	New bool `json:"new,omitempty"`
	// Created is the index at which the node was created, if that is not the revision of its key.
	Created int64 `json:"createdIndex,omitempty"`
	// Expiration is when the lease expires, by the clock of the server that granted it. It is informational only.
	Expiration *time.Time `json:"expiration,omitempty"`
	// Silent hides the change from watchers. It marks a TTL refresh or an implicitly created parent directory.
	Silent bool `json:"silent,omitempty"`
}

// Deletion is the value of the key that Layout.Deletion returns.
type Deletion struct {
	// Action is delete, compareAndDelete, or expire for the leftovers of a directory whose lease expired.
	Action string `json:"action"`
	// Path is the file or directory that was deleted, with all that is in it.
	Path string `json:"path"`
}

// Encode returns the value of a key.
func Encode(record any) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(record); err != nil {
		panic(err) // both types can be encoded
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// Decode decodes the value of a file or directory. A value that is not a Record, because another program wrote it, becomes the
// content of a file.
func Decode(value []byte) Record {
	var r struct {
		Record
		Value *string `json:"value"`
	}
	d := json.NewDecoder(bytes.NewReader(value))
	d.DisallowUnknownFields()
	if err := d.Decode(&r); err != nil || r.Value == nil || d.More() {
		return Record{Value: string(value)}
	}
	r.Record.Value = *r.Value
	return r.Record
}

// DecodeDeletion decodes the value of the Deletion key. It returns the zero value for invalid input.
func DecodeDeletion(value []byte) Deletion {
	var d Deletion
	if json.Unmarshal(value, &d) != nil {
		return Deletion{}
	}
	return d
}
