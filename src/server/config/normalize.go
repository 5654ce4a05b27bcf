package config

import (
	"slices"
	"strings"

	"quoin.dev/server/audit"
	"quoin.dev/server/logging"
)

// normalizeCase converts enumerated values to their canonical case, so that INFO means info and STDERR is not a file name. It
// leaves unknown values for Validate to reject.
func (c *Config) normalizeCase() {
	for _, w := range []struct {
		text    *string
		allowed []string
	}{
		{&c.Logging.Logger, []string{"zap"}},
		{&c.Logging.Level, []string{"debug", "info", "warn", "error", "panic", "fatal"}},
		{&c.Logging.Format, []string{"json", "console"}},
		{(*string)(&c.Audit.Level), []string{string(audit.LevelDenied), string(audit.LevelWrites), string(audit.LevelAll)}},
		{&c.Audit.Path, []string{audit.Stderr}},
		{&c.Metrics, []string{"basic", "extensive"}},
		{&c.Compaction.Mode, []string{CompactionModePeriodic, CompactionModeRevision, CompactionModeQuota}},
		{&c.Storage.FreelistType, []string{"array", "map"}},
		{&c.Security.TLSMinVersion, []string{"TLS1.2", "TLS1.3"}},
		{&c.Security.TLSMaxVersion, []string{"TLS1.2", "TLS1.3"}},
	} {
		fold(w.text, w.allowed)
	}
	for i := range c.Logging.Outputs {
		fold(&c.Logging.Outputs[i], []string{logging.OutputDefault, logging.OutputStderr, logging.OutputStdout, logging.OutputJournal})
	}
	c.Security.AuthToken = foldAuthToken(c.Security.AuthToken)
}

func fold(text *string, allowed []string) {
	if i := slices.IndexFunc(allowed, func(word string) bool { return strings.EqualFold(word, *text) }); i >= 0 {
		*text = allowed[i]
	}
}

var signMethods = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "HS256", "HS384", "HS512", "EdDSA"}

// foldAuthToken normalizes the case of "jwt,sign-method=RS256,...". It leaves paths unchanged.
func foldAuthToken(text string) string {
	parts := strings.Split(text, ",")
	parts[0] = strings.ToLower(parts[0])
	for i, part := range parts[1:] {
		key, value, ok := strings.Cut(part, "=")
		if !ok {
			continue
		}
		if key = strings.ReplaceAll(strings.ToLower(key), "_", "-"); key == "sign-method" {
			fold(&value, signMethods)
		}
		parts[i+1] = key + "=" + value
	}
	return strings.Join(parts, ",")
}
