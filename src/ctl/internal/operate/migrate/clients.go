package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/operate/admin"
)

// witness is an etcd member on which the changes are probed.
type witness struct {
	version diagnosis.EtcdVersion
	get     func(path string) error
}

// witnesses returns the etcd members. Their patch releases and settings may differ.
func (r *rehearser) witnesses(ctx context.Context, cluster *admin.Cluster) (all []witness) {
	for _, m := range r.members.Where(needsSwitch) {
		all = append(all, witness{version: versionOf(m), get: func(path string) error { _, err := cluster.Page(ctx, m, path); return err }})
	}
	return all
}

// shows reports whether a change applies to the member.
func (w witness) shows(c change, back bool) bool {
	switch {
	case c.path != "" && back:
		return errors.Is(w.get(c.path), admin.ErrNoPage)
	case c.path != "":
		err := w.get(c.path)
		return err == nil || errors.Is(err, admin.ErrPageStatus)
	}
	return c.in.include(w.version)
}

// checkClients returns what stops working with quoin, and what stops working after a rollback.
func checkClients(witnesses []witness, auth bool) (there []Check, back []string) {
	for _, group := range changes {
		var found []string
		for _, c := range group.list {
			if (auth || !group.auth) && slices.ContainsFunc(witnesses, func(w witness) bool { return w.shows(c, group.back) }) {
				found = append(found, c.what)
			}
		}
		switch text := fmt.Sprintf(group.format, strings.Join(found, ", ")); {
		case len(found) == 0:
		case group.back:
			back = append(back, text)
		case group.auth:
			there = append(there, Check{"auth", warning, text})
		default:
			there = append(there, Check{"http", warning, text})
		}
	}
	return there, back
}
