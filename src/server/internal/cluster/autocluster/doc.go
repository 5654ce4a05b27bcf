// Package autocluster implements --initial-cluster-state=auto: members with the same flags bootstrap, join, leave and shut down in a
// safe order, without an operator.
//
// --initial-cluster lists every member that may exist, and the first N of them should form the cluster. Each process serves a Report
// on its peer port from its start on. All decisions are functions of those reports, and none is remembered.
//
//	find.go     a member without data bootstraps, takes its place in the cluster, or waits
//	plan.go     the leader adds, promotes or removes one member
//	drain.go    a member that is told to stop waits while the quorum needs it
//	removed.go  a removed member sets its data aside and starts over
//
// Members read N from a file, so for a while they may disagree about it. That is safe for three reasons:
//
//   - Only the first listed member bootstraps, and only if the first N report that they are empty and agree on the cluster ID.
//   - A member joins when its own N includes it.
//   - A member is removed when no N includes it. The N of a member that is shutting down does not count, because Kubernetes no longer
//     updates its file.
package autocluster
