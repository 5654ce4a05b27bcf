package migrate

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"quoin.dev/api/rpctypes"
	"quoin.dev/ctl/internal/admin"
	"quoin.dev/ctl/internal/etcdversion"
)

func TestChangesForClients(t *testing.T) {
	responds := func(err error) func(string, proto.Message) error {
		return func(string, proto.Message) error { return err }
	}
	for name, test := range map[string]struct {
		version    string
		call       func(string, proto.Message) error
		page       error
		auth       bool
		has, lacks string
	}{
		"allowed":           {"3.5.37", responds(nil), nil, true, "use_proxies", "/livez"},
		"invalid argument":  {"3.5.37", responds(rpctypes.ErrGRPCFutureRev), nil, true, "compaction", "previous values"},
		"backported checks": {"3.4.23", responds(rpctypes.ErrGRPCUserEmpty), nil, true, "previous values", "use_proxies"},
		"may raise NOSPACE": {"3.5.37", responds(nil), nil, true, "lease revoke", "lease grant"},
		"inconclusive":      {"3.5.28", responds(rpctypes.ErrGRPCNoLeader), nil, true, "endpoint status", "use_proxies"},
		"certificate":       {"3.4.23", nil, admin.ErrNoPage, true, "use_proxies", "/v2/members"},
		"no authentication": {"3.4.23", nil, admin.ErrNoPage, false, "/livez", "login"},
		"other HTTP method": {"3.4.23", nil, admin.ErrPageStatus, false, "/config/local/log", "/v3beta"},
	} {
		w := witness{etcdversion.Parse(test.version), test.call, func(string) error { return test.page }}
		if got := fmt.Sprint(checkClients([]witness{w}, test.auth)); !strings.Contains(got, test.has) || strings.Contains(got, test.lacks) {
			t.Errorf("%s: want %q and not %q in %s", name, test.has, test.lacks, got)
		}
	}
}
