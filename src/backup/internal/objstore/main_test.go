package objstore

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
)

// secret is every key and token of the tests. No error may contain it.
const secret = "s3cr3t00"

// TestMain keeps the libraries away from this machine's credentials, from metadata services and from public endpoints.
func TestMain(m *testing.M) {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "AZURE_") || strings.HasSuffix(strings.ToUpper(name), "_PROXY") {
			os.Unsetenv(name)
		}
	}
	for _, name := range []string{"AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE", "GOOGLE_APPLICATION_CREDENTIALS"} {
		os.Setenv(name, os.DevNull)
	}
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	os.Setenv("AZURE_TOKEN_CREDENTIALS", "EnvironmentCredential")
	dialer.Control = func(_, address string, _ syscall.RawConn) error {
		if !netip.MustParseAddrPort(address).Addr().IsLoopback() {
			panic("a test dials " + address)
		}
		return nil
	}
	minio.DefaultRetryUnit, firstResumePause = time.Millisecond, time.Microsecond
	m.Run()
}

// A target is an empty bucket or directory.
type target struct {
	base, query string
	fake        *fake // nil for a directory
}

func (g target) open(t *testing.T, prefix string) Store {
	t.Helper()
	s, err := Open(t.Context(), g.base+prefix+g.query)
	check(t, err)
	return s
}

func eachBucket(t *testing.T, test func(*testing.T, target)) {
	setenv(t, "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY="+secret, "AWS_REGION=region",
		"AZURE_STORAGE_ACCOUNT=account", "AZURE_STORAGE_SAS_TOKEN=?sig="+secret, googleLogin(t, http.StatusOK))
	for scheme, credential := range map[string]string{"s3": "Credential=id/", "gs": "Bearer " + secret, "azblob": "sig=" + secret} {
		t.Run(scheme, func(t *testing.T) {
			f := newFake(t, credential)
			test(t, target{scheme + "://bucket", "?endpoint=" + f.URL, f})
		})
	}
}

func eachStore(t *testing.T, test func(*testing.T, target)) {
	t.Run("directory", func(t *testing.T) { test(t, target{base: t.TempDir()}) })
	eachBucket(t, test)
}

// googleLogin returns the variable for credentials whose token service answers with status.
func googleLogin(t *testing.T, status int) string {
	tokens := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if w.WriteHeader(status); status == http.StatusOK {
			fmt.Fprintf(w, `{"access_token": %q}`, secret)
		}
	})
	return "GOOGLE_APPLICATION_CREDENTIALS=" + tempFile(t, fmt.Sprintf(`{"type": "authorized_user", "refresh_token": %q, "token_uri": %q}`, secret, tokens.URL))
}

func setenv(t *testing.T, variables ...string) {
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
}

func tempFile(t *testing.T, content string) string {
	name := filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(name, []byte(content), 0o600))
	return name
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantError expects an error of one line without secrets. It must wrap want, unless that is nil, and no other sentinel.
func wantError(t *testing.T, err, want error) {
	t.Helper()
	if err == nil || want != nil && !errors.Is(err, want) {
		t.Fatalf("got %v, want an error that wraps %v", err, want)
	}
	t.Log(err)
	for _, other := range []error{ErrNotFound, ErrNoBucket, ErrDenied, ErrFull, io.EOF, io.ErrUnexpectedEOF} {
		if other != want && errors.Is(err, other) {
			t.Errorf("%q wraps %q", err, other)
		}
	}
	if strings.Contains(err.Error(), "\n") || strings.Contains(err.Error(), secret) {
		t.Errorf("%q has several lines or a secret", err)
	}
}

func wantList(t *testing.T, s Store, dir string, want map[string]int64) {
	t.Helper()
	got := map[string]int64{}
	check(t, s.List(t.Context(), dir, func(o Object) { got[o.Name] += o.Bytes }))
	if !maps.Equal(got, want) {
		t.Errorf("%s/%s lists %v, want %v", s, dir, got, want)
	}
}

// put stores four bytes.
func put(t *testing.T, s Store, name string) error {
	return s.Put(t.Context(), name, strings.NewReader("data"))
}

func get(t *testing.T, s Store, name string, w io.Writer) error {
	r, err := s.Get(t.Context(), name)
	if err != nil {
		return err
	}
	defer r.Close()
	_, err = io.Copy(w, r)
	return err
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// endless never ends. Its content is arbitrary.
var endless = readerFunc(func(p []byte) (int, error) { return len(p), nil })

// after yields sizeBytes, calls fn and ends with its error.
func after(sizeBytes int64, fn func() error) io.Reader {
	return io.MultiReader(io.LimitReader(endless, sizeBytes), readerFunc(func([]byte) (int, error) { return 0, fn() }))
}
