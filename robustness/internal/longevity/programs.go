package longevity

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/robustness/history"
	"quoin.dev/quoin/robustness/internal/binaries"
)

// UseServer sets Server, Utl and Backup. It looks for the last two next to the server and the lab, and otherwise builds them.
func (o *Options) UseServer(ctx context.Context, path string) (err error) {
	if o.Server, err = binaries.Server(ctx, path); err != nil {
		return err
	}
	find := func(name string) string { return binaries.Find(name, []history.Binary{o.Server}) }
	o.Utl, o.Backup = cmp.Or(find(o.Server.Name+"utl"), find("quoinutl"), find("etcdutl")), find("quoin-backup")
	if o.Utl == "" {
		o.Utl, err = build.Quoin(ctx, build.Spec{Package: build.Utl})
	}
	if o.Backup == "" && err == nil {
		o.Backup, err = build.Quoin(ctx, build.Spec{Package: build.Backup})
	}
	if err != nil {
		return errors.Join(errors.New("put quoin-backup, and quoinutl or etcdutl, in the directory of the server or of quoin-lab"), err)
	}
	return nil
}

// ShippedAlerts returns the path of quoin's alerting rules in the checkout or the installed package, or "" if there is neither.
func ShippedAlerts() string {
	path := "/usr/share/quoin/monitoring/alerts.yaml"
	if root, err := build.Root(); err == nil {
		path = filepath.Join(root, "release", "monitoring", "alerts.yaml")
	}
	if _, err := os.Stat(path); err != nil {
		return ""
	}
	return path
}
