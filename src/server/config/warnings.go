package config

import (
	"strconv"
	"strings"

	"quoin.dev/server/token"
)

// warnOddSettings collects warnings about settings that are valid but may surprise the operator.
func (c *Config) warnOddSettings() {
	if c.explicit["max-snapshots"] {
		c.warn("--max-snapshots is deprecated in 3.6 and will be decommissioned in 3.8.")
	}
	if c.explicit["v2-deprecation"] && !c.Storage.DropV2 {
		c.warn("--v2-deprecation is deprecated and scheduled for removal in v3.8. The default value is enforced, ignoring user input.")
	}
	if c.Name == DefaultName {
		c.warn("it isn't recommended to use default name, please set a value for --name", "name", c.Name)
	}
	if c.Limits.MaxRequestBytes > maxEntryBytes {
		// One request is one raft entry. If the leader could not send it, nothing after it would commit either.
		c.warn("lowered --max-request-bytes to the largest raft entry that members can exchange", "max-request-bytes", strconv.Itoa(maxEntryBytes))
		c.Limits.MaxRequestBytes = maxEntryBytes
	}
	if c.Limits.MaxRequestBytes > recommendedMaxRequestBytes {
		c.warn("exceeded recommended request limit",
			"max-request-bytes", strconv.FormatUint(uint64(c.Limits.MaxRequestBytes), 10),
			"recommended-request-bytes", strconv.Itoa(recommendedMaxRequestBytes))
	}
	if c.Storage.QuotaBytes > recommendedMaxQuotaBytes {
		c.warn("backend quota exceeds the recommended maximum",
			"quota-backend-bytes", strconv.FormatInt(c.Storage.QuotaBytes, 10),
			"recommended-quota-bytes", strconv.FormatInt(recommendedMaxQuotaBytes, 10))
	}
	if c.Compaction.Mode == CompactionModeQuota && c.Storage.Quota() == 0 && c.Compaction.Period == 0 {
		c.warn("--auto-compaction-mode=quota never compacts because the quota is disabled; set --auto-compaction-retention or a quota")
	}
	if cost := c.Security.BcryptCost; cost < 4 || cost > 31 {
		c.warn("use default bcrypt cost instead of the invalid given cost", "given-cost", strconv.FormatUint(uint64(cost), 10), "default-cost", "10")
		c.Security.BcryptCost = 10
	}
	if c.Storage.UnsafeNoFsync {
		c.warn("fsync is disabled, so acknowledged writes can be lost if the machine fails; use this for testing only", "flag", "--unsafe-no-fsync")
	}
	c.warnFixedGates()
	if o, err := token.Parse(c.Security.AuthToken); err == nil && len(o.Unknown) > 0 {
		c.warn("unknown JWT options", "keys", strings.Join(o.Unknown, ","))
	}
}
