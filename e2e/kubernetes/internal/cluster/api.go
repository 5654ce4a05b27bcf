//go:build linux

package cluster

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"quoin.dev/quoin/e2e/kubernetes/internal/nodes"
)

const apiServerPort = "6443"

// api is a minimal client of the core Kubernetes API. Polling with it costs far less than starting kubectl.
type api struct {
	server string
	client http.Client
}

// pemData is a base64 field of a kubeconfig.
type pemData []byte

func (p *pemData) UnmarshalText(text []byte) (err error) {
	*p, err = base64.StdEncoding.AppendDecode(nil, text)
	return err
}

func newAPI(kubeconfig string, dial func(context.Context, string) (net.Conn, error)) (*api, error) {
	text, err := os.ReadFile(kubeconfig)
	if err != nil {
		return nil, err
	}
	var config struct {
		Clusters [1]struct {
			Cluster struct {
				Server string
				CA     pemData `yaml:"certificate-authority-data"`
			}
		}
		Users [1]struct {
			User struct {
				Certificate pemData `yaml:"client-certificate-data"`
				Key         pemData `yaml:"client-key-data"`
			}
		}
	}
	if err := yaml.Unmarshal(text, &config); err != nil {
		return nil, fmt.Errorf("%s: %w", kubeconfig, err)
	}
	cluster, user := config.Clusters[0].Cluster, config.Users[0].User
	certificate, err := tls.X509KeyPair(user.Certificate, user.Key)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", kubeconfig, err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(cluster.CA)
	return &api{server: cluster.Server, client: http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{certificate}},
		DialContext:     func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) },
		// A TLS handshake costs an API server more than most requests.
		MaxIdleConnsPerHost: 16,
	}}}, nil
}

// Call sends a request with a YAML body to the API server of a node, or to the cluster's endpoint if the node is nil. It does not retry.
func (c *Cluster) Call(ctx context.Context, n *nodes.Node, method, path, body string) ([]byte, error) {
	server := c.api.server
	if n != nil {
		server = "https://" + net.JoinHostPort(n.IP, apiServerPort)
	}
	return c.api.send(ctx, method, server+path, []byte(body))
}

// StatusError is a response that reports a failure.
type StatusError struct {
	Code int
	Body string
}

func (e *StatusError) Error() string { return fmt.Sprintf("status %d: %s", e.Code, e.Body) }

// call sends a request to a path below /api/v1/ and returns the response body.
func (a *api) call(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	return a.send(ctx, method, a.server+"/api/v1/"+path, body)
}

func (a *api) send(ctx context.Context, method, url string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/yaml")
	response, err := a.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %w", method, url, &StatusError{Code: response.StatusCode, Body: string(content)})
	}
	return content, err
}

func (a *api) get(ctx context.Context, path string, object any) error {
	content, err := a.call(ctx, http.MethodGet, path, nil)
	if err != nil {
		return err
	}
	return json.Unmarshal(content, object)
}

func (a *api) create(ctx context.Context, path, manifest string) error {
	_, err := a.call(ctx, http.MethodPost, path, []byte(manifest))
	return err
}

type condition struct{ Type, Status string }

type conditions []condition

func (c conditions) ready() bool { return slices.Contains(c, condition{"Ready", "True"}) }
