package e2e

import (
	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/e2e/cluster"
)

var _ = Describe("in a terminal, quoinctl reclaim", func() {
	It("drops the history only after a yes", func() {
		m := start(cluster.Options{Members: 1}).Members[0]
		quoinctl(m, "put", "k", "old")
		quoinctl(m, "put", "k", "new")
		user, stdin := terminal()
		answer := func(line string) (string, error) {
			Expect(user.WriteString(line + "\n")).Error().NotTo(HaveOccurred())
			cmd := program(ctlProgram, "reclaim", "--endpoints="+m.ClientURL)
			cmd.Stdin = stdin
			out, err := cmd.CombinedOutput()
			return string(out), err
		}
		out, err := answer("")
		Expect(err).To(HaveOccurred())
		Expect(out).To(MatchRegexp(`This changes the cluster at %s \(ID [0-9a-f]+; members: %s\)\.\n`, m.ClientURL, m.Name))
		Expect(out).To(HaveSuffix("Proceed? [y/N] Error: canceled; nothing was changed\n"))
		Expect(quoinctl(m, "get", "k", "--rev=2")).To(Equal("k\nold\n"))
		Expect(answer("y")).To(ContainSubstring("Done."))
		Expect(program(ctlProgram, "get", "k", "--rev=2", "--endpoints="+m.ClientURL).Run()).NotTo(Succeed())
	})
})
