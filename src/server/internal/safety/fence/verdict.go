package fence

// A verdict is the result of one function in judge.go. README.md has the evidence and the action for each, and testdata
// has examples.
type verdict string

const (
	// judgeOrder
	reportOvertaken verdict = "report-overtaken"
	reportLatest    verdict = "report-latest"

	// judgeHistory
	diverged    verdict = "diverged"
	keptApart   verdict = "kept-apart"
	sameHistory verdict = "same-history"

	// judgeSplit
	accidentalCluster verdict = "accidental-cluster"
	noSplit           verdict = "no-split"

	// judgeConflict
	vindicated     verdict = "vindicated"
	conflictStands verdict = "conflict-stands"

	// judgeSelf
	blankWitness    verdict = "blank-witness"
	selfLost        verdict = "self-lost"
	selfServedSince verdict = "self-served-since"
	selfIntact      verdict = "self-intact"

	// judgeRecord
	recordOutlived verdict = "record-outlived"
	recordStands   verdict = "record-stands"

	// judgePeer
	peerReportsLoss verdict = "peer-reports-loss"
	peerOutdated    verdict = "peer-outdated"
	peerLost        verdict = "peer-lost"
	peerUnverified  verdict = "peer-unverified"
	peerIntact      verdict = "peer-intact"

	// judgeAdmission
	withheld verdict = "withheld"
	admitted verdict = "admitted"

	// judgeRoster
	rosterIgnored verdict = "roster-ignored"
	selfEmptied   verdict = "self-emptied"
	restoredAlone verdict = "restored-alone"
	trusted       verdict = "trusted"
)
