// Package registry tracks the endpoints registered under a key prefix, across compactions, leader loss and outages.
package registry

import "encoding/json"

// Record is the JSON value of an endpoint's key. etcd's clients have used the same format since 3.1.
type Record struct {
	// Op is always 0. The format comes from the update type of old gRPC versions, where 0 meant add.
	Op uint8
	// Addr is what gRPC dials.
	Addr string
	// Metadata is any JSON-encodable value.
	Metadata any
}

// Encode returns the value for an endpoint. It fails if metadata cannot be encoded as JSON.
func Encode(addr string, metadata any) (string, error) {
	value, err := json.Marshal(Record{Addr: addr, Metadata: metadata})
	return string(value), err
}

// Decode reads a value.
func Decode(value []byte) (r Record, err error) {
	err = json.Unmarshal(value, &r)
	return r, err
}
