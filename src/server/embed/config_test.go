package embed

import (
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"quoin.dev/pkg/transport"

	"quoin.dev/server/config"
)

// withoutEffect are fields whose comment says why they have none, and those that are no settings.
var withoutEffect = []string{
	"V2Deprecation", "FlagsExplicitlySet", "ZapLoggerBuilder", "UserHandlers", "GRPCAdditionalServerOptions", "ServiceRegister",
	"ClientTLSInfo.ServerName", "ClientTLSInfo.InsecureSkipVerify", "ClientTLSInfo.EmptyCN", "ClientTLSInfo.LocalAddr",
	"ClientTLSInfo.Logger", "PeerTLSInfo.Logger",
}

// Whatever a program sets changes the settings, or is refused.
func TestNoFieldIsIgnored(t *testing.T) {
	usual, err := NewConfig().complete()
	if err != nil {
		t.Fatal(err)
	}
	for path := range fields(reflect.TypeFor[Config](), "", nil) {
		if slices.Contains(withoutEffect, path) {
			continue
		}
		cfg := NewConfig()
		v := reflect.ValueOf(cfg).Elem()
		for name := range strings.SplitSeq(path, ".") {
			v = v.FieldByName(name)
		}
		change(t, path, v)
		if c, err := cfg.complete(); err == nil && reflect.DeepEqual(c, usual) {
			t.Errorf("%s has no effect", path)
		}
	}
}

func TestV2Deprecation(t *testing.T) {
	for stage, want := range map[string]bool{"": false, "not-yet": false, "write-only": false, "write-only-drop-data": true, "gone": true} {
		path := filepath.Join(t.TempDir(), "etcd.yaml")
		if err := os.WriteFile(path, []byte("v2-deprecation: "+stage), 0o600); err != nil {
			t.Fatal(err)
		}
		fromFile, err := ConfigFromFile(path)
		if err != nil {
			t.Fatal(err)
		}
		byField := NewConfig()
		byField.V2Deprecation = stage
		for _, cfg := range []*Config{fromFile, byField} {
			if c, err := cfg.complete(); err != nil || c.Storage.DropV2 != want {
				t.Errorf("%q: DropV2 is not %v (error: %v)", stage, want, err)
			}
		}
	}
}

// fields collects the paths of all exported fields that are no structs themselves.
func fields(of reflect.Type, prefix string, all map[string]bool) map[string]bool {
	if all == nil {
		all = map[string]bool{}
	}
	for _, f := range reflect.VisibleFields(of) {
		switch {
		case !f.IsExported():
		case f.Type.Kind() == reflect.Struct:
			fields(f.Type, prefix+f.Name+".", all)
		default:
			all[prefix+f.Name] = true
		}
	}
	return all
}

func change(t *testing.T, path string, v reflect.Value) {
	t.Helper()
	switch of := v.Interface().(type) {
	case bool:
		v.SetBool(!of)
	case string:
		v.SetString("http://127.0.0.1:9") // valid where URLs are wanted
	case int, int64, time.Duration:
		v.SetInt(v.Int() + int64(time.Second))
	case uint, uint16, uint32, uint64:
		v.SetUint(v.Uint() - 1)
	case []string:
		v.Set(reflect.ValueOf([]string{"x"}))
	case []uint16:
		v.Set(reflect.ValueOf([]uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256}))
	case []url.URL:
		v.Set(reflect.ValueOf(urls("http://127.0.0.1:9")))
	case map[string]struct{}:
		v.Set(reflect.ValueOf(map[string]struct{}{"http://x": {}}))
	case config.Features:
		v.Set(reflect.ValueOf(config.Features{config.FeatureCompactHashCheck: false}))
	case func(*tls.Conn, error):
		v.Set(reflect.ValueOf(func(*tls.Conn, error) {}))
	default:
		t.Fatalf("%s has a type that this test does not know: %T", path, of)
	}
}

func TestDefaultsAreThoseOfAMemberWithoutFlags(t *testing.T) {
	cfg := NewConfig()
	if cfg.InitialCluster != "default=http://localhost:2380" || cfg.TickMs != 100 || cfg.ElectionTicks() != 10 || !cfg.IsNewCluster() || cfg.Dir != "" {
		t.Errorf("got %+v", cfg)
	}
	for name, pair := range map[string][2]any{
		"request":   {cfg.MaxRequestBytes, uint(DefaultMaxRequestBytes)},
		"streams":   {cfg.MaxConcurrentStreams, uint32(DefaultMaxConcurrentStreams)},
		"operation": {cfg.MaxTxnOps, DefaultMaxTxnOps},
		"rotation":  {cfg.LogRotationConfigJSON, DefaultLogRotationConfig},
		"TLS":       {cfg.TlsMinVersion, DefaultTLSMinVersion},
		"interval":  {cfg.GRPCKeepAliveInterval, DefaultGRPCKeepAliveInterval},
	} {
		if pair[0] != pair[1] {
			t.Errorf("%s: got %v, want %v", name, pair[0], pair[1])
		}
	}
	c, err := cfg.complete()
	if err != nil {
		t.Fatal(err)
	}
	want := config.Default()
	want.DataDir = "" // which is noted
	if err := want.Complete(cfg.given()); err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprintf("%+v", c), fmt.Sprintf("%+v", want); got != want { // no list is as good as an empty one
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestErrorsThatProgramsTellApart(t *testing.T) {
	for want, change := range map[error]func(*Config){
		ErrConflictBootstrapFlags:            func(c *Config) { c.InitialCluster, c.DNSCluster = "a=http://h:1", "example.com" },
		ErrUnsetAdvertiseClientURLsFlag:      func(c *Config) { c.FlagsExplicitlySet["listen-client-urls"] = true },
		ErrLogRotationInvalidLogOutput:       func(c *Config) { c.EnableLogRotation = true },
		ErrMissingClientTLSInfoForMetricsURL: func(c *Config) { c.ListenMetricsUrls = urls("https://127.0.0.1:1") },
	} {
		cfg := NewConfig()
		change(cfg)
		if err := cfg.Validate(); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestInitialClusterFollowsNameAndURLs(t *testing.T) {
	cfg := NewConfig()
	cfg.Name, cfg.AdvertisePeerUrls = "m0", urls("http://10.0.0.1:2380")
	c, err := cfg.complete()
	if err != nil || c.Cluster.InitialCluster != "m0=http://10.0.0.1:2380" || cfg.InitialClusterFromName("") != c.Cluster.InitialCluster {
		t.Errorf("got %+v, %v", c, err)
	}
	cfg.InitialCluster = "m1=http://10.0.0.2:2380,m0=http://10.0.0.1:2380"
	if c, err = cfg.complete(); err != nil || c.Cluster.InitialCluster != cfg.InitialCluster {
		t.Errorf("got %+v, %v", c, err)
	}
}

func TestCertificatesForBothPorts(t *testing.T) {
	cfg := NewConfig()
	cfg.ClientTLSInfo = transport.TLSInfo{CertFile: "c", KeyFile: "k", AllowedCN: "x", AllowedCNs: []string{"y"}, MinVersion: tls.VersionTLS12}
	suite := tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256
	cfg.ClientTLSInfo.CipherSuites = []uint16{suite}
	c, err := cfg.complete()
	if err != nil || !slices.Equal(c.Security.ClientTLS.AllowedCNs, []string{"y", "x"}) || !slices.Equal(c.Security.CipherSuites, []string{tls.CipherSuiteName(suite)}) {
		t.Errorf("got %+v, %v", c, err)
	}
}

func TestConfigFromFileAndFlags(t *testing.T) {
	file := filepath.Join(t.TempDir(), "quoin.yaml")
	text := "name: m0\nmax-apply-lag: 7\nlisten-client-urls: http://127.0.0.1:1\nclient-transport-security:\n  cert-file: c\n  key-file: k\nunheard-of: 1\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := ConfigFromFile(file)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Dir = "elsewhere"
	c, err := cfg.complete()
	if err != nil || c.Name != "m0" || c.DataDir != "elsewhere" || c.Limits.MaxApplyLag != 7 || cfg.ClientTLSInfo.CertFile != "c" {
		t.Errorf("got %+v, %v", c, err)
	}
	if !slices.ContainsFunc(c.Warnings, func(w config.Warning) bool { return w.Fields["setting"] == "unheard-of" }) {
		t.Errorf("nobody learns of a wrong key: %v", c.Warnings)
	}
	if slices.ContainsFunc(c.Warnings, func(w config.Warning) bool { return w.Fields["data-dir"] != "" }) {
		t.Errorf("the data directory was given later: %v", c.Warnings)
	}
	if _, err := ConfigFromFile(file + "x"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v", err)
	}

	cfg = NewConfig()
	cfg.Name = "m1"
	flags := flag.NewFlagSet("program", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.Bool("v", false, "a flag of the program")
	cfg.AddFlags(flags)
	cfg.Dir = "m1"
	if err := flags.Parse([]string{"--max-apply-lag=8", "--pre-vote=false", "--strict-reconfig-check", "-v"}); err != nil {
		t.Fatal(err)
	}
	c, err = cfg.complete()
	if err != nil || c.Name != "m1" || c.DataDir != "m1" || c.Limits.MaxApplyLag != 8 || cfg.PreVote || !cfg.FlagsExplicitlySet["pre-vote"] {
		t.Errorf("got %+v, %v", c, err)
	}
	if f := flags.Lookup("name"); f.DefValue != "m1" {
		t.Errorf("the default of --name is %q", f.DefValue)
	}
}

func TestHandlersOfPrograms(t *testing.T) {
	for pattern, refused := range map[string]bool{
		"/": false, "/mine/": false, "GET /mine": false, "/healthy": false,
		"mine": true, "": true, "/{": true,
	} {
		_, err := newUserMux(map[string]http.Handler{pattern: http.NotFoundHandler()})
		if (err != nil) != refused {
			t.Errorf("%q: got %v", pattern, err)
		}
	}
}

// Scripts match etcd's message, wherever the setting comes from.
func TestSecureMetricsURLNeedsCertificate(t *testing.T) {
	for _, u := range []string{"https://127.0.0.1:1", "unixs://metrics:1"} {
		src := config.Sources{ReadFile: func(string) ([]byte, error) { return []byte("listen-metrics-urls: " + u), nil }}
		_, byFlag := config.ParseFrom([]string{"--listen-metrics-urls", u}, src)
		_, byFile := config.ParseFrom([]string{"--config-file", "quoin.yaml"}, src)
		src.Env = func(name string) (string, bool) {
			value, ok := map[string]string{"ETCD_LISTEN_METRICS_URLS": u}[name]
			return value, ok
		}
		_, byVariable := config.ParseFrom(nil, src)
		for source, err := range map[string]error{"flag": byFlag, "file": byFile, "variable": byVariable} {
			if err == nil || !strings.HasSuffix(err.Error(), ErrMissingClientTLSInfoForMetricsURL.Error()) {
				t.Errorf("%s by %s: got %v", u, source, err)
			}
		}
		cfg := NewConfig()
		cfg.ListenMetricsUrls = urls(u)
		if err := cfg.Validate(); !errors.Is(err, ErrMissingClientTLSInfoForMetricsURL) {
			t.Errorf("%s by field: got %v", u, err)
		}
	}
}
