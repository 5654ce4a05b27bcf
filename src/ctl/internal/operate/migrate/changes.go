package migrate

import (
	"math"

	"quoin.dev/ctl/internal/observe/diagnosis"
)

// releases maps each affected minor version of etcd to its first patch release that behaves like quoin.
type releases map[int]int

const never = math.MaxInt

func (r releases) include(v diagnosis.EtcdVersion) bool { return v.Patch < r[v.Minor] }

// A remedy is printed once, with all changes that it applies to.
type remedy struct {
	format string // takes the list of changes
	auth   bool   // the changes matter only with authentication
	back   bool   // they work with quoin, and not with etcd
}

// A change is something that only one of etcd and quoin allows.
type change struct {
	what string
	// path is fetched with GET.
	path string
	// in decides if there is no path.
	in releases
}

var (
	unguarded = releases{4: 42, 5: 28, 6: 9} // CVE-2026-33343, CVE-2026-33413
	early35   = releases{4: never, 5: 35}    // an upper bound
	before35  = releases{4: never}
	before36  = releases{4: never, 5: never}
	before37  = releases{4: never, 5: never, 6: never}
)

// changes lists what stops working. What etcd allows without a login, it allows to every user.
var changes = []struct {
	remedy
	list []change
}{
	{remedy{auth: true, format: "quoin refuses %s without a login. Patroni 3.0 then hangs at its next restart: first list all members in " +
		"its etcd3.hosts, set etcd3.use_proxies to true, and restart it. It also needs --auth-token=simple, the default."}, []change{
		{what: "the member list", in: unguarded},
	}},
	{remedy{auth: true, format: "quoin requires a login for %s. Give such clients a user; it needs no role. Probes can use /health."}, []change{
		{what: "endpoint status", in: early35},
		{what: "alarm list", in: unguarded},
		{what: "lease grant", in: unguarded},
		{what: "lease revoke", in: unguarded},
		{what: "lease timetolive", in: unguarded},
	}},
	{remedy{auth: true, format: "quoin requires the root role for %s. Run such jobs as a user with that role."}, []change{
		{what: "compaction", in: unguarded},
		{what: "alarm disarm", in: unguarded},
		{what: "move-leader", in: early35},
		{what: "downgrade", in: releases{5: 35}},
	}},
	{remedy{auth: true, format: "quoin requires a login and permission for every key involved in %s. " +
		"Grant what your clients lack with `role grant-permission`."}, []change{
		{what: "lease list", in: unguarded},
		{what: "lease keep-alive", in: unguarded},
		{what: "nested transactions", in: unguarded},
		{what: "lease timetolive --keys", in: releases{4: 26, 5: 9}},
		{what: "a transaction's leases and previous values", in: releases{4: 44, 5: 30, 6: 11}},
		{what: "watches without an end key", in: releases{4: never, 5: 33, 6: 14, 7: 1}},
		{what: "deletes during an alarm", in: releases{4: never, 5: 36}},
	}},
	{remedy{auth: true, format: "quoin rejects %s. Existing ones stay; correct the scripts that create them."}, []change{
		{what: "new permissions with an empty key or range", in: releases{4: 25, 5: 8}},
		{what: "new passwords longer than 72 bytes", in: early35},
	}},
	{remedy{format: "quoin does not serve %s. Run `quoin-proxy v2` for such clients."}, []change{
		{what: "/v2/keys", path: "/v2/keys/"},
		{what: "/v2/members", path: "/v2/members"},
		{what: "/v2/stats", path: "/v2/stats/self"},
	}},
	{remedy{format: "quoin does not serve %s. Use /v3."}, []change{{what: "/v3alpha", path: "/v3alpha/maintenance/status"}}},
	{remedy{format: "quoin does not serve %s. Set --log-level and restart."}, []change{{what: "/config/local/log", path: "/config/local/log"}}},
	{remedy{format: `Errors of quoin's JSON gateway lack %s. Clients other than Patroni must read "message" and "code".`}, []change{
		{what: `the text field "error" and a stream's "grpc_code"`, in: before36},
	}},

	{remedy{back: true, format: "This etcd does not serve %s. Keep probes on /health."}, []change{
		{what: "/livez", path: "/livez"},
		{what: "/readyz", path: "/readyz"},
	}},
	{remedy{back: true, format: "This etcd lacks %s. Do not let clients depend on that."}, []change{
		{what: "the JSON gateway at /v3", path: "/v3/maintenance/status"},
		{what: "the JSON gateway at /v3beta", path: "/v3beta/maintenance/status"},
		{what: "auth status", in: before35},
		{what: "get --stream", in: before37},
	}},
	{remedy{back: true, auth: true, format: "This etcd may require the root role for %s."}, []change{
		{what: "auth status", in: releases{5: never, 6: never}},
		{what: "endpoint status", in: releases{6: never}},
	}},
}
