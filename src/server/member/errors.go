package member

import (
	"errors"

	"quoin.dev/server/errs"
	"quoin.dev/server/internal/base/health"
	"quoin.dev/server/internal/cluster/clusterversion"
	"quoin.dev/server/internal/cluster/reconfig"
	"quoin.dev/server/internal/consensus/leadership"
	"quoin.dev/server/internal/data/snapshotter"
	"quoin.dev/server/internal/request/proposal"
	"quoin.dev/server/internal/safety/compare"
	"quoin.dev/server/internal/safety/fence"
	"quoin.dev/server/internal/safety/miswired"
	"quoin.dev/storage/backend"
)

// Errors of a request that was rejected before it entered the log.
var (
	ErrRequestTooLarge = proposal.ErrRequestTooLarge
	ErrTooManyRequests = proposal.ErrTooManyRequests
)

// Errors after which the outcome of a request is unknown.
var (
	ErrTimeout               = errs.ErrTimeout
	ErrTimeoutLeaderFail     = errs.ErrTimeoutLeaderFail
	ErrTimeoutConnectionLost = errs.ErrTimeoutConnectionLost
	ErrStopped               = errs.ErrStopped
)

// Reasons why clients should use another member.
var (
	// ErrDiskStalled means that the disk hangs, or is far slower than those of the peers. It clears when the disk has recovered.
	ErrDiskStalled = health.ErrDiskStalled
	// ErrDamaged means that this member found damage in its files and has reported it as fatal. Its next start repairs them.
	ErrDamaged = health.ErrDamaged
	// ErrDiffers means that this member's data differs from its peers'. Disarming the alarm or installing a snapshot clears it.
	ErrDiffers = errs.ErrDiffers
	// ErrOtherCluster means that there is no leader because voters belong to another cluster. An election clears it.
	ErrOtherCluster = miswired.ErrOtherCluster
	// ErrRejoining means that the data directory was emptied or rolled back. It clears when the member has caught up and votes again.
	ErrRejoining = fence.ErrRejoining
	// ErrDiverged means that this member has data that its peers lack or contradict. An operator has to choose between them.
	ErrDiverged = fence.ErrDiverged
	// ErrUnconfirmed means that a peer has other data, and too few members respond to tell which is right. It clears when they do.
	ErrUnconfirmed = compare.ErrUnconfirmed
)

// ErrStartOver is a fatal error after which the caller should stop the member and start it again.
var ErrStartOver = errors.New("member: this member lost its data and bootstrapped before its cluster reached it; it rejoins at its next start")

// Errors of membership changes.
var (
	// ErrNotEnoughStarted means that the members that have ever started would not be a quorum. Start or remove the others first.
	ErrNotEnoughStarted = errs.ErrNotEnoughStarted
	// ErrUnhealthy means that the members connected for at least five seconds would not be a quorum.
	ErrUnhealthy = reconfig.ErrUnhealthy
	// ErrLearnerNotReady means that the learner is disconnected or has less than 90% of the leader's log.
	ErrLearnerNotReady = errs.ErrLearnerNotReady
)

// Errors of MoveLeader.
var (
	// ErrNotLeader means that the request must be sent to the leader.
	ErrNotLeader = errs.ErrNotLeader
	// ErrBadTransferee means that the target is unknown or a learner.
	ErrBadTransferee = leadership.ErrBadTransferee
	// ErrTransferTimeout means that the target did not take over in time. It may be down or behind.
	ErrTransferTimeout = leadership.ErrTransferTimeout
)

// Errors of a downgrade.
var (
	// ErrDowngradeFormat means that the target is not a version such as "3.6" or "3.6.1".
	ErrDowngradeFormat = clusterversion.ErrDowngradeFormat
	// ErrDowngradeTarget means that the target is not the minor version just before the cluster version.
	ErrDowngradeTarget = clusterversion.ErrDowngradeTarget
	// ErrDowngradeRuns means that a downgrade is already in progress. Finish or cancel it.
	ErrDowngradeRuns = clusterversion.ErrDowngradeRuns
	// ErrNoClusterVersion means that the leader has not set the cluster version yet. Retry in a few seconds.
	ErrNoClusterVersion = clusterversion.ErrNoClusterVersion
)

// Errors of maintenance.
var (
	// ErrDefragmenting is not returned: overlapping defragmentations wait their turn.
	ErrDefragmenting = backend.ErrDefragmenting
	// ErrTooManySnapshots means that there is no memory for another download.
	ErrTooManySnapshots = errors.New("etcdserver: too many snapshot downloads in progress; retry when one has finished")
	// ErrNoData means that a snapshot was refused because the member has never had a leader and is empty.
	ErrNoData = snapshotter.ErrNoData
)
