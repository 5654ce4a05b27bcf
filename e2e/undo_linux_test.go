package e2e

import (
	"crypto/tls"
	"fmt"
	"maps"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/gbytes"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/pkg/tlsfiles/certtest"
	"quoin.dev/quoin/e2e/cluster"
)

const (
	keysSkipped = 7
	takeBack    = "To take these writes back"
	continueIt  = "continue with"
	twoKeys     = `{"key":"a1","value":""} {"key":"b1","value":""}`
)

var _ = Describe("quoinctl undo", func() {
	var b *keyBench
	BeforeEach(func() { b = startKeyBench(cluster.Options{Members: 1, Flags: []string{"--bcrypt-cost=4"}}) })

	It("finds a deletion, reverts it except where keys were written since, and takes that back", essential, func() {
		want := b.fill(30, 4, 128)
		b.put("k/\xff\x1b", "\x00\xfe")
		mistake := b.deletePrefix("k/")
		b.put(numberedKey(1), "newer")
		b.put(numberedKey(2), "deleted on purpose")
		b.deletePrefix(numberedKey(2))
		damaged := b.contents()
		Expect(b.exits(0, "quoinctl undo --list")).To(MatchRegexp(`PREFIX\n%d +31 +0 +0 +k/\n.*quoinctl undo %[1]d\n`, mistake))
		Expect(b.exits(0, "quoinctl undo %d --dry-run", mistake)).To(ContainSubstring("+ k/000029\n" + `+ "k/\xff\x1b"`))
		Expect(b.exits(128, "quoinctl undo %d", mistake)).To(And(ContainSubstring("… and 9 more"), ContainSubstring("add --yes")))
		Expect(b.contents()).To(Equal(damaged))

		out := b.exits(keysSkipped, "quoinctl undo %d --yes", mistake)
		Expect(out).To(ContainSubstring("! k/000001: skipped, written since\n! k/000002: skipped, written since\n"))
		want[numberedKey(1)], want["k/\xff\x1b"] = "newer", "\x00\xfe"
		delete(want, numberedKey(2))
		Expect(b.contents()).To(Equal(want))
		Expect(b.exits(keysSkipped, "%s", printedCommand(out, continueIt))).To(ContainSubstring("29 keys already in that state, 2 keys to skip"))
		b.exits(0, "%s --yes", printedCommand(out, takeBack))
		Expect(b.contents()).To(Equal(damaged))
	})

	It("reverts a range since a revision, and nothing outside it", func() {
		b.put("a/changed", "old")
		b.put("a/deleted", "old")
		since := b.put("a/changed", "1")
		b.write(client.OpPut("a/changed", "2"), client.OpDelete("a/deleted"), client.OpPut("a/created", ""), client.OpPut("b", "stays"))
		Expect(b.exits(128, "quoinctl undo --since %d --prefix a/ --yes", since)).To(ContainSubstring("needs `--until`"))
		Expect(b.exits(128, "quoinctl undo --since 10m --prefix a/")).To(ContainSubstring("add `--backup`"))
		out := b.exits(0, "quoinctl undo --since %d --until head --prefix a/ --values --yes", since)
		Expect(out).To(ContainSubstring("~ a/changed\n  - 2\n  + old\n- a/created\n+ a/deleted\n"))
		Expect(b.contents()).To(Equal(keyValues{"a/changed": "old", "a/deleted": "old", "b": "stays"}))
	})

	It("keeps what was written between the revisions that it is given", func() {
		first := b.write(client.OpPut("own", "1"), client.OpPut("shared", "1"))
		b.write(client.OpPut("other", "2"), client.OpPut("shared", "2"))
		last := b.write(client.OpPut("own", "3"), client.OpPut("shared", "3"))
		Expect(b.exits(keysSkipped, "quoinctl undo %d,%d --yes", first, last)).NotTo(ContainSubstring("other"))
		Expect(b.contents()).To(Equal(keyValues{"other": "2", "shared": "3"}))
	})

	It("asks on a terminal, warns about Kubernetes, and keeps what is written while it asks", func() {
		for _, key := range []string{"a", "b", "c"} {
			b.put("/registry/"+key, "old")
		}
		mistake := b.deletePrefix("/registry/")
		user, program := terminal()
		shown := gbytes.BufferReader(user)
		answer := func(text string, meanwhile func()) int {
			cmd := b.command("quoinctl undo %d", mistake)
			cmd.Stdin, cmd.Stdout, cmd.Stderr = program, program, program
			Expect(cmd.Start()).To(Succeed())
			Eventually(shown, "60s").Should(gbytes.Say(`(?s)belong to Kubernetes.*Proceed\?`))
			meanwhile()
			Expect(user.WriteString(text)).Error().NotTo(HaveOccurred())
			_ = cmd.Wait() // the caller checks the exit code
			return cmd.ProcessState.ExitCode()
		}
		Expect(answer("n\n", func() {})).To(Equal(1))
		Expect(b.contents()).To(BeEmpty())
		Expect(answer("y\n", func() {
			b.put("/registry/a", "newer")
			b.put("/registry/b", "deleted on purpose")
			b.deletePrefix("/registry/b")
		})).To(Equal(keysSkipped))
		Expect(b.contents()).To(Equal(keyValues{"/registry/a": "newer", "/registry/c": "old"}))
	})

	It("gives a key its lease back, or skips it", func() {
		live, early, late := b.grant(), b.grant(), b.grant()
		b.put("k/live", "", client.WithLease(live))
		b.put("k/early", "", client.WithLease(early))
		b.put("k/late", "", client.WithLease(late))
		mistake := b.deletePrefix("k/")
		Expect(b.Revoke(b.ctx, early)).Error().NotTo(HaveOccurred())
		b.relay(&keyRelay{onTxn: func(n int64, forward func()) error {
			if n == 1 {
				Expect(b.Revoke(b.ctx, late)).Error().NotTo(HaveOccurred())
			}
			forward()
			return nil
		}})
		Expect(b.exits(keysSkipped, "quoinctl undo %d --yes", mistake)).To(
			ContainSubstring("! k/early: skipped, its lease does not exist\n! k/late: skipped, its lease does not exist\n"))
		Expect(b.contents()).To(HaveLen(1))
		Expect(b.leaseOf("k/live")).To(Equal(live))
	})

	It("leaves a key deleted that a client creates and deletes just before the transaction", func() {
		want := b.fill(3, 4, 128)
		mistake := b.deletePrefix("k/")
		b.relay(&keyRelay{onTxn: func(n int64, forward func()) error {
			if n == 1 {
				b.put(numberedKey(1), "brief")
				b.deletePrefix(numberedKey(1))
			}
			forward()
			return nil
		}})
		Expect(b.exits(keysSkipped, "quoinctl undo %d --yes", mistake)).To(ContainSubstring("Done: 2 keys created, 1 key skipped."))
		delete(want, numberedKey(1))
		Expect(b.contents()).To(Equal(want))
	})

	It("ignores a progress report that overtakes the history", func() {
		want := b.fill(2, 4, 128)
		mistake := b.deletePrefix("k/")
		b.put(numberedKey(1), "deleted on purpose")
		b.relay(&keyRelay{earlyProgress: b.deletePrefix(numberedKey(1))})
		b.exits(keysSkipped, "quoinctl undo %d --yes", mistake)
		delete(want, numberedKey(1))
		Expect(b.contents()).To(Equal(want))
	})

	It("settles transactions whose outcome is unknown, and can take them back", func() {
		want := b.fill(400, 4, 128)
		mistake := b.deletePrefix("k/")
		var late func()
		b.relay(&keyRelay{onTxn: func(n int64, forward func()) error {
			switch n {
			case 1: // applied, and then a client deletes one of its keys and changes another
				forward()
				b.write(client.OpDelete(numberedKey(0)), client.OpPut(numberedKey(1), "newer"))
			case 2: // lost
			case 4: // applied only just before its repetition
				late = forward
			case 5:
				late()
				fallthrough
			default:
				forward()
				return nil
			}
			return rpctypes.ErrGRPCTimeout
		}})
		out := b.exits(0, "quoinctl undo %d --yes", mistake)
		Expect(out).To(ContainSubstring("Done: 400 keys created."))
		delete(want, numberedKey(0))
		want[numberedKey(1)] = "newer"
		Expect(b.contents()).To(Equal(want))
		b.exits(keysSkipped, "%s --yes", printedCommand(out, takeBack))
		Expect(b.contents()).To(Equal(keyValues{numberedKey(1): "newer"}))
	})

	It("does not take a client's larger deletion for its own lost transaction", func() {
		mistake := b.put("k/mistake", "")
		b.put("k/other", "")
		b.relay(&keyRelay{onTxn: func(n int64, forward func()) error {
			if n == 1 {
				b.deletePrefix("k/")
				return rpctypes.ErrGRPCTimeout
			}
			forward()
			return nil
		}})
		Expect(b.exits(0, "quoinctl undo %d --yes", mistake)).To(HaveSuffix("Done: 1 key already in that state.\n"))
	})

	It("settles its last transaction when it is interrupted", func() {
		b.fill(1000, 4, 128)
		mistake := b.deletePrefix("k/")
		started := make(chan *os.Process, 1)
		b.relay(&keyRelay{onTxn: func(n int64, forward func()) error {
			if n != 2 {
				forward()
				return nil
			}
			b.put(numberedKey(200), "brief")
			b.deletePrefix(numberedKey(200))
			forward()
			Expect((<-started).Signal(os.Interrupt)).To(Succeed())
			time.Sleep(200 * time.Millisecond) // a slow response; a later signal must have the same result
			return nil
		}})
		var out strings.Builder
		cmd := b.command("exec quoinctl undo %d --yes", mistake)
		cmd.Stdout, cmd.Stderr = &out, &out
		Expect(cmd.Start()).To(Succeed())
		started <- cmd.Process
		Expect(cmd.Wait()).NotTo(Succeed())
		Expect(cmd.ProcessState.ExitCode()).To(BeElementOf(5, keysSkipped), out.String())
		Expect(b.contents()).NotTo(HaveKey(numberedKey(200)))
		b.exits(0, "%s --yes", printedCommand(out.String(), takeBack))
		Expect(b.contents()).To(BeEmpty())
	})

	It("finishes although the history is compacted while it writes", func() {
		want := b.fill(300, 4, 128)
		mistake := b.deletePrefix("k/")
		b.relay(&keyRelay{onTxn: func(_ int64, forward func()) error {
			b.compact()
			forward()
			return nil
		}})
		b.exits(0, "quoinctl undo %d --yes", mistake)
		Expect(b.contents()).To(Equal(want))
	})

	It("writes nothing if the history is compacted while it compares", func() {
		b.fill(300, 4, 128)
		mistake := b.deletePrefix("k/")
		compact := sync.OnceFunc(b.compact)
		b.relay(&keyRelay{onRange: func(r *pb.RangeRequest) {
			if string(r.Key) > numberedKey(100) {
				compact()
			}
		}})
		Expect(b.exits(1, "quoinctl undo %d --yes", mistake)).To(ContainSubstring("add --backup DESTINATION or --snapshot FILE"))
		Expect(b.contents()).To(BeEmpty())
	})

	It("reads compacted revisions from a snapshot, and refuses one that is too old or foreign", func() {
		other := startKeyBench(cluster.Options{Members: 1})
		other.fill(6, 1, 1)
		other.exits(0, "quoinctl snapshot save %s/foreign.db", b.dir)
		b.put("k/first", "")
		b.exits(0, "quoinctl snapshot save old.db")
		want := b.fill(3, 4, 128)
		b.exits(0, "quoinctl snapshot save new.db")
		mistake := b.deletePrefix("k/")
		b.put(numberedKey(0), "newer")
		b.put("later", "")
		b.compact()
		Expect(b.exits(1, "quoinctl undo %d --yes --snapshot foreign.db", mistake)).To(ContainSubstring("another cluster"))
		Expect(b.exits(1, "quoinctl undo %d --yes --snapshot old.db", mistake)).To(ContainSubstring("undo the revisions 3-%d instead", mistake))
		Expect(b.exits(keysSkipped, "quoinctl undo %d --yes --snapshot new.db --recreate", mistake)).To(ContainSubstring("may be created again"))
		maps.Copy(want, keyValues{"k/first": "", numberedKey(0): "newer", "later": ""})
		Expect(b.contents()).To(Equal(want))
	})

	It("creates keys only on request if nothing shows whether they were deleted later", func() {
		b.put("changed", "old")
		b.put("deleted", "old")
		b.put("grant", "")
		b.exits(0, "quoinctl snapshot save copy.db")
		mistake := b.write(client.OpPut("changed", "new"), client.OpDelete("deleted"))
		b.deletePrefix("grant")
		b.compact()
		out := b.exits(1, "quoinctl undo %d --yes --snapshot copy.db", mistake)
		Expect(b.contents()).To(Equal(keyValues{"changed": "new"}))
		b.exits(0, "quoinctl undo %d changed --yes --snapshot copy.db", mistake)
		Expect(b.contents()).To(Equal(keyValues{"changed": "old"}))
		advised := regexp.MustCompile("`(quoinctl .*--recreate.*)`").FindStringSubmatch(out)
		Expect(advised).NotTo(BeNil(), out)
		b.exits(0, "%s", advised[1])
		Expect(b.contents()).To(Equal(keyValues{"changed": "old", "deleted": "old", "grant": ""}))
	})

	It("refuses an etcd release whose watches are unreliable", func() {
		for version, code := range map[string]int{"3.4.37": 1, "3.5.21": 1, "3.5.22": 0, "3.6.1": 1, "3.6.2": 0, "3.7.0": 0} {
			mistake := b.put(version, "")
			b.relay(&keyRelay{version: version})
			out := b.exits(code, "quoinctl undo %d --yes", mistake)
			_, kept := b.contents()[version]
			Expect(kept).To(Equal(code != 0), out)
			Expect(strings.Contains(out, "3.5.22, 3.6.2 or later")).To(Equal(code != 0), out)
		}
	})

	It("keeps a key deleted if only the copy has its later deletion, and warns only of revisions that nothing has", func() {
		const backUp = "quoin-backup once --to $PWD/backup --endpoints $ETCDCTL_ENDPOINTS"
		want := b.fill(3, 4, 128)
		b.exits(0, backUp)
		mistake := b.deletePrefix("k/")
		b.put(numberedKey(1), "deleted on purpose")
		saved := b.deletePrefix(numberedKey(1))
		b.exits(0, "quoinctl snapshot save later.db && "+backUp)
		b.compact() // revision saved+1 is lost
		for _, source := range []string{"--snapshot later.db", "--backup $PWD/backup"} {
			Expect(b.exits(0, "quoinctl undo %d --dry-run %s", mistake, source)).To(And(
				ContainSubstring("+ k/000000\n+ k/000002\n! k/000001: skipped, written since\n"),
				ContainSubstring("the history of revision %d is compacted", saved+1)))
		}

		b.put(numberedKey(2), "deleted on purpose")
		b.deletePrefix(numberedKey(2))
		last := b.put("other", "")
		b.exits(0, backUp) // another full copy, whose history reaches back to the last compaction
		Expect(b.Compact(b.ctx, last)).Error().NotTo(HaveOccurred())
		Expect(b.exits(keysSkipped, "quoinctl undo %d --yes --backup $PWD/backup --recreate", mistake)).To(
			ContainSubstring("the history of revision %d is compacted", saved+1))
		Expect(b.contents()).To(Equal(keyValues{numberedKey(0): want[numberedKey(0)], "other": ""}))
	})

	It("writes nothing if the state after the mistake is in the backup, but cannot be read", func() {
		b.fill(3, 4, 128)
		b.exits(0, "quoin-backup once --to $PWD/backup --endpoints $ETCDCTL_ENDPOINTS && find backup -type f >earlier")
		mistake := b.deletePrefix("k/")
		b.exits(0, "quoin-backup once --to $PWD/backup --endpoints $ETCDCTL_ENDPOINTS")
		b.compact()
		b.exits(0, "truncate -s 100 $(ls -S $(find backup -type f | grep -vxFf earlier) | head -1)")
		Expect(b.exits(1, "quoinctl undo %d --yes --backup $PWD/backup", mistake)).To(HavePrefix("Error: quoin-backup: "))
		Expect(b.contents()).To(BeEmpty())
	})

	It("does not warn if the copy has all compacted revisions", func() {
		want := b.fill(2, 4, 128)
		mistake := b.deletePrefix("k/")
		b.put(numberedKey(1), "deleted on purpose")
		b.deletePrefix(numberedKey(1))
		last := b.put("other", "")
		b.exits(0, "quoinctl snapshot save later.db")
		Expect(b.Compact(b.ctx, last)).Error().NotTo(HaveOccurred())
		Expect(b.exits(keysSkipped, "quoinctl undo %d --yes --snapshot later.db", mistake)).NotTo(ContainSubstring("Warning"))
		Expect(b.contents()).To(Equal(keyValues{numberedKey(0): want[numberedKey(0)], "other": ""}))
	})

	It("names the cluster of a foreign backup, whichever revisions that has", func() {
		other := startKeyBench(cluster.Options{Members: 1})
		other.exits(0, "quoin-backup once --to %s/behind --endpoints $ETCDCTL_ENDPOINTS", b.dir)
		other.fill(20, 1, 1)
		other.exits(0, "quoin-backup once --to %s/ahead --endpoints $ETCDCTL_ENDPOINTS", b.dir)
		b.exits(0, "quoin-backup once --to $PWD/own --endpoints $ETCDCTL_ENDPOINTS")
		b.fill(3, 1, 1)
		mistake := b.deletePrefix("k/")
		b.compact()
		for _, backup := range []string{"behind", "ahead"} {
			Expect(b.exits(1, "quoinctl undo %d --yes --backup $PWD/%s", mistake, backup)).To(ContainSubstring("it is a backup of cluster"))
		}
		Expect(b.exits(1, "quoinctl undo %d --yes --backup $PWD/own", mistake)).To(ContainSubstring("is not backed up"))
	})

	It("warns if no key of a copy could be compared with the cluster", func() {
		const warning = "no key of the copy could be compared"
		b.put("stays", "")
		b.put("k", "")
		b.exits(0, "quoinctl snapshot save copy.db")
		mistake := b.deletePrefix("k")
		b.compact()
		Expect(b.exits(0, "quoinctl undo %d --dry-run --snapshot copy.db", mistake)).NotTo(ContainSubstring(warning))
		b.deletePrefix("stays")
		Expect(b.exits(128, "quoinctl undo %d --snapshot copy.db --recreate", mistake)).To(ContainSubstring(warning))
	})

	itAlsoProxied("accepts the cluster's own snapshot, and no other", Label(proxyLabel), func() {
		other := startKeyBench(cluster.Options{Members: 1})
		other.exits(0, "quoinctl snapshot save %s/foreign.db", b.dir)
		want := b.fill(3, 4, 128)
		b.exits(0, "quoinctl snapshot save own.db")
		mistake := b.deletePrefix("k/")
		b.compact()
		refusal := "another cluster"
		if proxied() {
			b.env = append(b.env, "ETCDCTL_ENDPOINTS="+frontend(b.cluster, b.cluster.Members[0]).ClientURL)
			refusal = "set --endpoints to a member"
		}
		Expect(b.exits(1, "quoinctl undo %d --yes --snapshot foreign.db", mistake)).To(ContainSubstring(refusal))
		b.exits(0, "quoinctl undo %d --yes --snapshot own.db --recreate", mistake)
		Expect(b.contents()).To(Equal(want))
	})

	It("refuses a copy of an earlier cluster that had the same members", func() {
		b.put("k/earlier", "")
		b.put("earlier", "")
		b.exits(0, "quoinctl snapshot save earlier.db")
		stop := b.backUp()
		since := pointInTime()
		b.put("last", "")
		stop()
		member := b.cluster.Members[0]
		Expect(member.Kill()).To(Succeed())
		Expect(os.RemoveAll(member.Dir)).To(Succeed())
		Expect(member.Start()).To(Succeed())
		refuses := func(format string, args ...any) {
			GinkgoHelper()
			before := b.contents()
			Expect(b.exits(1, "quoinctl undo "+format+" --prefix k/ --yes", args...)).To(ContainSubstring("from before a restore"))
			Expect(b.contents()).To(Equal(before))
		}
		refuses("--since %s --until head --backup $PWD/backup", since) // the copy is ahead
		b.put("k/later", "")
		b.put("later", "")
		mistake := b.deletePrefix("k/")
		refuses("--since %s --until head --backup $PWD/backup", since)
		b.compact()
		refuses("%d --snapshot earlier.db", mistake)
		refuses("%d --backup $PWD/backup", mistake)
	})

	It("reverts everything since a time with a backup", func() {
		want := b.fill(3, 4, 128)
		stop := b.backUp()
		since := pointInTime()
		b.deletePrefix("k/")
		b.put("k/created", "")
		stop()
		b.compact()
		b.exits(0, "quoinctl undo --since %s --until head --prefix k/ --backup $PWD/backup --yes", since)
		Expect(b.contents()).To(Equal(want))
	})

	It("refuses a time at which the backup was down", func() {
		const undo = "quoinctl undo --since %s --until head --backup $PWD/backup --yes"
		b.put("x", "old")
		b.backUp()()
		b.put("good", "precious")
		since := pointInTime()
		mistake := b.put("x", "mistake")
		Expect(b.exits(1, undo, since)).To(ContainSubstring("any from 3 on; pass the right one as --since"))
		b.backUp()()
		Expect(b.exits(1, undo, since)).To(ContainSubstring("any from 3 to 5; pass the right one as --since"))
		b.exits(0, undo, fmt.Sprint(mistake))
		Expect(b.contents()).To(Equal(keyValues{"x": "old", "good": "precious"}))
	})

	It("says what its arguments should be", func() {
		for _, since := range []string{"14:30", "1d"} {
			Expect(b.exits(128, "quoinctl undo --since %s", since)).To(And(ContainSubstring("2027-01-09T14:30"), ContainSubstring("24h")))
		}
		Expect(b.exits(128, "quoinctl undo --prefix k/ 4711")).To(ContainSubstring("the revision comes before the key"))
		b.compact()
		Expect(b.exits(0, "quoinctl undo --list")).To(ContainSubstring("--snapshot FILE"))
	})

	It("says that it has written nothing if its first transaction is refused", func() {
		mistake := b.put("k", "")
		b.relay(&keyRelay{onTxn: func(int64, func()) error { return rpctypes.ErrGRPCNoSpace }})
		Expect(b.exits(1, "quoinctl undo %d --yes", mistake)).To(ContainSubstring("Stopped before any key was written."))
	})

	It("takes an import back with no more permission than the import needed", func() {
		b.exits(0, "set -e; quoinctl user add root:long-enough; quoinctl user add app:long-enough; quoinctl role add app; "+
			"quoinctl role grant-permission app readwrite a c; quoinctl role grant-permission app readwrite single; "+
			"quoinctl user grant-role app app; quoinctl auth enable")
		b.env = append(b.env, "ETCDCTL_USER=app:long-enough")
		for _, file := range []string{twoKeys, `{"key":"single","value":""}`} {
			b.exits(0, "%s --yes", printedCommand(b.exits(0, "quoinctl import - --yes <<<'%s'", file), takeBack))
		}
		b.exits(0, "ETCDCTL_USER=root:long-enough quoinctl auth disable")
		Expect(b.contents()).To(BeEmpty())
	})

	It("needs permission only for its range", func() {
		want := b.fill(3, 4, 128)
		mistake := b.deletePrefix("k/")
		b.exits(0, "set -e; quoinctl user add root:long-enough; quoinctl user add app:long-enough; quoinctl role add app; "+
			"quoinctl role grant-permission app readwrite k/ --prefix; quoinctl user grant-role app app; quoinctl auth enable")
		Expect(b.exits(1, "quoinctl --user app:long-enough undo %d --yes", mistake)).To(ContainSubstring("permission denied"))
		for _, line := range []string{"undo --list", "undo --list --from-key k/", "undo head", "export", "import - <<<'" + twoKeys + "'"} {
			Expect(b.exits(1, "quoinctl --user app:long-enough %s", line)).To(MatchRegexp("permission denied; .*--prefix PREFIX"))
		}
		Expect(b.exits(0, "quoinctl --user app:long-enough undo %d --prefix k/ --yes", mistake)).NotTo(ContainSubstring("long-enough"))
		b.exits(0, "set -e; export ETCDCTL_USER=root:long-enough; quoinctl snapshot save copy.db; quoinctl del --prefix k/; "+
			"quoinctl compaction %d", mistake+2)
		b.exits(0, "quoinctl --user app:long-enough undo %d --prefix k/ --snapshot copy.db --yes", mistake+2)
		b.exits(0, "quoinctl --user root:long-enough auth disable")
		Expect(b.contents()).To(Equal(want))
	})
})

var _ = It("quoinctl undo restores 100,000 keys in bounded memory, with a certificate login", func() {
	const count, maxResidentKiB = 100_000, 200 << 10
	if proxied() {
		Skip("a proxy does not pass a client's certificate on")
	}
	ca := certtest.New(GinkgoTB(), "ca")
	root, leaf := ca.Issue("root"), ca.Issue("member")
	secure := func() *tls.Config { return ca.ClientConfig(root) }
	b := startKeyBench(cluster.Options{Members: 1, Secure: secure}, func(m *cluster.Member) {
		for _, port := range []string{"", "peer-"} {
			m.Extra = append(m.Extra, "--"+port+"cert-file="+leaf.Cert, "--"+port+"key-file="+leaf.Key,
				"--"+port+"trusted-ca-file="+ca.CA(), "--"+port+"client-cert-auth")
		}
	})
	b.env = append(b.env, "ETCDCTL_CACERT="+ca.CA(), "ETCDCTL_CERT="+root.Cert, "ETCDCTL_KEY="+root.Key)
	b.exits(0, "quoinctl user add root --no-password && quoinctl auth enable")
	want := b.fill(count, 1000, 128)
	user, program := terminal()
	shown := gbytes.BufferReader(user)
	undo := func(source, arguments string) {
		cmd := b.command("exec quoinctl undo --yes %s", arguments)
		cmd.Stdout, cmd.Stderr = program, program
		began := time.Now()
		Expect(cmd.Start()).To(Succeed())
		peakKiB := peakResidentKiB(cmd.Process.Pid)
		Expect(cmd.Wait()).To(Succeed(), "%s", shown.Contents())
		AddReportEntry("undo from "+source, fmt.Sprintf("%v, %d MiB", time.Since(began).Round(time.Millisecond), peakKiB>>10))
		Expect(peakKiB).To(And(BeNumerically(">", 0), BeNumerically("<", maxResidentKiB)))
		Eventually(shown).Should(gbytes.Say(`(?s)writing: [\d,]+ of 100,000 keys.*Done: 100,000 keys created`))
		Expect(maps.Equal(b.contents(), want)).To(BeTrue())
	}
	mistake := b.deletePrefix("k/")
	// etcd would need minutes to send this history in fragments.
	Expect(b.exits(0, "timeout 60 quoinctl undo --list")).To(MatchRegexp(`\n%d +100,000 `, mistake))
	undo("the history", fmt.Sprint(mistake))

	b.compact()
	b.exits(0, "quoin-backup once --to $PWD/backup --endpoints $ETCDCTL_ENDPOINTS")
	mistake = b.deletePrefix("k/")
	b.compact()
	undo("a backup", fmt.Sprint(mistake, " --backup $PWD/backup --recreate"))
})

// peakResidentKiB follows a child until it exits. Its rusage would include the memory that it had before exec, which is this process's.
func peakResidentKiB(pid int) (peak int) {
	for range time.Tick(10 * time.Millisecond) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // without it, there is no figure
		_, figure, running := strings.Cut(string(status), "VmHWM:")
		if _, err := fmt.Sscan(figure, &peak); !running || err != nil {
			break
		}
	}
	return peak
}
