package migrate

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"quoin.dev/api/mvccpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/client/pages"
)

func kv(key string, created, modified int64) *mvccpb.KeyValue {
	return &mvccpb.KeyValue{Key: []byte(key), CreateRevision: created, ModRevision: modified}
}

// store serves one key a page.
func store(kvs ...*mvccpb.KeyValue) pages.Get {
	return func(_ context.Context, key string, opts ...client.OpOption) (*client.GetResponse, error) {
		end := string(client.OpGet(key, opts...).RangeBytes())
		rest := slices.DeleteFunc(slices.Clone(kvs), func(kv *mvccpb.KeyValue) bool {
			return string(kv.Key) < key || end != "\x00" && string(kv.Key) >= end
		})
		return &client.GetResponse{Kvs: rest[:min(1, len(rest))], More: len(rest) > 1}, nil
	}
}

func TestEveryFieldOfAKeyCounts(t *testing.T) {
	for _, other := range []*mvccpb.KeyValue{{Value: []byte("x")}, {Lease: 1}, {Version: 1}, {ModRevision: 1}, {CreateRevision: 1}} {
		other.Key = []byte("a")
		if got, err := compareKeys(t.Context(), store(kv("a", 0, 0)), store(other), 10, nil); err != nil || got.different != 1 {
			t.Errorf("%v: %+v, %v", other, got, err)
		}
	}
}

func TestCompactionDuringTheComparison(t *testing.T) {
	latest := store(kv("b", 2, 2), kv("created", 11, 11), kv("lost", 3, 12), kv("same", 4, 4), kv("updated", 5, 13), kv("wrong", 6, 6))
	copied := store(kv("a", 2, 2), kv("b", 2, 2), kv("deleted", 2, 2), kv("same", 4, 4), kv("updated", 5, 5), kv("wrong", 6, 7))
	got, err := compareKeys(t.Context(), func(ctx context.Context, key string, opts ...client.OpOption) (*client.GetResponse, error) {
		if key > "b" && client.OpGet(key, opts...).Rev() != 0 {
			return nil, rpctypes.ErrCompacted
		}
		return latest(ctx, key, opts...)
	}, copied, 10, nil)
	if want := `{keys 2 2 3 ["a" is only in the copy "lost" is missing in the copy "wrong" differs]}`; err != nil || fmt.Sprint(got) != want {
		t.Errorf("%v, %v", got, err)
	}
}

func TestChangesDuringTheSnapshot(t *testing.T) {
	got := compareTable("users",
		table{"same": "1", "deleted": "1", "busy": "1", "lost": "1", "wrong": "1"},
		table{"same": "1", "added": "1", "late": "1", "busy": "3", "lost": "1", "wrong": "1"},
		table{"same": "1", "added": "1", "busy": "2", "wrong": "2", "brief": "1", "extra": "1"})
	stable := table{"lost": "1", "wrong": "1"}
	got.confirm(compareTable("users", stable, stable, table{"wrong": "2", "brief2": "1", "extra": "1"}))
	if want := "{users 2 3 3 [extra is only in the copy lost is missing in the copy wrong differs]}"; fmt.Sprint(got) != want {
		t.Error(got)
	}
}
