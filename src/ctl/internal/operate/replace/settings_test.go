package replace

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/ctl/internal/term"
)

func settingsFor(t *testing.T, o Options, flags func(m admin.Member) admin.Settings) string {
	t.Helper()
	c := newFake(t, 3, 2)
	c.flags, c.Node(1).Status.DbSizeQuota, o.Member = flags, 8<<30, "node2"
	c.expect(c.run(t.Context(), term.Runner{DryRun: true}, o), "", "")
	_, settings, _ := strings.Cut(c.out.String(), "these settings:\n\n")
	return settings
}

func TestSettingsAreAdaptedToTheNewMember(t *testing.T) {
	got := settingsFor(t, Options{PeerURLs: []string{"https://10.0.0.9:2380"}}, func(m admin.Member) admin.Settings {
		host := hostOf(m.Listed.PeerURLs)
		return admin.Settings{Flags: map[string]string{
			"name": m.Name(), "data-dir": "/srv/node1", "peer-cert-file": "/etc/tls/" + m.Name() + ".crt", "peer-key-file": "/etc/tls/" + host + ".key",
			"listen-peer-urls": "https://0.0.0.0:2380", "listen-client-urls": "http://127.0.0.1:2379,http://" + host + ":2379",
			"listen-metrics-urls": "http://" + host + ":2381", "initial-cluster-token": "***", "initial-cluster-state": "new",
			"force-new-cluster": "true", "discovery-srv": "example.com", "log-rotation-config-json": `{"maxsize": 1}`, "cors": "a\nETCD_X=1",
		}}
	})
	const want = `ETCD_NAME=node2
ETCD_DATA_DIR=/srv/node1
ETCD_LISTEN_PEER_URLS=https://0.0.0.0:2380
ETCD_LISTEN_CLIENT_URLS=http://10.0.0.9:2379,http://127.0.0.1:2379
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://10.0.0.9:2380
ETCD_ADVERTISE_CLIENT_URLS=http://10.0.0.9:2379
ETCD_INITIAL_CLUSTER=node1=http://10.0.0.1:2380,node2=https://10.0.0.9:2380,node3=http://10.0.0.3:2380
ETCD_INITIAL_CLUSTER_STATE=existing
# As on the other members:
ETCD_LISTEN_METRICS_URLS=http://10.0.0.9:2381
ETCD_LOG_ROTATION_CONFIG_JSON="{\"maxsize\": 1}"
ETCD_PEER_CERT_FILE=/etc/tls/node2.crt
ETCD_PEER_KEY_FILE=/etc/tls/10.0.0.9.key
ETCD_QUOTA_BACKEND_BYTES=8589934592
# Add cors as on node1. Its value cannot be shown.
`
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestSettingsSayWhatIsUnknown(t *testing.T) {
	got := settingsFor(t, Options{PeerURLs: []string{"https://new.example.com:2380"}}, func(admin.Member) admin.Settings { return admin.Settings{Partial: true} })
	for _, want := range []string{"ETCD_LISTEN_PEER_URLS=https://0.0.0.0:2380\n", "do not report their environment", "needs ETCD_PEER_CERT_FILE"} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in:\n%s", want, got)
		}
	}
}

// The instructions say to move the data directory aside, so it must never be that of a running member.
func TestMembersOnOneMachineShareNoDirectory(t *testing.T) {
	o := Options{PeerURLs: []string{"http://10.0.0.1:3380"}, ClientURLs: []string{"http://10.0.0.1:3379"}}
	got := settingsFor(t, o, func(admin.Member) admin.Settings {
		return admin.Settings{Flags: map[string]string{"data-dir": "/data", "listen-metrics-urls": "http://0.0.0.0:2381"}}
	})
	if !strings.Contains(got, "ETCD_DATA_DIR=/data-node2\n") || strings.Contains(got, "METRICS") {
		t.Error(got)
	}
}

func TestSettingsFileKeepsWhatItReplaces(t *testing.T) {
	path := filepath.Join(t.TempDir(), "quoin")
	var backups []string
	for _, settings := range []string{"old", "new", "new"} {
		backup, err := writeSettings(path, settings)
		if content, _ := os.ReadFile(path); err != nil || string(content) != settings {
			t.Fatalf("%q, %v", content, err)
		}
		backups = append(backups, backup)
	}
	if content, _ := os.ReadFile(backups[1]); backups[0] != "" || string(content) != "old" || backups[2] != "" {
		t.Errorf("the copies are %q, with %q", backups, content)
	}
}
