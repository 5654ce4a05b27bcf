package e2e

import (
	"context"
	"os/exec"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/quoin/internal/build"
)

// capped limits a shell's programs to 512 MiB of data, including what the Go runtime maps in advance, and to 10 s of CPU.
const capped = "unset GOGC; ulimit -d 524288 && ulimit -t 10 && "

var _ = DescribeTable("under a cap on memory and CPU time, a program refuses",
	func(pkg, script, refusal string) {
		binary, err := build.Native(context.Background(), build.Spec{Package: pkg}) // the race detector would exceed the cap
		Expect(err).NotTo(HaveOccurred())
		cmd := exec.CommandContext(within(time.Minute), "sh", "-c", capped+script, binary)
		cmd.Dir = GinkgoT().TempDir()
		Expect(failure(cmd)).To(ContainSubstring(refusal))
	},
	Entry("a database as its configuration", serverProgram,
		`truncate -s 2G db && "$0" --config-file db`, "db is larger than 1 MiB"),
	Entry("an endless configuration", serverProgram,
		`yes 'name: a' | "$0" --config-file /dev/stdin`, "larger than 1 MiB"),
	Entry("a configuration that repeats a long text", serverProgram,
		`(printf 'name: &a %0900000d\ncors:\n' 0; yes -- '- *a' | head -n 4000) >c && "$0" --config-file c`, "more than 4 MiB"),
	Entry("a configuration of half a million values", serverProgram,
		`(printf 'cors: ['; yes a, | head -n 500000 | tr -d '\n'; echo ']') >c && "$0" --config-file c`, "more than 10000 values"),
	Entry("an endless certificate", ctlProgram,
		`"$0" get k --endpoints unixs://none --cacert /dev/zero`, "larger than 64 MiB"),
	Entry("an endless value", ctlProgram,
		`"$0" put k --endpoints unix://none </dev/zero`, "larger than 8 MiB"),
	Entry("an endless transaction", ctlProgram,
		`(echo; yes 'get k') | "$0" txn --endpoints unix://none`, "more than 131072 lines"),
	Entry("an endless watch request", ctlProgram,
		`"$0" watch -i --endpoints unix://none </dev/zero`, "larger than 8 MiB"),
	Entry("an endless password", proxyProgram,
		`"$0" v2 load - --endpoints unix://none --user u --password-file /dev/zero`, "larger than 64 KiB"),
	Entry("an endless secret key", "quoin.dev/backup/cmd/quoin-backup",
		`"$0" check --from . --age-identity /dev/zero`, "larger than 1 MiB"),
)
