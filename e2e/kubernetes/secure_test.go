//go:build linux

package kubernetes_test

import (
	"crypto/tls"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/api/rpctypes"
	"quoin.dev/pkg/tlsfiles/certtest"
)

var _ = Describe("TLS and authentication", Label("secure"), func() {
	It("installs, and goes from 1 to 3, 5, 3 and 1 members", func(ctx SpecContext) {
		r := newRelease(ctx)
		r.secure(ctx)
		r.install(ctx, secureValues, "--set=replicaCount=1")
		first := r.awaitMembers(ctx, 1)
		l := r.startLoad(ctx)

		for _, count := range []int{3, 5, 3, 1} {
			before := r.pods(ctx)
			Expect(r.scale(ctx, count).clusterID).To(Equal(first.clusterID))
			expectNotRestarted(before, r.pods(ctx))
			Expect(l.AwaitWrites(ctx, 20)).To(Succeed())
		}
		expectAvailable(ctx, l)
	}, SpecTimeout(specTimeout))

	It("admits only clients with credentials, and only members to the peer port", func(ctx SpecContext) {
		r := newRelease(ctx)
		ca := r.secure(ctx)
		r.install(ctx, secureValues)
		r.awaitMembers(ctx, 3)
		r.helm(ctx, "test", r.name)
		Expect(r.quoinctl(ctx, "status")).To(HavePrefix("healthy: 3 of 3"))

		Expect(r.handshake(ctx, 0, "2379", r.tls)).Error().NotTo(HaveOccurred())
		Expect(r.handshake(ctx, 0, "2379", ca.ClientConfig())).Error().To(MatchError(ContainSubstring("certificate required")))
		Expect(r.handshake(ctx, 0, "2380", r.tls)).Error().To(MatchError(ContainSubstring("bad certificate")))
		r.user, r.password = "", ""
		Expect(r.client().Get(ctx, "key")).Error().To(MatchError(rpctypes.ErrPermissionDenied))
	}, SpecTimeout(specTimeout))

	It("enables authentication on a running release", func(ctx SpecContext) {
		r := newRelease(ctx)
		r.install(ctx)
		before := r.awaitMembers(ctx, 3)
		anonymous := r.client()
		must(anonymous.Put(ctx, "key", "value"))

		r.applyPassword(ctx, "secret")
		r.upgrade(ctx, "--set=auth.existingSecret=root")
		expectSameMembers(before, r.awaitMembers(ctx, 3))
		Expect(r.quoinctl(ctx, "get", "key", "--print-value-only")).To(Equal("value\n"))
		Expect(anonymous.Get(ctx, "key")).Error().To(MatchError(rpctypes.ErrUserEmpty))
	}, SpecTimeout(specTimeout))

	It("enables TLS on a running release, as the manual describes", func(ctx SpecContext) {
		r := newRelease(ctx)
		r.install(ctx)
		before := r.awaitMembers(ctx, 3)
		l := r.startLoad(ctx)

		ca := r.secure(ctx)
		r.user, r.password = "", ""
		By("skipping the steps, which stops the rollout at the first pod")
		r.upgrade(ctx, "--set=tls.peer.enabled=true,tls.peer.existingSecret=peer", "--wait=hookOnly")
		Eventually(ctx, r.ns.Kubectl).WithArguments("get", "pod", r.podName(2), "--output=yaml").Should(ContainSubstring("ETCD_PEER_CERT_FILE"))
		Consistently(ctx, r.pods).WithTimeout(20 * time.Second).
			Should(HaveExactElements(HaveField("Ready", true), HaveField("Ready", true), HaveField("Ready", false)))
		r.helm(ctx, "rollback", r.name)
		r.kubectl(ctx, "delete", "pod", r.podName(2), "--ignore-not-found")
		r.kubectl(ctx, "rollout", "status", "statefulset/"+r.name, "--timeout=5m")

		r.upgrade(ctx, secureValues, "--set=auth.existingSecret=,tls.client.allowPlaintext=true,tls.peer.allowPlaintext=true")
		for line := range strings.Lines(must(r.quoinctl(ctx, "member", "list"))) {
			fields := strings.Split(line, ", ")
			must(r.quoinctl(ctx, "member", "update", fields[0], "--peer-urls="+strings.Replace(fields[3], "http:", "https:", 1)))
		}
		expectAvailable(ctx, l)

		l = r.startLoad(ctx)
		r.upgrade(ctx, "--set=tls.client.allowPlaintext=false,tls.peer.allowPlaintext=false")
		expectSameMembers(before, r.awaitMembers(ctx, 3))
		r.helm(ctx, "test", r.name)
		Expect(r.handshake(ctx, 0, "2380", ca.ClientConfig())).Error().To(MatchError(ContainSubstring("certificate required")))
		r.scale(ctx, 5)
		expectAvailable(ctx, l)
	}, SpecTimeout(specTimeout))

	It("replaces the CA, the certificates and the password without restarting a pod", func(ctx SpecContext) {
		r := newRelease(ctx)
		old, next := r.secure(ctx), certtest.New(GinkgoT(), "next CA")
		r.install(ctx, secureValues, r.backupValues(ctx))
		r.awaitMembers(ctx, 3)
		before := must(r.ns.Pods(ctx))
		// The load authenticates by its certificate, and keeps its connections.
		root := r.client()
		must(root.UserAdd(ctx, "app", "unused"))
		must(root.UserGrantRole(ctx, "app", "root"))
		Expect(root.Close()).To(Succeed())
		r.tls.RootCAs.AddCert(next.Cert)
		app := (&release{name: r.name, ns: r.ns, tls: r.tls}).client()
		l := startLoad(ctx, app)

		both := certtest.Bundle(GinkgoT(), next.Path("both.crt"), old, next)
		configs := map[string]*tls.Config{"2379": next.ClientConfig(next.Issue("app")), "2380": next.ClientConfig(next.Issue("member", r.memberNames()))}
		awaitPorts := func(issuer string) {
			GinkgoHelper()
			for port, config := range configs {
				config.RootCAs = r.tls.RootCAs
				for ordinal := range 3 {
					Eventually(ctx, r.handshake).WithArguments(ordinal, port, config).Should(HaveField("Issuer.CommonName", issuer))
				}
			}
		}
		By("trusting both CAs")
		r.applyCertificates(ctx, old, both)
		awaitPorts("CA")
		By("replacing the certificates and the password")
		r.applyCertificates(ctx, next, both)
		r.applyPassword(ctx, "changed")
		awaitPorts("next CA")
		By("trusting only the new CA")
		r.applyCertificates(ctx, next, next.CA())
		for ordinal := range 3 {
			Eventually(ctx, func() error {
				_, err := r.handshake(ctx, ordinal, "2379", r.tls)
				return err
			}).Should(MatchError(ContainSubstring("remote error: tls:")))
		}
		r.tls = configs["2379"]
		r.awaitMembers(ctx, 3)

		expectAvailable(ctx, l)
		_, err := r.quoinctl(ctx, "status")
		Expect(err).To(MatchError(ContainSubstring("would now refuse (CN=app")))
		Expect(app.Close()).To(Succeed())
		Eventually(ctx, func() (string, error) { return r.quoinctl(ctx, "status") }).Should(HavePrefix("healthy: 3 of 3"))
		r.awaitBackup(ctx)
		after := must(r.ns.Pods(ctx))
		Expect(after).To(HaveLen(len(before)))
		expectNotRestarted(before, after)
	}, SpecTimeout(specTimeout))
})
