package e2e

import (
	"os"
	"path/filepath"
	"syscall"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/cluster"
)

var _ = Describe("at startup, a member", func() {
	It("rejects ETCD_DISCOVERY until it has data", func() {
		c := prepare(cluster.Options{Members: 1})
		m := c.Members[0]
		discovery := []string{"ETCD_DISCOVERY=" + m.ClientURL + "/token"}
		m.Env = discovery
		Expect(m.Launch()).To(Succeed())
		Eventually(m.Ended(), "30s").Should(BeClosed())
		Expect(m.ExitCode()).To(Equal(1))
		Expect(m.Log()).To(ContainSubstring("ETCD_DISCOVERY is ignored"))
		Expect(m.Dir).NotTo(BeADirectory())

		for _, m.Env = range [][]string{nil, discovery} {
			Expect(m.Start()).To(Succeed())
			Expect(m.Stop()).To(Succeed())
		}
	})

	DescribeTable("exits on SIGTERM before it has read its settings", func(code int, flags ...string) {
		file := filepath.Join(GinkgoT().TempDir(), "quoin.yaml")
		Expect(syscall.Mkfifo(file, 0o600)).To(Succeed())
		cmd := program(serverProgram, append(flags, "--config-file", file)...)
		Expect(cmd.Start()).To(Succeed())
		var pipe *os.File
		Eventually(func() (err error) { // succeeds once the member has opened the other end
			pipe, err = os.OpenFile(file, os.O_WRONLY|syscall.O_NONBLOCK, 0)
			return err
		}, "30s", "5ms").Should(Succeed())
		defer pipe.Close()
		Expect(cmd.Process.Signal(syscall.SIGTERM)).To(Succeed())
		_ = cmd.Wait() // the exit code tells
		Expect(cmd.ProcessState.ExitCode()).To(Equal(code))
	},
		Entry("cleanly", 0),
		Entry("with a failure if it was to check them", 1, "--check-config"),
	)
})
