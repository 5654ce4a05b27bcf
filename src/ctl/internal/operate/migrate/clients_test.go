package migrate

import (
	"fmt"
	"strings"
	"testing"

	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/operate/admin"
)

func TestChangesForClients(t *testing.T) {
	for name, test := range map[string]struct {
		version    string
		page       error
		auth       bool
		has, lacks string
	}{
		"unguarded":         {"3.5.27", nil, true, "use_proxies", "/livez"},
		"first guarded":     {"3.5.28", nil, true, "endpoint status", "use_proxies"},
		"like quoin":        {"3.6.14", nil, true, "get --stream", "login"},
		"without v2":        {"3.4.23", admin.ErrNoPage, true, "use_proxies", "/v2/members"},
		"no authentication": {"3.4.23", admin.ErrNoPage, false, "/livez", "login"},
		"other HTTP method": {"3.4.23", admin.ErrPageStatus, false, "/config/local/log", "/v3beta"},
	} {
		w := witness{diagnosis.ParseEtcdVersion(test.version), func(string) error { return test.page }}
		if got := fmt.Sprint(checkClients([]witness{w}, test.auth)); !strings.Contains(got, test.has) || strings.Contains(got, test.lacks) {
			t.Errorf("%s: want %q and not %q in %s", name, test.has, test.lacks, got)
		}
	}
}
