package health

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The errors come from the standard library, so that a change of their text fails here.
func TestClassify(t *testing.T) {
	alert := func(code tls.AlertError) error { return &net.OpError{Op: "remote error", Err: code} }
	verify := func(err error) error { return &tls.CertificateVerificationError{Err: err} }
	for class, errs := range map[string][]error{
		"certificate-expired":   {verify(x509.CertificateInvalidError{Reason: x509.Expired}), alert(45)},
		"certificate-untrusted": {verify(x509.UnknownAuthorityError{})},
		"certificate-name": {
			verify(x509.HostnameError{Certificate: &x509.Certificate{DNSNames: []string{"timeout"}}, Host: "b"}),
			verify(x509.HostnameError{Certificate: &x509.Certificate{}, Host: "b"}),
			verify(x509.HostnameError{Certificate: &x509.Certificate{}, Host: "192.0.2.1"}),
		},
		"certificate-rejected": {alert(42), alert(44), alert(48), alert(116)},
		"tls":                  {verify(x509.CertificateInvalidError{Reason: x509.IncompatibleUsage}), alert(70)},
		"dns":                  {&net.DNSError{Name: "a", Err: "connection refused"}},
		"refused":              {syscall.ECONNREFUSED},
		"timeout":              {os.ErrDeadlineExceeded, context.DeadlineExceeded},
		"closed":               {io.EOF, io.ErrUnexpectedEOF, syscall.EPIPE},
		"other-cluster":        {errors.New("peer returned status 412: cluster ID mismatch")},
		"other":                {errors.New("peer returned status 504: gateway timeout")},
	} {
		for _, err := range errs {
			if got := classify(err); got != class {
				t.Errorf("%q is %s, want %s", err, got, class)
			}
		}
	}
}

func TestEncodeDetails(t *testing.T) {
	links := []Link{{Peer: 2, Connected: true}, {Peer: 3, Err: errors.New("secret-host: refused"), DownFor: time.Minute}, {Peer: 4}}
	const want = `{"member":1,"links":[{"peer":2,"connected":true},{"peer":3,"connected":false,"cause":"refused","down_seconds":60},` +
		`{"peer":4,"connected":false}]}`
	details := Details{Member: 1, Links: links, AutoDefrag: true, QuotaCompaction: true, Setup: Setup{DataDir: "/d", PeerURLs: []string{"u"}}}
	if got := string(details.Encode(false)); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	links[1].Err = errors.New("secret-host" + strings.Repeat("x", 1<<16))
	if got := string(details.Encode(true)); !strings.Contains(got, "secret-host") || len(got) > 2*maxErrorBytes {
		t.Errorf("authenticated: %.1000s", got)
	}
}

func TestOnlyAnAuthenticatedCallerGetsPathsAndTasks(t *testing.T) {
	details := Details{Tasks: []string{"defrag"}, Setup: Setup{Automatic: true, Moved: true, DataDir: "/d", WALDir: "/w"}}
	for authenticated, want := range map[bool]string{
		false: `{"member":0,"links":null,"setup":{"automatic":true,"moved":true,"wal_dir":"WAL_DIR"}}`,
		true:  `{"member":0,"links":null,"setup":{"automatic":true,"moved":true,"data_dir":"/d","wal_dir":"/w"},"tasks":["defrag"]}`,
	} {
		if got := string(details.Encode(authenticated)); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
