//go:build linux

package kubernetes_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"

	"quoin.dev/pkg/tlsfiles/certtest"
)

// secureValues use the Secrets that secure creates.
const secureValues = "--set=auth.existingSecret=root,tls.admin.existingSecret=admin," +
	"tls.client.enabled=true,tls.client.existingSecret=server,tls.peer.enabled=true,tls.peer.existingSecret=peer"

// secure creates Secrets with a root password and with certificates from one CA, and configures the release's clients.
func (r *release) secure(ctx context.Context) *certtest.Authority {
	GinkgoHelper()
	ca := certtest.New(GinkgoT(), "CA")
	r.applyCertificates(ctx, ca, ca.CA())
	r.applyPassword(ctx, "a 'password': $(ETCD_NAME)")
	r.tls = ca.ClientConfig(ca.Issue("app"))
	return ca
}

func (r *release) memberNames(more ...string) certtest.Option {
	return certtest.Hosts(append(more, fmt.Sprintf("*.%s-headless.%s.svc.cluster.local", r.name, r.ns.Name))...)
}

func (r *release) applyCertificates(ctx context.Context, ca *certtest.Authority, trusted string) {
	GinkgoHelper()
	for name, leaf := range map[string]certtest.Leaf{
		"server": ca.Issue("server", r.memberNames(r.name+"."+r.ns.Name+".svc.cluster.local"), certtest.Usage(x509.ExtKeyUsageServerAuth)),
		"peer":   ca.Issue("peer", r.memberNames()),
		"admin":  ca.Issue("admin", certtest.Usage(x509.ExtKeyUsageClientAuth)),
	} {
		r.applySecret(ctx, name, "--from-file=tls.crt="+leaf.Cert, "--from-file=tls.key="+leaf.Key, "--from-file=ca.crt="+trusted)
	}
}

// applyPassword ends the file with a line break, as an editor does.
func (r *release) applyPassword(ctx context.Context, password string) {
	GinkgoHelper()
	r.applySecret(ctx, "root", "--from-literal=password="+password+"\n")
	r.user, r.password = "root", password
}

func (r *release) applySecret(ctx context.Context, name string, sources ...string) {
	GinkgoHelper()
	r.apply(ctx, must(r.ns.Kubectl(ctx, append([]string{"create", "secret", "generic", name, "--dry-run=client", "--output=yaml"}, sources...)...)))
}

// quoinctl runs a command in the first pod, with the settings that the chart gives it.
func (r *release) quoinctl(ctx context.Context, args ...string) (string, error) {
	return r.ns.Kubectl(ctx, append([]string{"exec", r.podName(0), "--", "quoinctl"}, args...)...)
}

// handshake returns the certificate of a pod's port. In TLS 1.3, only a response shows that the port has accepted the client's.
func (r *release) handshake(ctx context.Context, ordinal int, port string, config *tls.Config) (*x509.Certificate, error) {
	config = config.Clone()
	config.ServerName, _, _ = strings.Cut(r.endpoint(ordinal), ":")
	raw, err := kube.Dial(ctx, config.ServerName+":"+port)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(raw, config)
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(requestTimeout)) // a closed connection fails below
	_, writeErr := io.WriteString(conn, "GET /version HTTP/1.0\r\n\r\n")
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		return nil, errors.Join(err, writeErr)
	}
	return conn.ConnectionState().PeerCertificates[0], nil
}
