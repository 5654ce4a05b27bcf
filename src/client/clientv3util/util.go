// Package clientv3util provides helpers for client.KV: common transaction conditions, and adapters for writing wrappers.
package clientv3util

import "quoin.dev/client"

// KeyExists is the condition that the key exists. Guarding a delete with it shows whether this transaction deleted the key.
func KeyExists(key string) client.Cmp { return client.Compare(client.Version(key), ">", 0) }

// KeyMissing is the condition that there is no such key.
func KeyMissing(key string) client.Cmp { return client.Compare(client.Version(key), "=", 0) }

// fromKey is the range end that means all keys >= the start key.
const fromKey = "\x00"

// PrefixInterval moves a key range under prefix. Both ranges are in wire format: an empty end means a single key, and "\x00"
// means all keys >= key. The result covers only keys with the prefix.
func PrefixInterval(prefix string, key, end []byte) (prefixedKey, prefixedEnd []byte) {
	prefixedKey = append([]byte(prefix), key...)
	switch string(end) {
	case "":
		return prefixedKey, nil
	case fromKey:
		return prefixedKey, []byte(client.GetPrefixRangeEnd(prefix))
	}
	return prefixedKey, append([]byte(prefix), end...)
}
