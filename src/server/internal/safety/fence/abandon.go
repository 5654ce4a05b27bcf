package fence

import (
	"cmp"

	"quoin.dev/server/config"
	"quoin.dev/server/errs"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/data/lineage"
	"quoin.dev/server/internal/data/store"
	"quoin.dev/storage/state/membership"
)

// Abandoner gives up a cluster of one that this member has bootstrapped by accident, if no client has changed it. So a peer that comes
// later than Options.Listen still makes the member rejoin.
type Abandoner struct {
	Config *config.Config
	Store  *store.Store
	Dir    *datadir.Dir
	Node   interface{ Stop() }
	// OnFatal gets errs.ErrStartOver, or an error of the disk.
	OnFatal func(error)
}

// AbandonIfUnused is Deps.OnSplit.
func (a Abandoner) AbandonIfUnused(cluster []membership.Member) {
	if !a.Config.Cluster.AutoRejoin || !a.unused() {
		return
	}
	var err error
	if a.Node.Stop(); a.unused() { // a write may have been in flight
		err = a.Dir.Abandon(a.Dir.ID, a.Dir.ClusterID, cluster)
	}
	a.OnFatal(cmp.Or(err, errs.ErrStartOver))
}

func (a Abandoner) unused() bool {
	a.Store.LockApply()
	defer a.Store.UnlockApply()
	s, _ := a.Store.Current()
	revision, err := a.Store.Revision()
	return err == nil && revision == lineage.Empty.Revision && s.Leases.Len() == 0 && len(s.Members.Members()) == 1 &&
		len(s.Auth.View().Users())+len(s.Auth.View().Roles()) == 0
}
