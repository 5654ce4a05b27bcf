package namespace

import (
	"bytes"
	"context"

	"quoin.dev/client"
)

// NewLease returns a Lease whose TimeToLive lists only the keys under the prefix, with the prefix stripped. Leases themselves are
// not namespaced.
func NewLease(l client.Lease, prefix string) client.Lease { return &lease{l, []byte(prefix)} }

type lease struct {
	client.Lease
	prefix []byte
}

func (l *lease) TimeToLive(ctx context.Context, id client.LeaseID, opts ...client.LeaseOption) (*client.LeaseTimeToLiveResponse, error) {
	resp, err := l.Lease.TimeToLive(ctx, id, opts...)
	if err != nil {
		return nil, err
	}
	var own [][]byte
	for _, key := range resp.Keys {
		if rest, found := bytes.CutPrefix(key, l.prefix); found && len(rest) > 0 {
			own = append(own, rest)
		}
	}
	resp.Keys = own
	return resp, nil
}
