package command

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"quoin.dev/api/version"
	"quoin.dev/backup/internal/agent"
	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/rebuild"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/plain"
)

// backupFlags are the flags that run and once share.
type backupFlags struct {
	archive archiveFlags
	cluster clusterFlags
	agent   agent.Agent
}

func (f *backupFlags) define(fs *pflag.FlagSet) {
	f.archive.defineURL(fs, "to")
	f.cluster.define(fs, "127.0.0.1:2379")
	defineTempDir(fs, &f.agent.TempDir)
	envFlag(fs, listValue(&f.archive.identities), "age-identity", "files with age secret keys, for encrypting and verifying backups")
	envFlag(fs, listValue(&f.archive.recipients), "age-recipient", "age public keys to encrypt backups with")
	envFlag(fs, rateValue(&f.agent.MaxBytesPerSecond), "max-rate", "rate limit for making and reading back full copies, such as 50MB/s (default: no limit)")
	var rules []string
	envFlag(fs, &value{kind: listKind, parse: func(text string) (err error) {
		rules = append(rules, text)
		f.agent.Keep, err = catalog.ParsePolicy(strings.Join(rules, ","))
		return err
	}}, "keep", "retention rules, AGE:INTERVAL; without them nothing is deleted")
}

const keepHelp = "--keep 7d:1h,90d:1d keeps one full copy per hour for 7 days and one per day for 90 days.\n" +
	"Increments are kept for the shortest AGE, here 7 days. The last three verified copies are kept\n" +
	"at any age; in a full destination, only the last one."

// setUp completes f.agent.
func (a *app) setUp(ctx context.Context, f *backupFlags, metrics prometheus.Registerer) (err error) {
	g := &f.agent
	g.Log, g.Metrics, g.TempDir = a.log, agent.NewMetrics(metrics), cmp.Or(g.TempDir, rebuild.DefaultWorkDir())
	if len(f.archive.identities)+len(f.archive.recipients) == 0 {
		if err := a.checkEncryptionVariables(); err != nil {
			return err
		}
	}
	if g.Cluster, err = a.clientConfig(&f.cluster); err != nil {
		return err
	}
	if g.Cluster.Username != "" {
		g.PasswordFile = f.cluster.passwordFile
	}
	if g.Archive, err = f.archive.open(ctx); err != nil {
		return err
	}
	if err := rebuild.WithWorkDir(g.TempDir, func(string) error { return nil }); err != nil {
		return fmt.Errorf("%w: set --temp-dir to a writable directory with enough free space for the database", err)
	}
	return nil
}

func (a *app) runCommand() *cobra.Command {
	var f backupFlags
	var metricsAddr string
	cmd := &cobra.Command{
		Use:   "run --to URL",
		Short: "Back up continuously",
		Long: "Makes a full copy, and then stores every change in increments. Each full copy, and the increments that lead to it, are read\n" +
			"back, restored and compared with the cluster's hash. After a restart it resumes from the last backup. Several instances\n" +
			"may run at once.\n\n" + keepHelp,
		Example: cli.Examples(program, "run --to /var/backups/quoin --keep 7d:1h,90d:1d",
			"run --to s3://backups/prod --age-identity backup.key --metrics-addr 127.0.0.1:2382"),
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			registry := prometheus.NewRegistry()
			if err := a.setUp(cmd.Context(), &f, registry); err != nil {
				return err
			}
			if metricsAddr != "" {
				server, err := a.serveMetrics(metricsAddr, registry, f.agent.Ready)
				if err != nil {
					return fmt.Errorf("--metrics-addr: %w", err)
				}
				defer server.Close()
			}
			a.log.Info("starting", zap.String("version", version.Product), zap.Stringer("to", f.agent.Archive.Store),
				zap.String("keep", cmp.Or(cmd.Flag("keep").Value.String(), "everything")), zap.Strings("encrypted-to", f.agent.Archive.Keyring.Keys().Fingerprints))
			if len(f.agent.Keep) == 0 {
				a.log.Warn("no retention is set, so backups will fill the destination; set --keep or QUOIN_BACKUP_KEEP")
			}
			return f.agent.Run(cmd.Context())
		},
	}
	fs := cmd.Flags()
	f.define(fs)
	envFlag(fs, durationValue(&f.agent.Every, "10s"), "every", "time between increments")
	envFlag(fs, durationValue(&f.agent.FullEvery, "1h"), "full-every", "longest time between full copies")
	envFlag(fs, durationValue(&f.agent.LeasesEvery, "10m"), "leases-every", "time between checks for changed leases; a change triggers a full copy")
	fs.BoolVar(&f.agent.FailFast, "fail-fast", true, "exit if the cluster or the destination refuses the first backup, instead of retrying")
	envFlag(fs, textValue(&metricsAddr, "host:port"), "metrics-addr", "address on which to serve /metrics, /livez and /readyz")
	return cmd
}

func (a *app) serveMetrics(addr string, registry *prometheus.Registry, ready func() error) (*http.Server, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok\n") })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := ready(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		_, _ = io.WriteString(w, "ok\n")
	})
	server := &http.Server{Handler: mux, ReadTimeout: time.Minute, WriteTimeout: time.Minute}
	go func() { _ = server.Serve(l) }() // it ends with Close
	a.log.Info("serving metrics", zap.Stringer("address", l.Addr()))
	return server, nil
}

func (a *app) onceCommand() *cobra.Command {
	var f backupFlags
	var verify bool
	cmd := &cobra.Command{
		Use:   "once --to URL",
		Short: "Make and verify one full copy",
		Long:  "Makes one full copy, reads it back, restores it to a temporary directory and compares its hash with the cluster's.\n\n" + keepHelp,
		Example: cli.Examples(program,
			"once --to /var/backups/quoin",
			"once --to gs://backups/prod --endpoints https://node1:2379 --cacert ca.crt --keep 30d"),
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := a.setUp(cmd.Context(), &f, nil); err != nil {
				return err
			}
			c, err := f.agent.Once(cmd.Context(), verify)
			if c != nil {
				plain.Fprintf(a.Stdout, "Stored full copy %s: revision %d, %s, %s.\nVerification: %s.\n",
					c.ID(), c.Last, count(c.KeyCount, "key"), human.Bytes(uint64(c.Bytes)), lastVerification(c).outcome())
			}
			return err
		},
	}
	f.define(cmd.Flags())
	cmd.Flags().BoolVar(&verify, "verify", true, "verify the copy; if false, --keep deletes nothing")
	return cmd
}
