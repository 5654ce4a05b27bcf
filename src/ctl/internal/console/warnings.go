package console

import (
	"slices"
	"strings"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/valueview"
)

const (
	// kubernetesPrefix is the API server's default --etcd-prefix.
	kubernetesPrefix  = "/registry/"
	kubernetesWarning = "Keys below " + kubernetesPrefix + " belong to Kubernetes. A direct change bypasses the API server's validation, " +
		"admission and finalizers, and can break the Kubernetes cluster. Use kubectl if you can."
	// maxWarnings bounds the warnings of one preview, apart from the one about Kubernetes.
	maxWarnings = 5
)

func belongsToKubernetes(key string) bool { return strings.HasPrefix(key, kubernetesPrefix) }

// warnOfKubernetes adds that warning once, before all others.
func (c *change) warnOfKubernetes() {
	if !slices.Contains(c.Warnings, kubernetesWarning) {
		c.Warnings = slices.Insert(c.Warnings, 0, kubernetesWarning)
	}
}

// warnOfWrite adds the warnings for a write that replaces the value before. If the change has several keys, they name the key.
func (c *change) warnOfWrite(w write, before []byte, several bool) {
	if belongsToKubernetes(w.key) {
		c.warnOfKubernetes()
	}
	if w.delete || c.formatWarnings > maxWarnings {
		return
	}
	switch warning := valueview.Breaks(before, []byte(w.value)); {
	case warning == "":
		return
	case c.formatWarnings == maxWarnings:
		c.Warnings = append(c.Warnings, "Further values change their format too.")
	case several:
		c.Warnings = append(c.Warnings, label(w.key)+": "+warning)
	default:
		c.Warnings = append(c.Warnings, warning)
	}
	c.formatWarnings++
}

// coversKubernetes reports whether a prefix is below that of Kubernetes, or includes keys that are.
func (r *request) coversKubernetes(prefix string, revision int64) (bool, error) {
	if !strings.HasPrefix(kubernetesPrefix, prefix) {
		return belongsToKubernetes(prefix), nil
	}
	resp, err := r.get(r.ctx, kubernetesPrefix, client.WithPrefix(), client.WithCountOnly(), client.WithRev(revision))
	return resp.GetCount() > 0, err
}
