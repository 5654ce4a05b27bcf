package platforms

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/quoin/tools/release/image"
)

// TestDropInImage changes only the image of deployments that were written for etcd.
func TestDropInImage(t *testing.T) {
	etcd, dropIn := loadEtcd(t), loadVariant(t, image.DropIn)
	for _, d := range deployments {
		t.Run(d.name+"/install", func(t *testing.T) {
			t.Parallel()
			c := newSandbox(t).deploy(d, dropIn)
			c.etcdctl(2, "put", "writer", "quoin")
			c.expectValue("writer", "quoin")
		})
		if d.mount == "" {
			continue
		}
		t.Run(d.name+"/migrate and roll back", func(t *testing.T) {
			t.Parallel()
			c := newSandbox(t).deploy(d, etcd)
			c.etcdctl(0, "put", "writer", "etcd")
			c.changeImage(dropIn)
			c.Expect(c.execUntilSuccess(c.containers[0], "etcd", "--version")).To(ContainSubstring("quoin Version"))
			c.expectValue("writer", "etcd")
			c.etcdctl(1, "put", "writer", "quoin")
			c.changeImage(etcd)
			c.expectValue("writer", "quoin")
		})
	}
	t.Run("default command", func(t *testing.T) { testDefaultCommand(newSandbox(t), etcd, dropIn) })
	t.Run("cozystack/restore", func(t *testing.T) { testRestoreWithoutRoot(newSandbox(t), dropIn) })
	t.Run("Compose", func(t *testing.T) { testComposeForEtcd(newSandbox(t), etcd, dropIn) })
}

// testDefaultCommand relies on the image's command and working directory: the data is in /var/lib/etcd/default.etcd.
func testDefaultCommand(s *sandbox, etcd, dropIn string) {
	volume := s.hostPath(0, 0o700)
	container := s.start("--volume", volume+":/var/lib/etcd", etcd)
	s.execUntilSuccess(container, "etcdctl", "put", "writer", "etcd")
	s.stop(container)
	s.Expect(filepath.Join(volume, "default.etcd", "member")).To(BeADirectory())
	container = s.start("--volume", volume+":/var/lib/etcd", dropIn)
	s.Expect(s.execUntilSuccess(container, "etcdctl", "get", "writer")).To(Equal("writer\netcd"))
	s.Expect(s.do("top", container, "-eo", "pid,uid,args")).To(MatchRegexp(`(?m)^\s*\d+\s+0\s+/usr/local/bin/etcd$`))
}

// testRestoreWithoutRoot restores a snapshot with the image's etcdutl, as an init container does.
func testRestoreWithoutRoot(s *sandbox, dropIn string) {
	options := append(strings.Fields(cozystackOptions), "--volume", s.hostPath(65532, fsGroupMode)+":/var/lib/etcd", dropIn)
	container := s.start(options...)
	s.execUntilSuccess(container, "etcdctl", "put", "kept", "here")
	s.execUntilSuccess(container, "etcdctl", "snapshot", "save", "snapshot.db")
	s.stop(container)
	out, err := s.run(slices.Concat(options, strings.Fields("/usr/local/bin/etcdutl snapshot restore snapshot.db --data-dir /var/lib/etcd/restored"))...)
	s.Expect(err).NotTo(HaveOccurred(), out)
	container = s.start(append(options, "etcd", "--data-dir=/var/lib/etcd/restored")...)
	s.Expect(s.execUntilSuccess(container, "etcdctl", "get", "kept")).To(Equal("kept\nhere"))
}

const composeForEtcd = `
services:
  etcd:
    image: %s
    labels: [%q]
    network_mode: none
    environment:
      ETCD_NAME: store
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
      ETCD_ADVERTISE_CLIENT_URLS: http://127.0.0.1:2379
    volumes: ["data:/var/lib/etcd"]
    healthcheck: {test: [CMD, etcdctl, endpoint, health], interval: 1s, retries: 60}
volumes:
  data: {labels: [%[2]q]}
`

func testComposeForEtcd(s *sandbox, etcd, dropIn string) {
	file := filepath.Join(s.t.TempDir(), "compose.yaml")
	compose := composeProject(s.t, s.network, file)
	for _, step := range []struct{ image, command, want string }{
		{etcd, "put writer etcd", "OK\n"}, {dropIn, "get writer", "writer\netcd\n"},
	} {
		s.Expect(os.WriteFile(file, fmt.Appendf(nil, composeForEtcd, step.image, s.label), 0o600)).To(Succeed())
		out, err := compose("up --detach")
		s.Expect(err).NotTo(HaveOccurred(), out)
		s.Eventually(docker, containerTimeout, containerPolling).
			WithArguments("ps", "--filter=label="+s.label, "--filter=health=healthy", "--format={{.Image}}").Should(Equal(step.image))
		s.Expect(compose("exec -T etcd etcdctl " + step.command)).To(Equal(step.want))
	}
}
