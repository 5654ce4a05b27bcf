package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/client"
	"quoin.dev/quoin/e2e/cluster"
)

const (
	spaceQuota      = 4 << 20
	spaceValueBytes = 20 << 10
)

// overfillQuota writes a multiple of the quota to keys that take 30% of it. written counts the bytes.
func overfillQuota(ctx context.Context, cl *client.Client, times int64, written *atomic.Int64) {
	value := strings.Repeat("x", spaceValueBytes)
	var writers sync.WaitGroup
	for range 16 {
		writers.Go(func() {
			defer GinkgoRecover()
			for written.Add(spaceValueBytes) < times*spaceQuota {
				if _, err := cl.Put(ctx, fmt.Sprint("k", rand.IntN(spaceQuota*3/10/spaceValueBytes)), value); err != nil {
					Expect(err).To(MatchError(ContainSubstring(timedOut)), "only an election may fail a write")
				}
			}
		})
	}
	writers.Wait()
}

// compactLikeKubernetes claims each compaction, and compacts at the revision of the claim before. It does so whenever a fifth of the
// quota was written, and at least twice a second, until done is closed.
func compactLikeKubernetes(ctx context.Context, cl *client.Client, written *atomic.Int64, done <-chan struct{}) {
	const key = "compact_rev_key"
	var version, revision, lastWritten int64
	for last := time.Now(); ; {
		select {
		case <-done:
			return
		case <-time.After(10 * time.Millisecond):
		}
		if written.Load()-lastWritten < spaceQuota/5 && time.Since(last) < time.Second/2 {
			continue
		}
		last, lastWritten = time.Now(), written.Load()
		r, err := cl.Txn(ctx).If(client.Compare(client.Version(key), "=", version)).
			Then(client.OpPut(key, fmt.Sprint(revision))).Else(client.OpGet(key)).Commit()
		switch {
		case err != nil:
			Expect(err).To(MatchError(ContainSubstring(timedOut)))
			continue
		case !r.Succeeded:
			version = r.Responses[0].GetResponseRange().Kvs[0].Version
		default:
			if version++; revision > 0 {
				_, _ = cl.Compact(ctx, revision) // the next one makes up for a failure
			}
		}
		revision = r.Header.Revision
	}
}

var _ = DescribeTable("writing many times the quota, with 30% of it live, is never rejected",
	func(members int, times int64, mode string) {
		c := start(cluster.Options{
			Members: members, Flags: []string{fmt.Sprint("--quota-backend-bytes=", spaceQuota), "--auto-compaction-mode=" + mode},
		})
		ctx, cl := within(5*time.Minute), connect(c)
		var written atomic.Int64
		var compactor sync.WaitGroup
		done := make(chan struct{})
		if mode != "quota" {
			compactor.Go(func() {
				defer GinkgoRecover()
				compactLikeKubernetes(ctx, cl, &written, done)
			})
		}
		overfillQuota(ctx, cl, times, &written)
		close(done)
		compactor.Wait()

		Expect(alarmed(ctx, cl)()).To(BeEmpty())
		for _, m := range c.Members {
			Eventually(func() (*client.StatusResponse, error) { return cl.Status(ctx, m.ClientURL) }, "30s").
				Should(HaveField("DbSize", BeNumerically("<", spaceQuota*5/4)))
		}
		expectEqualHashes(ctx, c)
	},
	Entry("with a client that compacts as Kubernetes does", 1, int64(10), "periodic"),
	Entry("100 times, in quota mode", Label("nightly"), 3, int64(100), "quota"),
	Entry("100 times, with a client that compacts as Kubernetes does", Label("nightly"), 3, int64(100), "periodic"),
)
