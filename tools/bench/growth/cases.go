//go:build linux

package main

import (
	"slices"

	"quoin.dev/api/authpb"
	pb "quoin.dev/api/etcdserverpb"
)

// operation is work whose size is n, so that 10 n should cost 10 times as much.
type operation struct {
	name   string
	n      int
	routes []route
	// prepare creates the state, and returns the work to measure.
	prepare func(s *site, n int) (work func())
}

// step is the part of an operation that concerns item i.
type step func(s *site, i int)

// steps prepares n items with each of before, and then measures last for all of them.
func steps(last step, before ...step) func(*site, int) func() {
	return func(s *site, n int) func() {
		for _, f := range before {
			s.each(n, func(i int) { f(s, i) })
		}
		return func() { s.each(n, func(i int) { last(s, i) }) }
	}
}

// among is like steps for a request whose own work is in proportion to n, such as a list. It measures a fixed number of those.
func among(last step, before ...step) func(*site, int) func() {
	const requests = 20
	return func(s *site, n int) func() {
		steps(nil, before...)(s, n)
		return func() {
			for i := range requests {
				last(s, n+i)
			}
		}
	}
}

func operations() []operation {
	return slices.Concat(txnOperations(), keyOperations(), authOperations(), leaseOperations(), watchOperations())
}

func putKey(s *site, i int) { s.check(s.Put(s.ctx, &pb.PutRequest{Key: key(i)})) }

func keyOperations() []operation {
	both := []route{direct, proxied}
	get := func(s *site, i int) { s.check(s.Range(s.ctx, &pb.RangeRequest{Key: key(i)})) }
	list := func(r *pb.RangeRequest) step {
		r.Key, r.RangeEnd = allKeys, allKeysEnd
		return func(s *site, _ int) { s.check(s.Range(s.ctx, r)) }
	}
	page := func(s *site, i int) {
		s.check(s.Range(s.ctx, &pb.RangeRequest{Key: key(i), RangeEnd: allKeysEnd, Limit: 1}))
	}
	remove := func(s *site, i int) { s.check(s.DeleteRange(s.ctx, &pb.DeleteRangeRequest{Key: key(i)})) }
	rewrite := func(s *site, _ int) { putKey(s, 0) }
	getOld := func(s *site, i int) { s.check(s.Range(s.ctx, &pb.RangeRequest{Key: key(0), Revision: int64(i + 1)})) }
	return []operation{
		{"keys/put", 1000, both, steps(putKey)},
		{"keys/get", 1000, both, steps(get, putKey)},
		{"keys/delete", 1000, []route{direct}, steps(remove, putKey)},
		{"keys/page", 1000, both, steps(page, putKey)},
		{"keys/page-after-deletes", 1000, []route{direct}, steps(page, putKey, remove)},
		{"keys/list", 1000, []route{direct, proxied, namespace}, among(list(&pb.RangeRequest{}), putKey)},
		{"keys/list-by-revision", 1000, []route{direct}, among(list(&pb.RangeRequest{SortTarget: pb.RangeRequest_MOD}), putKey)},
		{"versions/put", 1000, []route{direct}, steps(rewrite)},
		{"versions/get", 1000, []route{direct}, steps(getOld, rewrite)},
	}
}

func authOperations() []operation {
	addUser := func(s *site, i int) {
		s.check(s.UserAdd(s.root, &pb.AuthUserAddRequest{Name: name(i), Options: &authpb.UserAddOptions{NoPassword: true}}))
	}
	deleteUser := func(s *site, i int) { s.check(s.UserDelete(s.root, &pb.AuthUserDeleteRequest{Name: name(i)})) }
	listUsers := func(s *site, _ int) { s.check(s.UserList(s.root, &pb.AuthUserListRequest{})) }
	addRole := func(s *site, i int) { s.check(s.RoleAdd(s.root, &pb.AuthRoleAddRequest{Name: name(i)})) }
	deleteRole := func(s *site, i int) { s.check(s.RoleDelete(s.root, &pb.AuthRoleDeleteRequest{Role: name(i)})) }
	listRoles := func(s *site, _ int) { s.check(s.RoleList(s.root, &pb.AuthRoleListRequest{})) }
	grant := func(s *site, user, role string) {
		s.check(s.UserGrantRole(s.root, &pb.AuthUserGrantRoleRequest{User: user, Role: role}))
	}
	grantOwn := func(s *site, i int) { grant(s, name(i), name(i)) }
	grantCommon := func(s *site, i int) { grant(s, name(i), "role") }
	grantToOne := func(s *site, i int) { grant(s, "user", name(i)) }
	addToOne := func(s *site, i int) { addRole(s, i); grantToOne(s, i) }
	permitOwn := func(s *site, i int) { s.permit(name(i), key(i), nil) }
	permitOne := func(s *site, i int) { s.permit("role", append([]byte("p"), key(i)...), nil) }
	logIn := func(s *site, _ int) { s.logIn("user") }
	root, user := []route{asRoot}, []route{asUser}
	return []operation{
		{"users/add", 500, root, steps(addUser)},
		{"users/delete", 500, root, steps(deleteUser, addUser)},
		{"users/list", 500, root, among(listUsers, addUser)},
		{"users/grant-own-role", 500, root, steps(grantOwn, addUser, addRole)},
		{"users/grant-common-role", 500, root, steps(grantCommon, addUser)},
		{"users/put", 500, user, steps(putKey, addUser)},
		{"tokens/log-in", 500, root, steps(logIn)},
		{"tokens/delete-user", 500, root, steps(deleteUser, addUser, logIn)},
		{"roles/add", 500, root, steps(addRole)},
		{"roles/list", 500, root, among(listRoles, addRole)},
		{"roles/permit", 500, root, steps(permitOwn, addUser, addRole, grantOwn)},
		{"roles/delete", 500, root, steps(deleteRole, addUser, addRole, grantOwn)},
		// A user's roles are one row of the database, and so are a role's permissions. Each change writes it whole.
		{"roles-of-user/grant", 300, root, among(addToOne, addToOne)},
		{"roles-of-user/put", 300, user, steps(putKey, addToOne, permitOwn)},
		{"permissions/grant", 300, root, among(permitOne, permitOne)},
		{"permissions/put", 300, user, steps(putKey, permitOne)},
		{"permissions/txn-with-lease", 300, user, func(s *site, n int) func() {
			grantLease(s, 0)
			s.each(n, func(i int) { permitOne(s, i) })
			s.each(n, func(i int) { s.check(s.Put(s.root, &pb.PutRequest{Key: append([]byte("p"), key(i)...), Lease: 1})) })
			return txnOf(leasedPut)(s, n)
		}},
	}
}
