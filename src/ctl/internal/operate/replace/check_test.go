package replace

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/term"
)

func TestPlanIsCheckedBeforeTheFirstChange(t *testing.T) {
	type flags = map[string]string
	const both = "remove 2, add http://10.0.0.2:2380"
	auto := func(list string) flags {
		return flags{"initial-cluster-state": "auto", "initial-cluster": list, "cluster-size-file": "/size", "initial-cluster-token": "***"}
	}
	listed, restricted := auto("node2=http://10.0.0.2:2380"), flags{"config-file": "/etc/quoin.conf", allowedCN: "a,b"}
	dir := t.TempDir()
	for name, tc := range map[string]struct {
		flags                       flags
		options                     Options
		err, changes, prints, omits string
	}{
		"auto":               {flags: listed, changes: "remove 2", prints: "ETCD_CLUSTER_SIZE_FILE=/size\n# Add initial-cluster-token"},
		"auto, elsewhere":    {flags: listed, options: Options{PeerURLs: elsewhere}, err: "first change that setting"},
		"auto, list changed": {flags: auto("node2=" + elsewhere[0]), options: Options{PeerURLs: elsewhere}, changes: "remove 2", prints: "STATE=auto"},
		"auto, renamed":      {flags: listed, options: Options{Name: "n9"}, err: "--name=node2"},
		"auto, learner":      {flags: listed, options: Options{Learner: true}, err: "omit --learner"},
		"auto, not listed":   {flags: auto("node1=http://10.0.0.1:2380"), changes: both, prints: "STATE=existing", omits: "SIZE_FILE"},
		"no learners":        {flags: flags{"max-learners": "0"}, err: "allows no learner"},
		"no certificate":     {options: Options{PeerURLs: []string{"https://10.0.0.9:2380"}}, err: "--peer-cert-file"},
		"unwritable file":    {options: Options{SettingsFile: filepath.Join(dir, "missing", "quoin")}, err: "cannot write"},
		"no such variable":   {flags: restricted, options: Options{SettingsFile: filepath.Join(dir, "quoin")}, err: "allowed-cn"},
		"YAML": {
			flags: restricted, options: Options{SettingsFile: filepath.Join(dir, "q.yaml")}, changes: both, prints: `  allowed-cn: ["a", "b"]`,
		},
		"local listeners": {
			flags: flags{"listen-client-urls": "http://0.0.0.0:2379,http://127.0.0.1:4001,unix:///run/q"}, changes: both,
			prints: "=http://0.0.0.0:2379,http://127.0.0.1:4001,unix:///run/q\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newFake(t, 3, 2)
			c.flags = func(admin.Member) admin.Settings { return admin.Settings{Flags: tc.flags} }
			tc.options.Member, tc.options.NoWait = "node2", true
			c.expect(c.run(t.Context(), term.Runner{}, tc.options), tc.err, tc.changes)
			if out := c.out.String(); !strings.Contains(out, tc.prints) || tc.omits != "" && strings.Contains(out, tc.omits) {
				t.Errorf("want %q and not %q in:\n%s", tc.prints, tc.omits, out)
			}
		})
	}
	if files, _ := os.ReadDir(dir); len(files) != 1 {
		t.Errorf("files: %v", files)
	}
}

func TestNoRemovalIfTheAdditionWouldBeRefused(t *testing.T) {
	c := newFake(t, 4, 4)
	c.Raised = []*client.AlarmMember{{MemberID: 2, Alarm: pb.AlarmType_CORRUPT}}
	c.expect(c.run(t.Context(), term.Runner{}, Options{Member: "node2", NoWait: true}), "`quoinctl member remove 4`", "")
}

func TestNoChangeIfTheLoginMayNotReachAMember(t *testing.T) {
	c := newFake(t, 3, 2)
	c.tlsOnly = true
	c.expect(c.run(t.Context(), term.Runner{}, Options{Member: "node2", NoWait: true}), "node2 may be up at http://", "")

	c = newFake(t, 3, 3)
	c.tlsOnly = true
	bystander := Options{Member: "node2", PeerURLs: elsewhere, NoWait: true}
	c.expect(c.run(t.Context(), term.Runner{}, bystander), "node3 may be up at http://", "")

	c = newFake(t, 3)
	c.tlsOnly = true
	moved := Options{Member: "node2", PeerURLs: elsewhere, NoWait: true}
	c.expect(c.run(t.Context(), term.Runner{}, moved), "give it an https:// URL with --client-urls", "")
}

func TestUnprotected(t *testing.T) {
	for present, want := range map[string]string{
		"https://a:1": "http://c:1", "https://a:1,http://localhost:2": "http://c:1", "https://a:1,http://b:1": "", "http://a:1": "", "": "",
	} {
		if got := Unprotected([]string{"https://c:2", "http://c:1"}, strings.Split(present, ",")); got != want {
			t.Errorf("next to %s: %q, want %q", present, got, want)
		}
	}
}
