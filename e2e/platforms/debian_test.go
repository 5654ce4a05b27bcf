package platforms

import (
	"crypto/rand"
	"os/exec"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

// importPackages is a script that creates the image $0 from installed Debian packages and their dependencies. It takes only their files in
// /usr, and none of the links that start services, so the image has neither the settings nor the services of this machine.
const importPackages = `
mkdir -p etc root var/lib/dpkg var/log
mkdir -m 1777 tmp var/tmp
touch etc/machine-id var/lib/dpkg/status
echo root:x:0:0::/root:/bin/sh >etc/passwd
for dir in bin sbin lib lib64; do ln -s usr/$dir $dir; done
apt-cache depends --recurse --important --installed base-files coreutils dash "$@" | grep '^[a-z]' |
	{ xargs dpkg-query --listfiles 2>/dev/null || true; } | # alternatives may not be installed
	sed -E 's,^/(s?bin|lib|lib64)/,/usr&,' | grep ^/usr/ | grep -Ev '^/usr/share/(doc|locale|man)/|\.wants/' | cut -c 2- | sort -u |
	tar --create --ignore-failed-read . --directory / --no-recursion --files-from - | docker import - "$0"
`

// loadDebian loads an image with a shell and the given packages, without a registry or a mirror, and returns its name.
func loadDebian(t *testing.T, packages ...string) string {
	t.Helper()
	do := engine(t)
	if exec.Command("dpkg-query", append([]string{"--status"}, packages...)...).Run() != nil {
		t.Skip("needs the Debian packages " + strings.Join(packages, ", "))
	}
	name := "localhost/quoin-test:" + rand.Text()
	cmd := exec.CommandContext(t.Context(), "bash", append([]string{"-eo", "pipefail", "-c", importPackages, name}, packages...)...)
	cmd.Dir = t.TempDir()
	out, err := cmd.CombinedOutput()
	NewWithT(t).Expect(err).NotTo(HaveOccurred(), string(out))
	t.Cleanup(func() { do("image", "rm", name) })
	return name
}

// shell returns a function that runs commands in a container, and fails the test at the first one that fails.
func (s *sandbox) shell(container string) func(commands string) string {
	return func(commands string) string {
		s.t.Helper()
		return s.do("exec", container, "sh", "-ec", commands)
	}
}
