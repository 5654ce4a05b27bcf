package main

// The rows of the Kubernetes workload.
const (
	kubeFixedRow  = "kube-nodes"
	kubeSearchRow = "kube-max"
	kubeSizingRow = "kube-sizing"
)

// kubeScenes run the workload of package kubeload. Each trial starts its own cluster.
func kubeScenes() []scene {
	of := func(name, help string) scene {
		return scene{name: name, trials: true, extra: true, rows: []row{{name: name, help: help, kind: kindTrials}}}
	}
	fixed := of(kubeFixedRow, "the Kubernetes workload of -nodes nodes on three members")
	search := of(kubeSearchRow, "the largest number of nodes at which that workload stays within its limits")
	sizing := of(kubeSizingRow, "CPU, memory and disk of a member of A under that workload, for each size of -sizing")
	search.once, sizing.once, sizing.solo = true, true, true
	return []scene{fixed, search, sizing}
}
