package platforms

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/quoin/internal/build"
	"quoin.dev/quoin/tools/release/assemble"
	"quoin.dev/quoin/tools/release/compile"
	"quoin.dev/quoin/tools/release/linuxpkg"
	"quoin.dev/quoin/tools/release/spec"
)

// bootSystemd makes the container's own cgroup writable, under cgroup v1 or v2, and starts systemd.
const bootSystemd = `
for dir in /sys/fs/cgroup /sys/fs/cgroup/systemd; do [ ! -d $dir ] || mount -o remount,bind,rw $dir; done
exec env container=docker /usr/lib/systemd/systemd --unit=multi-user.target
`

const units = "quoin quoin-backup quoin-proxy@gateway"

// TestPackageUpgrade upgrades the latest release's package to the working tree's and back, with dpkg and systemd. dpkg has no input, so a
// question about an edited configuration file fails it.
func TestPackageUpgrade(t *testing.T) {
	debian := loadDebian(t, "systemd", "mount", "dpkg", "diffutils", "libc-bin")
	s := newSandbox(t)
	released, err := build.Released(t.Context(), build.Server)
	if errors.Is(err, build.ErrNoHistory) {
		t.Skip(err)
	}
	s.Expect(err).NotTo(HaveOccurred())
	machine := s.start("--volume", debianPackage(t, released.Dir, "old")+":/old.deb:ro", "--volume", debianPackage(t, root, "new")+":/new.deb:ro",
		"--cgroupns=private", "--cap-add=SYS_ADMIN", "--cap-add=SYS_PTRACE", "--security-opt=apparmor=unconfined", "--tmpfs=/run",
		"--stop-signal=SIGRTMIN+3", "--tty", debian, "sh", "-ec", bootSystemd)
	sh := s.shell(machine)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(docker("exec", machine, "journalctl", "--lines=60"))
		}
	})
	s.execUntilSuccess(machine, "systemctl", "start", "multi-user.target", "systemd-journald")
	expectUnits := func(state string) {
		t.Helper()
		s.Expect(sh("for u in " + units + "; do echo $(systemctl is-enabled $u) $(systemctl is-active $u); done | uniq")).To(Equal(state))
	}

	sh("dpkg --install /old.deb")
	expectUnits("disabled inactive")
	sh(`echo ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:3379 ETCD_ADVERTISE_CLIENT_URLS=http://127.0.0.1:3379 | tr ' ' '\n' >>/etc/default/quoin
		echo QUOIN_BACKUP_ENDPOINTS=127.0.0.1:3379 QUOIN_BACKUP_TO=/var/backups/quoin | tr ' ' '\n' >>/etc/default/quoin-backup
		echo 'FLAGS=--endpoints=127.0.0.1:3379 --listen-addr=127.0.0.1:2379 --retry-delay=1s' >/etc/default/quoin-proxy-gateway
		install -d -o quoin /var/backups/quoin
		systemctl enable --now ` + units)
	const showSettings = "stat -c '%n %U %a' /etc/default/*; cat /etc/default/*"
	settings := sh(showSettings)

	// quoinctl reaches the member through the proxy, so only if both use the edited settings.
	var written string
	expectServing := func(commit, step string) {
		t.Helper()
		s.Expect(s.execUntilSuccess(machine, "quoinctl", "get", "steps", "--print-value-only")).To(Equal(written))
		written += "/" + step
		sh("quoinctl put steps " + written)
		expectUnits("enabled active")
		s.Expect(sh(showSettings)).To(Equal(settings))
		s.Expect(sh("quoin --version")).To(ContainSubstring("Git SHA: " + commit))
		sh("for u in " + units + "; do cmp /proc/$(systemctl show --value -p MainPID $u)/exe /usr/bin/${u%@*}; done")
	}
	expectServing("old", "install")
	t.Log(sh("dpkg --install /new.deb"))
	expectServing("new", "upgrade")
	s.do("restart", "--time=60", machine)
	s.execUntilSuccess(machine, "systemctl", "start", "multi-user.target", "systemd-journald")
	expectServing("new", "reboot")
	t.Log(sh("dpkg --install /old.deb"))
	expectServing("old", "rollback")

	// An upgrade does not start what was stopped.
	sh("systemctl stop " + units + "; dpkg --install /new.deb")
	expectUnits("enabled inactive")

	// Removal stops and disables the services, but keeps the data and the settings.
	sh("systemctl start " + units + "; dpkg --remove quoin; dpkg --install /new.deb")
	expectUnits("disabled inactive")
	sh("systemctl enable --now " + units)
	expectServing("new", "reinstall")
}

// debianPackage builds the package of a source tree, with that tree's version, binaries, file list, units and maintainer scripts. Only
// the man pages and completions are always the working tree's.
func debianPackage(t *testing.T, tree, commit string) string {
	t.Helper()
	g, stage := NewWithT(t), t.TempDir()
	table, err := spec.ReadTable(tree)
	g.Expect(err).NotTo(HaveOccurred())
	workspace, err := os.ReadFile(filepath.Join(tree, "go.work"))
	g.Expect(err).NotTo(HaveOccurred())
	r, p := release(t), spec.Platform{OS: "linux", Arch: runtime.GOARCH}
	r.Table, r.Root, r.Commit = *table, tree, commit
	r.Version = string(regexp.MustCompile(`quoin\.dev/api v(\S+)`).FindSubmatch(workspace)[1])
	g.Expect(compile.Run(t.Context(), r, spec.Build{Platform: p, Programs: r.Programs, Out: filepath.Join(stage, "bin")})).NotTo(BeEmpty())
	g.Expect(assemble.Texts(r, stage)).To(Succeed())
	file, err := linuxpkg.Write(r, p, "deb", stage, stage)
	g.Expect(err).NotTo(HaveOccurred())
	return filepath.Join(stage, file)
}
