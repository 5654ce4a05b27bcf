package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/ctl/internal/admin"
	"quoin.dev/ctl/internal/etcdversion"
)

// witness is an etcd member on which the changes are probed.
type witness struct {
	version etcdversion.Version
	call    func(method string, request proto.Message) error // nil if requests cannot be sent without a login
	get     func(path string) error
}

// witnesses returns the etcd members. Their patch releases and settings may differ.
func (r *rehearser) witnesses(ctx context.Context, cluster *admin.Cluster) (all []witness) {
	for _, m := range r.members.Where(needsSwitch) {
		w := witness{version: versionOf(m), get: func(path string) error { _, err := cluster.Page(ctx, m, path); return err }}
		call := func(method string, request proto.Message) error {
			return cluster.TryWithoutLogin(ctx, m, method, request)
		}
		if r.auth && refused(call(pb.KV_Range_FullMethodName, plainRead)) { // otherwise the client certificate is a login
			w.call = call
		}
		all = append(all, w)
	}
	return all
}

func refused(err error) bool {
	return slices.ContainsFunc([]error{rpctypes.ErrUserEmpty, rpctypes.ErrPermissionDenied, rpctypes.ErrUserNotFound}, func(denial error) bool {
		// Some methods of etcd report a denial with the prefix "auth:".
		return err != nil && strings.HasSuffix(err.Error(), strings.TrimPrefix(denial.Error(), "etcdserver:"))
	})
}

// shows reports whether a change applies to the member.
func (w witness) shows(c change, back bool) bool {
	switch {
	case c.path != "" && back:
		return errors.Is(w.get(c.path), admin.ErrNoPage)
	case c.path != "":
		err := w.get(c.path)
		return err == nil || errors.Is(err, admin.ErrPageStatus)
	case c.method == "" || w.call == nil:
		return c.in.include(w.version)
	}
	switch err := w.call(c.method, c.request); status.Code(err) {
	case codes.Unimplemented:
		return false
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled:
		return c.in.include(w.version)
	default:
		return !refused(err) // any other error is about the arguments
	}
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
