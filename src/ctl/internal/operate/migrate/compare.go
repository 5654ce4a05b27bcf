package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/client/pages"
	"quoin.dev/ctl/internal/keys"
)

const (
	// shownItems is how many differences a check names.
	shownItems = 5
	// MaxTTLs is for how many leases the TTL is compared. Each costs the leader a request.
	MaxTTLs = 1000
	// ttlFloor is the highest minimum TTL, in seconds. Each member raises shorter ones according to its own election timeout.
	ttlFloor = 75
	// progressKeys is how many keys are compared between two reports.
	progressKeys = 1000
)

// tally counts the items of one kind.
type tally struct {
	name                      string
	equal, changed, different int
	items                     []string // the differences, sorted; of keys only the first ones
}

func difference(name string, inCluster, inCopy bool) string {
	switch {
	case !inCopy:
		return name + " is missing in the copy"
	case !inCluster:
		return name + " is only in the copy"
	}
	return name + " differs"
}

// confirm keeps the differences that another snapshot shows too.
func (t *tally) confirm(other tally) {
	t.items = slices.DeleteFunc(t.items, func(item string) bool {
		_, found := slices.BinarySearch(other.items, item)
		return !found
	})
	t.changed, t.different = t.changed+t.different-len(t.items), len(t.items)
}

func (t tally) check() Check {
	text := fmt.Sprintf("%d equal", t.equal)
	if t.changed > 0 {
		text += fmt.Sprintf(", %d changed meanwhile and not compared", t.changed)
	}
	switch {
	case t.different > 0:
		return Check{t.name, failed, fmt.Sprintf("%s, %d different: %s. Save a debug bundle and report this.",
			text, t.different, strings.Join(t.items[:min(len(t.items), shownItems)], "; "))}
	case t.equal == 0 && t.changed > 0:
		return Check{t.name, unknown, text + "."}
	}
	return Check{t.name, passed, text + "."}
}

// compareTable compares the copy with the cluster's state before and after the snapshot.
func compareTable(kind string, before, after, copied table) tally {
	t, all := tally{name: kind}, maps.Clone(before)
	maps.Copy(all, copied)
	for name := range all {
		switch was, is, got := before[name], after[name], copied[name]; {
		case got != "" && (got == was || got == is):
			t.equal++
		case was != is:
			t.changed++
		default:
			t.items = append(t.items, difference(name, was != "", got != ""))
		}
	}
	slices.Sort(t.items)
	t.different = len(t.items)
	return t
}

// compareLeases compares all IDs, and the TTLs of the first leases that still exist on both sides.
func compareLeases(ctx context.Context, live, copied reader, before, after, found table) (tally, error) {
	names := slices.Sorted(maps.Keys(found))
	for _, name := range names[:min(len(names), MaxTTLs)] {
		want, err := live.grantedTTL(ctx, name)
		if err != nil {
			return tally{}, err
		}
		got, err := copied.grantedTTL(ctx, name)
		if err != nil {
			return tally{}, err
		}
		if want > 0 && got > 0 && max(want, ttlFloor) != max(got, ttlFloor) {
			found[name] = "granted with another TTL"
		}
	}
	return compareTable("leases", before, after, found), nil
}

// compareKeys compares all keys at a revision. If the cluster compacts that revision, the remaining pages are read at its latest
// one, where a key that has not been written since must still be equal. Starting over instead might never finish.
func compareKeys(ctx context.Context, live, copied pages.Get, revision int64, progress func(done int)) (tally, error) {
	t, compacted := tally{name: "keys"}, false
	readLive := func(ctx context.Context, key string, opts ...client.OpOption) (*client.GetResponse, error) {
		if !compacted {
			resp, err := live(ctx, key, opts...)
			if compacted = errors.Is(err, rpctypes.ErrCompacted); !compacted {
				return resp, err
			}
		}
		return live(ctx, key, append(opts, client.WithRev(0))...)
	}
	err := keys.Join(ctx, pages.New(narrowed(readLive, copied), "", revision), pages.New(copied, "", revision), func(c keys.Change) error {
		switch want, got := c.Old, c.New; {
		case got == nil && want.CreateRevision > revision: // never part of the snapshot
			return nil
		case want == nil && compacted, got != nil && want.GetModRevision() > revision:
			t.changed++
		case want != nil && got != nil && sameKey(want, got):
			t.equal++
		default:
			if t.different++; len(t.items) < shownItems {
				t.items = append(t.items, difference(fmt.Sprintf("%.100q", c.Key()), want != nil, got != nil))
			}
		}
		if done := t.equal + t.changed + t.different; done%progressKeys == 0 {
			progress(done)
		}
		return nil
	})
	return t, err
}

// narrowed ends each request to the cluster where the same page ends in the copy. etcd walks the whole range of a request whatever
// its limit, so open ranges would cost the cluster time that is quadratic in the number of keys.
func narrowed(live, copied pages.Get) pages.Get {
	return func(ctx context.Context, key string, opts ...client.OpOption) (*client.GetResponse, error) {
		for {
			guide, err := copied(ctx, key, append(opts, client.WithKeysOnly())...)
			if err != nil {
				return nil, err
			}
			if !guide.More {
				return live(ctx, key, opts...)
			}
			end := string(guide.Kvs[len(guide.Kvs)-1].Key) + "\x00"
			page, err := live(ctx, key, append(opts, client.WithRange(end))...)
			if err != nil {
				return nil, err
			}
			if page.More = true; len(page.Kvs) > 0 { // an empty page would end the reading
				return page, nil
			}
			key = end
		}
	}
}

func sameKey(a, b *mvccpb.KeyValue) bool {
	return a.CreateRevision == b.CreateRevision && a.ModRevision == b.ModRevision && a.Version == b.Version && a.Lease == b.Lease &&
		bytes.Equal(a.Value, b.Value)
}
