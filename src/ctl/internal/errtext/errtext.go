// Package errtext adds advice to error messages.
package errtext

import "strings"

// WithHints appends advice to known error messages, which it recognizes by their last words.
func WithHints(text string) string { return hints.Replace(text) }

var hints = strings.NewReplacer(
	"signed by unknown authority", "signed by unknown authority, --cacert has to name the one that issued it",
	"certificate required", "certificate required, give --cert and --key",
	"etcdserver: unhealthy cluster", "etcdserver: unhealthy cluster, most members have to be connected for 5 s before another change; `status` tells who is not",
)
