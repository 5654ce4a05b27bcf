package platforms

import (
	"context"
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"quoin.dev/api/version"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/internal/testimage"
	"quoin.dev/quoin/tools/release/image"
	"quoin.dev/quoin/tools/release/spec"
)

// containerTimeout bounds each wait for a container.
const containerTimeout, containerPolling = time.Minute, 200 * time.Millisecond

// sandbox runs containers in a network without a route out. When the test ends, it deletes everything that has its label.
type sandbox struct {
	*WithT
	t       *testing.T
	do      func(args ...string) string
	label   string
	network string
}

func newSandbox(t *testing.T) *sandbox {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root, to set the owners of volumes")
	}
	id := "quoin-test-" + strings.ToLower(rand.Text()[:10])
	s := &sandbox{WithT: NewWithT(t), t: t, do: engine(t), label: "dev.quoin.test=" + id, network: id}
	t.TempDir() // registers the removal of bind mounts, which must follow that of the containers
	t.Cleanup(s.remove)
	s.do("network", "create", "--internal", "--label", s.label, s.network)
	return s
}

func (s *sandbox) remove() {
	filter := "--filter=label=" + s.label
	containers := strings.Fields(s.do("ps", "--all", "--quiet", filter))
	for _, c := range containers {
		if s.t.Failed() {
			log, _ := docker("logs", "--tail", "15", c)
			s.t.Logf("container %s:\n%s", c, log)
		}
		s.do("rm", "--force", "--volumes", c)
	}
	for _, kind := range []string{"volume", "network"} {
		for id := range strings.FieldsSeq(s.do(kind, "ls", "--quiet", filter)) {
			s.do(kind, "rm", id)
		}
	}
}

// runArgs returns the arguments of `docker run`. Names that Docker does not know are looked up in the container itself, and fail.
func (s *sandbox) runArgs(args []string) []string {
	return slices.Concat([]string{"run", "--pull=never", "--label", s.label, "--network", s.network, "--dns=127.0.0.1"}, args)
}

// start starts a container and returns its ID.
func (s *sandbox) start(args ...string) string {
	s.t.Helper()
	out := s.do(s.runArgs(slices.Concat([]string{"--detach"}, args))...)
	return out[strings.LastIndex(out, "\n")+1:] // warnings come first
}

// run runs a container until it exits, and returns its output.
func (s *sandbox) run(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), containerTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, "docker", s.runArgs(args)...).CombinedOutput()
	return string(out), err
}

// stop stops a member, which must exit with 0, and removes its container. etcd exits by raising the signal again.
func (s *sandbox) stop(container string) {
	s.t.Helper()
	s.do("stop", "--time", "60", container)
	s.Expect(s.do("inspect", "--format", "{{.State.ExitCode}}", container)).To(BeElementOf("0", "143"))
	s.do("rm", container)
}

// execUntilSuccess repeats a command in a container until it succeeds, and returns its output.
func (s *sandbox) execUntilSuccess(container string, command ...string) (out string) {
	s.t.Helper()
	s.Eventually(func() (err error) {
		out, err = docker(slices.Concat([]string{"exec", container}, command)...)
		return err
	}, containerTimeout, containerPolling).Should(Succeed(), func() string { return strings.Join(command, " ") + ": " + out })
	return out
}

// volume creates a Docker volume.
func (s *sandbox) volume() string { return s.do("volume", "create", "--label", s.label) }

// hostPath creates a directory that root owns, as Kubernetes does for a volume.
func (s *sandbox) hostPath(group int, mode os.FileMode) string {
	dir := s.t.TempDir()
	s.Expect(os.Chown(dir, 0, group)).To(Succeed())
	s.Expect(os.Chmod(dir, mode)).To(Succeed())
	return dir
}

// loadArchive loads the archive that write creates for a new name, and returns that name.
func loadArchive(t *testing.T, write func(file, name string) error) string {
	t.Helper()
	do := engine(t)
	file, name := filepath.Join(t.TempDir(), "image.tar"), "localhost/quoin-test:"+rand.Text()
	NewWithT(t).Expect(write(file, name)).To(Succeed())
	do("load", "--input", file)
	t.Cleanup(func() { do("image", "rm", name) })
	return name
}

// loadVariant loads an image of the working tree.
func loadVariant(t *testing.T, v image.Variant) string {
	t.Helper()
	return loadArchive(t, func(file, name string) error {
		_, err := testimage.Write(t.Context(), file, testimage.Options{Variant: v, Names: []string{name}})
		return err
	})
}

// loadEtcd loads an image with etcd's own server. No registry is needed: the other files are those of the drop-in image.
func loadEtcd(t *testing.T) string {
	t.Helper()
	return loadArchive(t, func(file, name string) error {
		server, err := build.Etcd(t.Context(), version.API)
		if err != nil {
			return err
		}
		client, err := build.Static(t.Context(), build.Spec{Package: build.Ctl})
		if err != nil {
			return err
		}
		r := release(t)
		img, err := image.New(r, image.DropIn, image.Contents{
			Platform: spec.Platform{OS: "linux", Arch: runtime.GOARCH}, Uncompressed: true,
			Programs: []spec.Program{{Name: "etcd"}, {Name: "etcdctl"}}, Binaries: map[string]string{"etcd": server, "etcdctl": client},
		})
		if err != nil {
			return err
		}
		return img.WriteDocker(r, file, name)
	})
}
