package command

import (
	"cmp"
	"crypto/tls"
	"strings"

	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"quoin.dev/client"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/input"
	"quoin.dev/pkg/tlsfiles"
)

// clusterFlags say how to reach the cluster. They fall back to the variables of quoinctl.
type clusterFlags struct {
	set          *pflag.FlagSet
	endpoints    []string
	files        tlsfiles.Files
	user         string
	passwordFile string
}

func (f *clusterFlags) define(fs *pflag.FlagSet, defaultEndpoints ...string) {
	f.set, f.endpoints = fs, defaultEndpoints
	envFlag(fs, listValue(&f.endpoints), "endpoints", "client URLs of the members", "ETCDCTL_ENDPOINTS")
	envFlag(fs, textValue(&f.files.CA, "file"), "cacert", "CA bundle that verifies the members", "ETCDCTL_CACERT")
	envFlag(fs, textValue(&f.files.Cert, "file"), "cert", "client certificate", "ETCDCTL_CERT")
	envFlag(fs, textValue(&f.files.Key, "file"), "key", "key of the client certificate", "ETCDCTL_KEY")
	envFlag(fs, textValue(&f.user, "name"), "user", "user with the root role; the password is read from $"+envPrefix+"PASSWORD", "ETCDCTL_USER")
	envFlag(fs, textValue(&f.passwordFile, "file"), "password-file", "read the password from this file instead, again for each connection",
		"ETCDCTL_PASSWORD_FILE")
}

func (a *app) clientConfig(f *clusterFlags) (client.Config, error) {
	cfg := client.Config{Endpoints: f.endpoints, Logger: zap.NewNop()}
	named := f.set.Changed("endpoints") || a.Getenv(envPrefix+"ENDPOINTS") != ""
	if a.Getenv("ETCDCTL_CONTEXT") != "" && !named { // otherwise it would back up another cluster than quoinctl shows
		return cfg, cli.Usagef("ETCDCTL_CONTEXT is set, but %s does not read contexts; specify --endpoints and the credentials", program)
	}
	if (f.files.Cert == "") != (f.files.Key == "") {
		return cfg, cli.Usagef("--cert and --key must be set together")
	}
	if f.files.CA != "" || f.files.Cert != "" {
		store, err := tlsfiles.Open(tlsfiles.Options{
			Files: f.files, Base: &tls.Config{MinVersion: tls.VersionTLS12},
			Trouble: func(err error) { a.log.Warn("failed to load a TLS file", zap.Error(err)) },
		})
		if err != nil {
			return cfg, err
		}
		cfg.TLS, cfg.GetTLS = store.Client(), store.Client
	}
	probe, err := client.New(cfg) // without a user, it only checks the endpoints' syntax
	if err != nil {
		return cfg, cli.Usagef("--endpoints: %w", err)
	}
	_ = probe.Close()
	if f.user == "" {
		return cfg, nil
	}
	if f.passwordFile != "" {
		cfg.Username = f.user
		if cfg.Password, err = input.ReadPassword(f.passwordFile); err != nil {
			return cfg, cli.Usagef("--password-file: %w", err)
		}
		return cfg, nil
	}
	cfg.Username, cfg.Password = f.user, input.Secret(cmp.Or(a.Getenv(envPrefix+"PASSWORD"), a.Getenv("ETCDCTL_PASSWORD")))
	if cfg.Password == "" && !f.set.Changed("user") {
		cfg.Username, cfg.Password, _ = strings.Cut(f.user, ":")
	}
	if cfg.Password == "" {
		return cfg, cli.Usagef("--user needs the password in %sPASSWORD; on the command line, other users could read it", envPrefix)
	}
	return cfg, nil
}
