package console

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/keys"
	"quoin.dev/pkg/sleep"
)

const (
	shownLeases    = 50
	shownLeaseKeys = 200
	leaseRefresh   = 3 * time.Second
)

type lease struct {
	*client.LeaseTimeToLiveResponse // with the first keys only
	KeyCount                        int
	digest                          [sha256.Size]byte // of all keys
	kubernetes                      bool              // some key belongs to Kubernetes
}

func (r *request) leaseParam(name string) client.LeaseID {
	id, err := strconv.ParseInt(strings.TrimSpace(r.param(name)), 16, 64)
	if err != nil {
		r.fail(errors.New("the lease ID must be a hexadecimal number"))
	}
	return client.LeaseID(id)
}

func (r *request) readLeases(maxKeys int, ids ...client.LeaseID) ([]lease, error) {
	return callEach(r, ids, func(ctx context.Context, id client.LeaseID) (lease, error) {
		resp, err := r.client.TimeToLive(ctx, id, client.WithAttachedKeys())
		if err != nil {
			return lease{}, err
		}
		slices.SortFunc(resp.Keys, bytes.Compare)
		l := lease{resp, len(resp.Keys), sha256.Sum256(fmt.Appendf(nil, "%q", resp.Keys)), false}
		l.kubernetes = slices.ContainsFunc(resp.Keys, func(key []byte) bool { return keys.BelongsToKubernetes(string(key)) })
		l.Keys = slices.Clone(l.Keys[:min(maxKeys, l.KeyCount)])
		return l, nil
	})
}

// followLeases keeps the remaining times current.
func (r *request) followLeases(template string, maxKeys int, ids ...client.LeaseID) error {
	for len(ids) > 0 {
		leases, err := r.readLeases(maxKeys, ids...)
		if err != nil {
			return err
		}
		r.fill(template, leases)
		_ = sleep.For(r.ctx, leaseRefresh)
	}
	return nil
}

func (r *request) leases() error {
	from := client.LeaseID(math.MinInt64)
	if r.param("from") != "" {
		from = r.leaseParam("from")
	}
	ctx, cancel := r.call()
	defer cancel()
	all, err := r.client.Leases(ctx)
	if err != nil {
		return err
	}
	var ids []client.LeaseID
	for _, l := range all.Leases {
		if l.ID >= from {
			ids = append(ids, l.ID)
		}
	}
	slices.Sort(ids)
	page := data{"Total": len(all.Leases)}
	if len(ids) > shownLeases {
		page["Next"], ids = ids[shownLeases], slices.Clone(ids[:shownLeases])
	}
	r.show("leases", page)
	return r.followLeases("lease-rows", 1, ids...)
}

func (r *request) lease() error {
	id := r.leaseParam("id")
	r.show("lease", id)
	return r.followLeases("lease-detail", shownLeaseKeys, id)
}

func (r *request) prepareRevoke() (*change, error) {
	id := r.leaseParam("id")
	seen, err := r.readLeases(previewKeys, id)
	if err != nil {
		return nil, err
	}
	c := &change{
		Title: fmt.Sprintf("Revoke lease %x", id), Notes: []string{"This deletes its " + count(seen[0].KeyCount, "key") + "."}, Keys: seen[0].Keys,
		Command: r.Shell.Line(r.Cluster.Endpoints, "lease", "revoke", "--", fmt.Sprintf("%x", id)), next: r.link("leases"),
		apply: func(ctx context.Context, r *request) error {
			now, err := r.readLeases(0, id)
			if err != nil {
				return err
			}
			if now[0].digest != seen[0].digest {
				return errConflict
			}
			return errorOf(r.client.Revoke(ctx, id))
		},
	}
	if seen[0].kubernetes {
		c.warnOfKubernetes()
	}
	return c, nil
}
