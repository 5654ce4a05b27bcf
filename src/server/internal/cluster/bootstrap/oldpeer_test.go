package bootstrap_test

import (
	"errors"
	"testing"

	"quoin.dev/server/internal/cluster/bootstrap"
	"quoin.dev/storage/state/membership"
)

func TestOldPeers(t *testing.T) {
	for _, tt := range []struct {
		server, cluster string
		refused         bool
	}{
		{"3.4.22", "3.4.0", true},
		{"3.4.23", "3.4.0", false},
		{"3.5.4", "3.5.0", true},
		{"3.5.5", "3.5.0", false},
		{"3.4.23", "3.0.0", true},
		{"3.3.27", "not_decided", true},
		{"3.5.26", "3.4.0", false},
		{"3.5.26", "3.5.0", false},
		{"3.5.26", "3.0.0", false},
		{"3.7.3", "3.0.0", false},
		{"3.7.3", "3.4.0", false}, // restored from an old snapshot
	} {
		r := newRemote(t)
		r.server, r.version = tt.server, tt.cluster
		o := options("a", "a="+own+",b="+r.URL)
		r.members, _ = membership.ParseInitialCluster(o.InitialCluster, o.Token)
		r.clusterID = membership.FormatID(membership.ClusterID(membership.IDs(r.members)))
		_, found := bootstrap.Found(t.Context(), o)
		_, joined := bootstrap.Join(t.Context(), o)
		for _, err := range []error{found, joined} {
			if tt.refused && !errors.Is(err, bootstrap.ErrIncompatible) || !tt.refused && err != nil {
				t.Errorf("%+v: %v", tt, err)
			}
		}
		o.Token = "another"
		if _, err := bootstrap.Found(t.Context(), o); err != nil {
			t.Errorf("%+v: cannot rebuild the cluster in place: %v", tt, err)
		}
	}
}
