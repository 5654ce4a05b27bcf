package restore

import "quoin.dev/storage/schema"

// clearCheckpoints gives every lease its full TTL. Its holder may have renewed it since the snapshot, and etcd without the gate
// LeaseCheckpoint would cut every later renewal to the checkpoint.
func clearCheckpoints(r schema.Reader, w schema.Writer) error {
	leases, err := schema.Leases(r)
	for _, l := range leases {
		if l.RemainingTTL != 0 {
			l.RemainingTTL = 0
			schema.PutLease(w, l)
		}
	}
	return err
}
