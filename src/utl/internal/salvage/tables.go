package salvage

import (
	"bytes"
	"errors"
	"maps"
	"slices"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/schema"
	"quoin.dev/utl/internal/offline"
)

// smallBuckets are all buckets but backend.Key.
var smallBuckets = []backend.Bucket{
	backend.Meta, backend.Lease, backend.Alarm, backend.Cluster, backend.Members, backend.MembersRemoved,
	backend.Auth, backend.AuthUsers, backend.AuthRoles,
}

// tables holds the rows of the small buckets. It implements schema.Reader and schema.Writer.
type tables map[backend.Bucket]map[string][]byte

func (t tables) Get(bucket backend.Bucket, key []byte) []byte { return t[bucket][string(key)] }

func (t tables) Put(bucket backend.Bucket, key, value []byte) {
	if t[bucket] == nil {
		t[bucket] = map[string][]byte{}
	}
	t[bucket][string(key)] = value
}

func (t tables) Delete(bucket backend.Bucket, key []byte) { delete(t[bucket], string(key)) }

func (t tables) Scan(bucket backend.Bucket, from, to []byte, fn func(key, value []byte) error) error {
	for _, key := range slices.Sorted(maps.Keys(t[bucket])) {
		if !(interval{from, to}).contains([]byte(key)) {
			continue
		}
		if err := fn([]byte(key), t[bucket][key]); err != nil {
			return err
		}
	}
	return nil
}

func (t tables) clone() tables {
	c := tables{}
	for bucket, rows := range t {
		c[bucket] = maps.Clone(rows)
	}
	return c
}

// An interval holds the keys in [from, to). A nil end is open.
type interval struct{ from, to []byte }

func (in interval) contains(key []byte) bool {
	return bytes.Compare(in.from, key) <= 0 && (in.to == nil || bytes.Compare(key, in.to) < 0)
}

// checkRow returns an error if a member could not load a row of a small bucket.
func checkRow(bucket backend.Bucket, key, value []byte) (err error) {
	t := tables{bucket: {string(key): value}}
	switch bucket {
	case backend.Meta:
		_, err = schema.ReadCompaction(t)
		if version := schema.CheckStorageVersion(t); !errors.Is(version, schema.ErrNewerVersion) {
			err = errors.Join(err, version)
		}
	case backend.Lease:
		_, err = schema.Leases(t)
	case backend.Alarm:
		_, err = schema.Alarms(t)
	case backend.Cluster:
		_, err = schema.ReadDowngrade(t)
		if v := schema.ClusterVersion(t); v != "" {
			err = offline.ClusterOptions.CheckVersion(v)
		}
	case backend.Members:
		_, err = schema.Members(t)
	case backend.MembersRemoved:
		_, err = schema.RemovedMembers(t)
	case backend.Auth:
		if !schema.AuthEnabled(t) && schema.AuthRevision(t) == 0 && !maps.EqualFunc(t[bucket], authOff(), bytes.Equal) {
			err = errors.New("unknown row")
		}
	case backend.AuthUsers:
		_, err = schema.Users(t)
	case backend.AuthRoles:
		_, err = schema.Roles(t)
	}
	return err
}

func authOff() map[string][]byte {
	t := tables{}
	schema.PutAuthEnabled(t, false)
	return t[backend.Auth]
}
