package console

import (
	"slices"
	"strings"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/keys"
	"quoin.dev/ctl/internal/valueview"
)

// maxWarnings bounds the warnings of one preview, apart from the one about Kubernetes.
const maxWarnings = 5

// warnOfKubernetes adds that warning once, before all others.
func (c *change) warnOfKubernetes() {
	if !slices.Contains(c.Warnings, keys.KubernetesWarning) {
		c.Warnings = slices.Insert(c.Warnings, 0, keys.KubernetesWarning)
	}
}

// warnOfWrite adds the warnings for a write that replaces the value before. If the change has several keys, they name the key.
func (c *change) warnOfWrite(w keys.Write, before []byte, several bool) {
	if keys.BelongsToKubernetes(w.Key) {
		c.warnOfKubernetes()
	}
	if w.Delete || c.formatWarnings > maxWarnings {
		return
	}
	switch warning := valueview.Breaks(before, []byte(w.Value)); {
	case warning == "":
		return
	case c.formatWarnings == maxWarnings:
		c.Warnings = append(c.Warnings, "Further values change their format too.")
	case several:
		c.Warnings = append(c.Warnings, label(w.Key)+": "+warning)
	default:
		c.Warnings = append(c.Warnings, warning)
	}
	c.formatWarnings++
}

// coversKubernetes reports whether a prefix is below that of Kubernetes, or includes keys that are.
func (r *request) coversKubernetes(prefix string, revision int64) (bool, error) {
	if !strings.HasPrefix(keys.KubernetesPrefix, prefix) {
		return keys.BelongsToKubernetes(prefix), nil
	}
	resp, err := r.get(r.ctx, keys.KubernetesPrefix, client.WithPrefix(), client.WithCountOnly(), client.WithRev(revision))
	return resp.GetCount() > 0, err
}
