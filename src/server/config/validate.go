package config

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"

	"quoin.dev/server/token"
)

// minMemoryBudgetBytes is the least with which a member works.
const minMemoryBudgetBytes = 64 << 20

// Validate refuses settings that contradict each other, or that no member could run with. Whether --initial-cluster fits
// this member is not checked here: it only matters for a member without data, so the bootstrap does it.
func (c *Config) Validate() error {
	checks := []func() error{
		c.validateLogging,
		c.validateURLs,
		c.validateDirs,
		c.validateBootstrapFlags,
		c.validateAuto,
		c.validateTiming,
		c.validateLimits,
		c.Features.validate,
		c.Security.validate,
		c.validateTLSNeeded,
		c.validateAuth,
	}
	for _, check := range checks {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

func (c *Config) validateLogging() error {
	err := c.Logging.Check()
	if err != nil && strings.Contains(err.Error(), "config-json") {
		return withHint(err, jsonForm)
	}
	return err
}

// flagURLs is the value of a flag that lists URLs.
type flagURLs struct {
	flag string
	urls []url.URL
}

func (c *Config) listenURLs() []flagURLs {
	return []flagURLs{
		{"listen-peer-urls", c.ListenPeerURLs},
		{"listen-client-urls", c.ListenClientURLs},
		{"listen-client-http-urls", c.ListenClientHTTPURLs},
		{"listen-metrics-urls", c.ListenMetricsURLs},
	}
}

func (c *Config) validateURLs() error {
	for _, list := range c.listenURLs() {
		for _, u := range list.urls {
			if err := checkBind(u); err != nil {
				return fmt.Errorf("--%s: %w", list.flag, err)
			}
		}
	}
	if err := checkHost(c.Cluster.InitialAdvertisePeerURLs); err != nil {
		return fmt.Errorf(`--initial-advertise-peer-urls must be "host:port" (%w)`, err)
	}
	if err := checkHost(c.Cluster.AdvertiseClientURLs); err != nil {
		return fmt.Errorf(`--advertise-client-urls must be in the format "host:port", "unix:/path/to/socket" or "unixs:/path/to/socket" (%w)`, err)
	}
	return nil
}

// checkBind requires an IP address or localhost, because a host name may resolve to another interface after a restart.
func checkBind(u url.URL) error {
	switch u.Scheme {
	case "unix", "unixs":
		return nil
	}
	host := u.Hostname()
	ip, err := netip.ParseAddr(host)
	if err == nil && ip.Is6() && ip.IsLinkLocalUnicast() && ip.Zone() == "" {
		return fmt.Errorf("a link-local address requires an interface name: %s://[%s%%eth0]:%s", u.Scheme, host, u.Port())
	}
	if err != nil && !strings.EqualFold(host, "localhost") {
		return fmt.Errorf("expected IP in URL for binding (%s); use a local IP address, or 0.0.0.0 or [::] for all interfaces", u.String())
	}
	if u.Port() == "" {
		return nil // see tolerateURLs
	}
	return checkPort(u)
}

// checkPort requires a port. An unset variable in the URL can leave it empty, and the system would then pick a random one.
func checkPort(u url.URL) error {
	if _, err := strconv.ParseUint(u.Port(), 10, 16); err != nil {
		return fmt.Errorf("expected a port from 1 to 65535 at the end of %s", u.String())
	}
	return nil
}

// checkHost requires a host that others can dial.
func checkHost(urls []url.URL) error {
	for _, u := range urls {
		if u.Scheme != "http" && u.Scheme != "https" {
			continue
		}
		if u.Hostname() == "" {
			return fmt.Errorf("unexpected empty host (%s)", u.String())
		}
	}
	return nil
}

func (c *Config) validateDirs() error {
	if c.WALDir == "" {
		return nil
	}
	wal := filepath.Clean(c.WALDir)
	for _, taken := range []string{c.DataDir, c.MemberDir(), c.SnapDir()} {
		if wal == filepath.Clean(taken) {
			return fmt.Errorf("--wal-dir must be a dedicated directory, not %s", taken)
		}
	}
	return nil
}

func (c *Config) validateBootstrapFlags() error {
	if c.Discovery.Fallback == "proxy" {
		return errors.New(`v2 proxy is deprecated, and --discovery-fallback can't be configured as "proxy"`)
	}
	if err := c.checkDiscovery(); err != nil {
		return err
	}
	if err := c.checkAdvertised(); err != nil && !c.emptyClientURLs {
		return err
	}
	if s := c.Cluster.InitialClusterState; s != ClusterStateNew && s != ClusterStateExisting && s != ClusterStateAuto {
		return fmt.Errorf("--initial-cluster-state must be %q, %q or %q (got %q)", ClusterStateNew, ClusterStateExisting, ClusterStateAuto, s)
	}
	if c.Cluster.InitialClusterState == ClusterStateAuto {
		return c.bootstrapErr // such a member needs the list at every start
	}
	return nil
}

func (c *Config) checkAdvertised() error {
	if c.ConfigFile == "" && c.explicit["listen-client-urls"] && !c.explicit["advertise-client-urls"] {
		return errors.New("--advertise-client-urls is required when --listen-client-urls is set explicitly")
	}
	return nil
}

func (c *Config) validateTiming() error {
	heartbeat, election := c.Raft.HeartbeatInterval, c.Raft.ElectionTimeout
	switch {
	case heartbeat <= 0:
		return fmt.Errorf("--heartbeat-interval must be >0 (set to %dms)", heartbeat.Milliseconds())
	case election <= 0:
		return fmt.Errorf("--election-timeout must be >0 (set to %dms)", election.Milliseconds())
	case 5*heartbeat > election:
		return fmt.Errorf("--election-timeout[%dms] should be at least as 5 times as --heartbeat-interval[%dms]", election.Milliseconds(), heartbeat.Milliseconds())
	case election > maxElectionTimeout:
		return fmt.Errorf("--election-timeout[%dms] is too long, and should be set less than %dms", election.Milliseconds(), maxElectionTimeout.Milliseconds())
	case c.Storage.CorruptCheckTime < 0:
		return fmt.Errorf("--corrupt-check-time must not be negative (set to %s)", c.Storage.CorruptCheckTime)
	case c.Storage.ScrubInterval < 0:
		return fmt.Errorf("--scrub-interval must not be negative (set to %s)", c.Storage.ScrubInterval)
	}
	if t := c.Storage.CompactHashCheckTime; t <= 0 && c.Features[FeatureCompactHashCheck] {
		return fmt.Errorf("--compact-hash-check-time must be >0 (set to %s)", t)
	}
	return nil
}

func (c *Config) validateLimits() error {
	switch {
	case c.Limits.MaxLearners < 0:
		return fmt.Errorf("--max-learners must not be negative (set to %d)", c.Limits.MaxLearners)
	case c.Limits.MaxApplyLag == 0:
		return errors.New("--max-apply-lag must be >0")
	case c.Limits.MaxRequestBytes == 0:
		return errors.New("--max-request-bytes must be >0")
	case c.Limits.MemoryBudgetBytes != 0 && c.Limits.MemoryBudgetBytes < minMemoryBudgetBytes:
		return fmt.Errorf("--memory-budget-bytes must be 0 or at least %d (set to %d)", minMemoryBudgetBytes, c.Limits.MemoryBudgetBytes)
	case c.MemoryMlock && runtime.GOOS == "windows":
		return errors.New("--memory-mlock is not supported on Windows")
	case c.Tracing.Enabled && (c.Tracing.SamplingRate < 0 || c.Tracing.SamplingRate > 1_000_000):
		return fmt.Errorf("--distributed-tracing-sampling-rate must be between 0 and 1000000 (set to %d)", c.Tracing.SamplingRate)
	}
	return nil
}

func (c *Config) validateAuth() error {
	if _, err := token.Parse(c.Security.AuthToken); err != nil {
		return fmt.Errorf("--auth-token: %w", err)
	}
	if c.Audit.Path == "" {
		return nil
	}
	return c.Audit.Check()
}
