package snapshotter

import (
	"errors"
	"path/filepath"
	"testing"

	"quoin.dev/api/authpb"
	"quoin.dev/storage/backend"
	"quoin.dev/storage/leasepb"
	"quoin.dev/storage/schema"
	"quoin.dev/storage/state/membership"
)

// A restored member has had no leader yet, but whatever it holds is worth a snapshot.
func TestRestoredDataCountsAsHistory(t *testing.T) {
	for name, c := range map[string]struct {
		write func(schema.Writer)
		want  error
	}{
		"empty": {func(schema.Writer) {}, ErrNoData},
		"key": {write: func(w schema.Writer) {
			w.Put(backend.Key, backend.AppendRevisionKey(nil, backend.Revision{Main: 2}, false), []byte("row"))
		}},
		"lease": {write: func(w schema.Writer) { schema.PutLease(w, &leasepb.Lease{ID: 1, TTL: 60}) }},
		"user":  {write: func(w schema.Writer) { schema.PutUser(w, &authpb.User{Name: []byte("u")}) }},
		"role":  {write: func(w schema.Writer) { schema.PutRole(w, &authpb.Role{Name: []byte("r")}) }},
	} {
		b, err := backend.Open(backend.Options{Path: filepath.Join(t.TempDir(), "db"), NoSync: true})
		if err != nil {
			t.Fatal(err)
		}
		c.write(b)
		b.Commit(backend.Applied{Index: 3, Term: membership.BootstrapTerm})
		if err := errors.Join(checkHasHistory(b), b.Close()); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}
