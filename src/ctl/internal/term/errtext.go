package term

import "strings"

// This file adds advice to error messages.

// WithHints appends advice to known error messages, which it recognizes by their last words.
func WithHints(text string) string { return hints.Replace(text) }

var hints = strings.NewReplacer(
	"signed by unknown authority", "signed by unknown authority; set --cacert to the CA that signed it",
	"certificate required", "certificate required; set --cert and --key",
	"etcdserver: unhealthy cluster", "etcdserver: unhealthy cluster; too few voting members have a working disk and have been connected for 5s "+
		"to keep a quorum after this change; run `quoinctl status`, and first repair or remove any member that is down or stalled",
)
