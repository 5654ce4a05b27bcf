package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"sync"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/quoin/e2e/cluster"
)

var _ = Describe("quoinctl export and import", func() {
	var b *keyBench
	BeforeEach(func() {
		b = startKeyBench(cluster.Options{Members: 1, Flags: []string{"--max-txn-ops=10", "--max-request-bytes=20000"}})
	})

	It("move keys exactly, within the limits of the members", essential, func() {
		b.fill(100, 3000, 5)
		b.put("k/\x00\xff", "\xfe\r\n")
		want := b.contents()
		b.put("outside", "")
		b.exits(0, "quoinctl export --prefix k/ --output keys.jsonl && quoinctl export --prefix k/ | cmp - keys.jsonl")
		b.deletePrefix("")
		out := b.exits(0, "quoinctl import - --yes <keys.jsonl")
		Expect(b.contents()).To(Equal(want))
		b.exits(0, "%s --yes", printedCommand(out, takeBack))
		Expect(b.contents()).To(BeEmpty())
	})

	It("overwrite keys and drop leases only on request", func() {
		gone, kept := b.grant(), b.grant()
		b.put("leased", "", client.WithLease(gone))
		b.put("setting", "1")
		b.exits(0, "quoinctl export --output keys.jsonl")
		Expect(b.Revoke(b.ctx, gone)).Error().NotTo(HaveOccurred())
		b.put("setting", "2", client.WithLease(kept))
		Expect(b.exits(keysSkipped, "quoinctl import keys.jsonl --yes")).To(And(ContainSubstring("add --overwrite"), ContainSubstring("add --without-leases")))
		Expect(b.contents()).To(Equal(keyValues{"setting": "2"}))
		b.exits(0, "quoinctl import keys.jsonl --yes --overwrite --without-leases")
		Expect(b.contents()).To(Equal(keyValues{"leased": "", "setting": "1"}))
		Expect(b.leaseOf("setting")).To(BeZero())
	})

	It("give a key the lease that it has in the file, or none", func() {
		lease := b.grant()
		b.put("leased", "1", client.WithLease(lease))
		b.put("permanent", "1")
		b.exits(0, "quoinctl export --output keys.jsonl")
		b.put("leased", "1")
		b.put("permanent", "1", client.WithLease(lease))
		Expect(b.exits(keysSkipped, "quoinctl import keys.jsonl --yes")).To(ContainSubstring("2 keys to skip"))
		Expect(b.exits(0, "quoinctl import keys.jsonl --yes --overwrite")).To(And(
			ContainSubstring("2 keys changed"), ContainSubstring("1 key will lose its lease")))
		Expect(b.leaseOf("leased")).To(Equal(lease))
		Expect(b.leaseOf("permanent")).To(BeZero())
	})

	It("create keys only on request if the history since --until is compacted", func() {
		until := b.put("k", "")
		b.exits(0, "quoinctl export --output keys.jsonl")
		b.deletePrefix("k")
		b.compact()
		Expect(b.exits(1, "quoinctl import keys.jsonl --yes --until %d", until)).To(ContainSubstring("--recreate"))
		Expect(b.contents()).To(BeEmpty())
		b.exits(0, "quoinctl import keys.jsonl --yes --until %d --recreate", until)
		Expect(b.contents()).To(HaveKey("k"))
	})

	It("write no key of a malformed, truncated or oversized file", func() {
		b.fill(300, 4, 10)
		b.exits(0, "quoinctl export --output keys.jsonl && quoinctl snapshot save snapshot.db")
		b.deletePrefix("")
		record := func(valueBytes int) string { return `{"key":"z","value":"` + strings.Repeat("v", valueBytes) + `"}` }
		whole, err := os.ReadFile(filepath.Join(b.dir, "keys.jsonl"))
		Expect(err).NotTo(HaveOccurred())
		for _, c := range []struct {
			file, want string
			code       int
		}{
			{file: strings.TrimSuffix(string(whole), `{"quoin_export":"end"}`+"\n"), want: "truncated", code: 3},
			{file: string(whole) + "oops", want: "line 303 is not of the form", code: 3},
			{file: string(whole) + record(13<<20), want: "line 303 is larger than 12 MiB", code: 3},
			{file: string(whole) + record(3<<20), want: "too large for one request", code: 1},
			{file: string(whole) + record(20_000), want: "too large for one request", code: 1},
		} {
			Expect(os.WriteFile(filepath.Join(b.dir, "bad.jsonl"), []byte(c.file), 0o600)).To(Succeed())
			Expect(b.exits(c.code, "quoinctl import bad.jsonl --yes")).To(ContainSubstring(c.want))
		}
		Expect(b.exits(3, "quoinctl import snapshot.db --yes")).To(ContainSubstring("undo --snapshot"))
		Expect(b.exits(3, "quoinctl import /dev/zero --yes")).To(ContainSubstring("NUL byte"))
		Expect(b.contents()).To(BeEmpty())
		b.exits(0, "echo '%s' | quoinctl import - --yes", record(19_000))
	})

	It("start an export again after a compaction, and keep the old file if it fails", func() {
		b.fill(300, 4, 10)
		compact := sync.OnceFunc(b.compact)
		b.relay(&keyRelay{onRange: func(r *pb.RangeRequest) {
			if r.Revision != 0 {
				compact()
			}
		}})
		Expect(b.exits(0, "quoinctl export --output keys.jsonl && cp keys.jsonl copy")).To(ContainSubstring("Exported 300 keys"))
		Expect(b.exits(1, "quoinctl export --rev 5 --output keys.jsonl")).To(ContainSubstring("the oldest available revision is"))
		Expect(b.exits(0, "cmp keys.jsonl copy && ls")).To(Equal("copy\nkeys.jsonl\n"))
	})

	It("replace a file by an export without keys only if it has none", func() {
		b.fill(2, 4, 10)
		b.exits(0, "quoinctl export --prefix k/ -o good.jsonl && cp good.jsonl copy")
		Expect(b.exits(1, "quoinctl export --prefix typo/ -o good.jsonl")).To(ContainSubstring("remove the file first"))
		Expect(b.exits(0, "cmp good.jsonl copy && ls")).To(Equal("copy\ngood.jsonl\n"))
		b.exits(0, "set -e; touch blank; for file in new new blank; do quoinctl export --prefix typo/ -o $file; done; cmp new blank")
	})

	It("refuse an empty guard or revision, as from an unset variable", func() {
		b.put("k", "")
		b.exits(0, "quoinctl export --output keys.jsonl")
		b.deletePrefix("k")
		for _, line := range []string{"import keys.jsonl --yes --until", "import keys.jsonl --yes --only-prefix", "export --rev", "undo --since"} {
			Expect(b.exits(128, "quoinctl %s ''", line)).To(ContainSubstring("must not be empty"))
		}
		Expect(b.contents()).To(BeEmpty())
	})

	It("keep raised size limits in the commands that they print", func() {
		const limits = "--max-recv-bytes=99000000 --max-request-bytes=9000000"
		out := b.exits(0, `echo '{"key":"k","value":""}' | quoinctl import - --yes %s`, limits)
		Expect(printedCommand(out, continueIt)).To(ContainSubstring(limits))
		Expect(b.exits(0, "quoinctl undo head --yes")).NotTo(ContainSubstring("--max-"))
	})

	It("have a preview for del", func() {
		want := b.fill(3, 1, 10)
		Expect(b.exits(0, "quoinctl del --dry-run k/000000 k/000002")).To(HavePrefix("- k/000000\n- k/000001\nThis would delete 2 keys."))
		Expect(b.exits(0, "quoinctl del --dry-run --prefix ''")).To(ContainSubstring("delete 3 keys"))
		Expect(b.exits(0, "quoinctl del --dry-run --prev-kv k/000001")).To(HavePrefix("- k/000001\n  - 1\nThis would delete 1 key."))
		Expect(b.contents()).To(Equal(want))
	})
})
