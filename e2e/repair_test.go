package e2e

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/quoin/e2e/cluster"
)

var _ = Describe("disk damage", func() {
	const right, wrong = "the-right-value-of-", "the-wrong-value-of-"
	// fill writes enough that k7 is in a page that later writes leave alone.
	fill := func(c *cluster.Cluster) {
		GinkgoHelper()
		cl := connect(c)
		for i := range 50 {
			Expect(second(cl.Put(within(time.Minute), fmt.Sprint("k", i), right+fmt.Sprint(i)+strings.Repeat(" ", 500)))).To(Succeed())
		}
	}
	read := func(cl *client.Client) (string, error) {
		r, err := cl.Get(within(time.Minute), "k7", client.WithSerializable())
		if err != nil {
			return "", err
		}
		return strings.TrimSpace(string(r.Kvs[0].Value)), nil
	}

	It("in the database of a running leader is repaired by the same process, on an inherited socket", func() {
		c := prepare(cluster.Options{Members: 3})
		for _, m := range c.Members {
			inheritClientSocket(m)
		}
		Expect(c.Start()).To(Succeed())
		fill(c)
		ctx := within(2 * time.Minute)
		m := leaderOf(ctx, c)
		pid, cl := m.PID(), connect(c, m)
		events := cl.Watch(ctx, "later", client.WithCreatedNotify())
		Eventually(events, "30s").Should(Receive())

		damage(m, right+"49", right+"7", wrong+"7")
		Expect(read(connect(c))).To(Equal(right + "7"))
		Expect(read(cl)).To(Equal(right+"7"), "the client retries until the member is back")
		Expect(second(connect(c, others(c, m)...).Put(ctx, "later", "v"))).To(Succeed())
		Eventually(events, "30s").Should(Receive(HaveField("Events", HaveLen(1))), "the watch resumes")
		Eventually(probe(m, "/readyz"), "30s").Should(says(http.StatusOK))
		Expect(probe(m, "/metrics")()).To(says(http.StatusOK, `quoin_damage_found_total{kind="database"} 1`, `quoin_repairs_total{kind="database"} 1`))
		Expect(m.PID()).To(Equal(pid))
		Expect(m.Log()).To(ContainSubstring("starts to transfer leadership"))
	})

	It("in the WAL of a stopped member is reported while the others are down, and repaired when they return", func() {
		c := start(cluster.Options{Members: 3})
		fill(c)
		m := c.Members[0]
		Expect(second(connect(c, m).Get(within(time.Minute), "k49"))).To(Succeed())
		Expect(m.Stop()).To(Succeed())
		Expect(c.Members[1].Stop()).To(Succeed())
		flip(firstSegment(m), 2000)
		before := fingerprint(m.Dir)

		const waiting = "repairing disk damage in its WAL: waiting for "
		By("starting it without a quorum")
		Expect(m.Launch()).To(Succeed())
		Eventually(probe(m, "/readyz"), "30s").Should(says(http.StatusServiceUnavailable, waiting))
		for _, path := range []string{"/health", "/v3/kv/range"} {
			Expect(probe(m, path)()).To(And(says(http.StatusServiceUnavailable, waiting), Not(HaveField("Body", ContainSubstring(m.Dir)))))
		}
		Expect(probe(m, "/livez")()).To(says(http.StatusOK))
		Expect(probe(m, "/health?serializable=true")()).To(says(http.StatusOK))
		Expect(probe(m, "/metrics")()).To(says(http.StatusOK, `quoin_repair_phase{phase="waiting"} 1`, "etcd_server_has_leader 0"))
		Expect(second(pb.NewKVClient(raw(m)).Range(within(time.Second), &pb.RangeRequest{Key: []byte("a")}))).To(
			MatchError(ContainSubstring("waiting for connections")), "a gRPC client other than quoin's gets no connection")
		Expect(second(connect(c, m).Put(within(time.Minute), "a", "1"))).To(MatchError(ContainSubstring(waiting)))
		By("running quoinctl status")
		for _, endpoint := range []string{m.ClientURL, c.Members[2].ClientURL} {
			out, _ := program(ctlProgram, "status", "--command-timeout=500ms", "--endpoints="+endpoint).CombinedOutput()
			Expect(string(out)).To(ContainSubstring(waiting))
		}
		Expect(m.Stop()).To(Succeed())
		Expect(m.ExitCode()).To(Equal(0))
		Expect(fingerprint(m.Dir)).To(Equal(before))

		Expect(m.Launch()).To(Succeed())
		Eventually(probe(m, "/readyz"), "30s").Should(says(http.StatusServiceUnavailable, waiting))
		By("restoring the quorum")
		Expect(c.Members[1].Launch()).To(Succeed())
		Eventually(probe(m, "/readyz"), "60s").Should(says(http.StatusOK))
		Expect(read(connect(c, m))).To(Equal(right + "7"))
		Eventually(probe(m, "/metrics"), "30s").Should(says(http.StatusOK, `quoin_repairs_total{kind="wal"} 1`, "quoin_outvoted_unacknowledged 0"))
	})

	It("on a single member is repaired from a complete WAL, and otherwise ends it with the salvage command", func() {
		c := start(cluster.Options{Members: 1})
		fill(c)
		m, cl := c.Members[0], connect(c)
		damage(m, right+"49", right+"7", wrong+"7")
		Expect(read(cl)).To(Equal(right + "7"))

		flip(firstSegment(m), 2000)
		damage(m, right+"49", right+"7", wrong+"7")
		Expect(second(cl.Get(within(time.Second), "k7"))).To(MatchError(Not(ContainSubstring(m.Dir))))
		Eventually(m.Running, "30s").Should(BeFalse())
		Expect(m.ExitCode()).To(Equal(1))
		lines := strings.Split(strings.TrimSpace(m.Log()), "\n")
		Expect(lines[len(lines)-1]).To(And(ContainSubstring(firstSegment(m)), ContainSubstring("quoinutl salvage --data-dir")))
	})
})

// inheritClientSocket opens the client port of m, and passes it to the process as a service manager does.
func inheritClientSocket(m *cluster.Member) {
	GinkgoHelper()
	l, err := net.Listen("tcp", strings.TrimPrefix(m.ClientURL, "http://"))
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(l.Close)
	file, err := l.(*net.TCPListener).File()
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(file.Close)
	m.Child.Files = []*os.File{file}
	m.Wrapper = []string{"sh", "-c", `LISTEN_PID=$$ LISTEN_FDS=1 exec "$@"`, "sh"}
}

// damage changes a text in the database of a member, in place, as a disk does that forgets. It waits until the last thing that was
// written is in the file, and nothing is being written: such a page would come out right.
func damage(m *cluster.Member, last, from, to string) {
	GinkgoHelper()
	path := filepath.Join(m.Dir, "member", "snap", "db")
	var data []byte
	Eventually(func() bool {
		before := data
		var err error
		data, err = os.ReadFile(path)
		return err == nil && bytes.Equal(data, before) && bytes.Contains(data, []byte(from)) && bytes.Contains(data, []byte(last))
	}, "30s", "100ms").Should(BeTrue())
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	Expect(err).NotTo(HaveOccurred())
	defer f.Close()
	for at := 0; ; at++ {
		i := bytes.Index(data[at:], []byte(from))
		if i < 0 {
			return
		}
		at += i
		_, err := f.WriteAt([]byte(to), int64(at))
		Expect(err).NotTo(HaveOccurred())
	}
}

// firstSegment returns the path of the oldest WAL segment of m.
func firstSegment(m *cluster.Member) string {
	GinkgoHelper()
	segments, err := filepath.Glob(filepath.Join(m.Dir, "member", "wal", "*.wal"))
	Expect(err).NotTo(HaveOccurred())
	return segments[0]
}
