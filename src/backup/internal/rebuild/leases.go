package rebuild

import (
	"maps"
	"slices"

	"go.uber.org/zap"

	"quoin.dev/storage/backend"
	"quoin.dev/storage/leasepb"
	"quoin.dev/storage/schema"
)

// fallbackTTLSeconds is for a lease whose TTL is unknown, because it or the member was gone when its first row arrived.
const fallbackTTLSeconds = 60

// addLeases creates those of the leases that were granted after the full copy. Without them, their keys would never expire.
func (j *Job) addLeases(b *backend.Backend, used map[int64]struct{}) error {
	if j.Result.Increments == 0 {
		return nil
	}
	guessed := 0
	v := b.View()
	for id := range used {
		if _, known := j.ttls[id]; !known && !schema.HasLease(v, id) {
			j.ttls[id] = fallbackTTLSeconds
			guessed++
		}
	}
	v.Close()
	// In order, so that a flush rewrites few pages.
	for _, id := range slices.Sorted(maps.Keys(used)) {
		if ttl, known := j.ttls[id]; known {
			schema.PutLease(b, &leasepb.Lease{ID: id, TTL: ttl})
			b.Commit(backend.Applied{})
		}
	}
	if guessed > 0 && !j.trial {
		j.Log.Warn("restored leases whose TTL is unknown", zap.Int("leases", guessed), zap.Int("assumed-ttl-seconds", fallbackTTLSeconds))
	}
	return b.Flush()
}
