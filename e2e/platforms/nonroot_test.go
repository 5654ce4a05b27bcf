package platforms

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/quoin/tools/release/image"
)

// fails runs a container that must exit with an error, and returns its output.
func (s *sandbox) fails(args ...string) string {
	s.t.Helper()
	out, err := s.run(args...)
	s.Expect(err).To(MatchError(MatchRegexp(`^exit status [1-5]$`)), out)
	return out
}

// TestDefaultImageBesideEtcdsData mounts a volume that etcd has written where etcd had it.
func TestDefaultImageBesideEtcdsData(t *testing.T) {
	etcd, quoin := loadEtcd(t), loadVariant(t, image.Default)
	s := newSandbox(t)
	volume := s.hostPath(0, 0o755)
	container := s.start("--volume", volume+":/var/lib/etcd", etcd)
	s.execUntilSuccess(container, "etcdctl", "put", "writer", "etcd")
	s.stop(container)
	refusal := ContainSubstring("refusing to start empty")

	for _, path := range []string{"/var/lib/etcd", "/var/etcd", "/var/run/etcd", "/etcd-data", "/bitnami/etcd"} {
		s.Expect(s.fails("--volume", volume+":"+path, quoin)).To(And(refusal, ContainSubstring(path+"/default.etcd"), ContainSubstring("UID 65532")))
	}
	mount := "--volume=" + volume + ":/var/lib/etcd"
	s.Expect(os.Chmod(volume, 0o700)).To(Succeed())
	s.Expect(s.fails(mount, quoin)).To(refusal, "the volume cannot even be listed")
	s.Expect(s.fails(mount, quoin, "quoin", "--check-config")).To(refusal)
	settings := filepath.Join(s.hostPath(0, 0o755), "etcd.yaml")
	s.Expect(os.WriteFile(settings, []byte("name: default\n"), 0o644)).To(Succeed())
	s.Expect(s.fails(mount, "--volume", settings+":/etcd.yaml", quoin, "etcd", "--config-file=/etcd.yaml")).To(refusal)

	// Both remedies that the message names work.
	container = s.start(mount, "--env=QUOIN_ETCD_DIRS=", quoin)
	s.Expect(s.execUntilSuccess(container, "quoinctl", "get", "writer")).To(BeEmpty())
	s.Expect(exec.Command("chown", "-R", "65532:65532", volume).Run()).To(Succeed())
	s.Expect(s.fails(mount, quoin)).To(And(refusal, ContainSubstring("--data-dir=/var/lib/etcd/default.etcd")))
	container = s.start(mount, quoin, "quoin", "--data-dir=/var/lib/etcd/default.etcd")
	s.Expect(s.execUntilSuccess(container, "quoinctl", "get", "writer")).To(Equal("writer\netcd"))

	// An empty volume is meant for the data, unless that has its own.
	empty := "--volume=" + s.volume() + ":/var/lib/etcd"
	s.Expect(s.fails(empty, quoin)).To(And(refusal, ContainSubstring("--data-dir=/var/lib/etcd ")))
	container = s.start(empty, "--volume", s.volume()+":/var/lib/quoin", quoin)
	s.execUntilSuccess(container, "quoinctl", "put", "writer", "quoin")
}

// TestDefaultImageNamesItsUser runs everything that writes to a volume, with one that root owns.
func TestDefaultImageNamesItsUser(t *testing.T) {
	quoin := loadVariant(t, image.Default)
	s := newSandbox(t)
	shared := s.hostPath(65532, fsGroupMode)
	member := s.start("--volume", shared+":/shared", quoin)
	s.execUntilSuccess(member, "quoinctl", "snapshot", "save", "/shared/snapshot.db")
	ofRoot := s.hostPath(0, 0o755)
	asRoot := s.start("--user=0", "--volume", ofRoot+":/volume", quoin, "quoin", "--data-dir=/volume")
	s.execUntilSuccess(asRoot, "quoinctl", "put", "writer", "root")
	s.stop(asRoot)

	empty := "--volume=" + s.volume() + ":/volume --volume=" + shared + ":/shared"
	used := "--volume=" + ofRoot + ":/volume"
	const chown = "chown -R 65532:65532"
	for _, c := range []struct{ name, options, command, user, remedy string }{
		{"etcd's container guide", "--volume=" + s.volume() + ":/etcd-data", "/usr/local/bin/etcd --data-dir=/etcd-data --name node1", "65532", chown},
		{"below the volume", empty, "quoin --data-dir=/volume/data", "65532", chown},
		{"existing data", used, "quoin --data-dir=/volume", "65532", chown},
		{"WAL", empty, "quoin --wal-dir=/volume", "65532", chown},
		{"WAL below the volume", empty, "quoin --wal-dir=/volume/wal", "65532", chown},
		{"self-signed certificate", empty, "quoin --data-dir=/volume --auto-tls --listen-client-urls=https://127.0.0.1:2379 " +
			"--advertise-client-urls=https://127.0.0.1:2379", "65532", chown},
		{"server log", empty, "quoin --log-outputs=/volume/log", "65532", chown},
		{"audit log", empty, "quoin --audit-log=/volume/log", "65532", chown},
		{"check", empty, "quoin --check-config --data-dir=/volume", "65532", chown},
		{"check of existing data", used, "quoin --check-config --data-dir=/volume", "65532", chown},
		{"restore", empty, "quoinutl snapshot restore /shared/snapshot.db --data-dir=/volume/data", "65532", chown},
		{"another user", "--user=1001:1002", "quoin", "1001", "chown -R 1001:1002"},
		{"read-only", "--read-only", "quoin", "65532", "Mount a writable volume"},
	} {
		t.Run(c.name, func(t *testing.T) {
			out, err := s.run(strings.Fields(c.options + " " + quoin + " " + c.command)...)
			expectRemedy(t, out, err, c.user, c.remedy)
		})
	}
	for _, command := range []string{"quoinctl snapshot save /var/snapshot.db", "quoin-backup once --to /var/backups"} {
		t.Run(strings.Fields(command)[0], func(t *testing.T) {
			out, err := docker(strings.Fields("exec " + member + " " + command)...)
			expectRemedy(t, out, err, "65532", chown)
		})
	}
}

func expectRemedy(t *testing.T, out string, err error, user, remedy string) {
	t.Helper()
	g := NewWithT(t)
	g.Expect(err).To(HaveOccurred(), out)
	g.Expect(strings.Count(out, "runs as UID "+user+" ")).To(Equal(1), out)
	g.Expect(out).To(ContainSubstring(remedy))
}
