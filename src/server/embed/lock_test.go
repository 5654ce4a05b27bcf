//go:build unix

package embed

import (
	"context"
	"net"
	"os"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/pkg/testkit"
)

func TestSuccessorOpensNoPortWhileItWaits(t *testing.T) {
	t.Parallel()
	for _, reusePort := range []bool{false, true} {
		w, cfg := NewWithT(t), settings(t)
		address, path := socket(t)
		cfg.ListenClientURLs, cfg.SocketReusePort = urls(address), reusePort
		first := startServing(t, cfg)
		own, err := os.Stat(path)
		w.Expect(err).NotTo(HaveOccurred())

		next, metrics := *cfg, testkit.UnusedAddr(t)
		next.ListenMetricsURLs = urls("http://" + metrics)
		core, logs := observer.New(zap.WarnLevel)
		started := make(chan *Server, 1)
		go func() {
			s, err := StartWith(&next, Options{Logger: zap.New(core), Context: t.Context()})
			if err == nil {
				started <- s
			}
		}()
		w.Eventually(func() int { return logs.FilterMessageSnippet("waiting for another process").Len() }, "30s").Should(Equal(1))
		w.Expect(net.Dial("tcp", metrics)).Error().To(HaveOccurred())
		w.Expect(os.Stat(path)).To(Satisfy(func(now os.FileInfo) bool { return os.SameFile(own, now) }))

		first.Stop()
		var second *Server
		w.Eventually(started, "30s").Should(Receive(&second))
		w.Expect(second.Wait(t.Context())).To(Succeed())
		w.Expect(path).To(BeAnExistingFile())
		second.Stop()
	}
}

func TestSecondProcessOnTheSamePortsDoesNotWait(t *testing.T) {
	t.Parallel()
	w, cfg := NewWithT(t), settings(t)
	second := *cfg
	second.ListenClientURLs = urls("http://" + startServing(t, cfg).ClientAddrs()[0].String())
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	w.Expect(StartWith(&second, Options{Context: ctx})).Error().To(MatchError(ContainSubstring("address already in use")))
}
