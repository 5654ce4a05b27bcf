package clientcheck

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"quoin.dev/quoin/robustness/history"
)

// Rule is a type of finding.
type Rule struct {
	Name, What string
	// Fails means that a finding fails the run, unless it has a doubt.
	Fails bool
}

var (
	deadConnection   = Rule{"dead-connection", "a request or watch stays on a dead connection", true}
	deadWatch        = Rule{"dead-watch", "a watch ends and is never resumed", true}
	leakedWatch      = Rule{"leaked-watch", "a watch is opened again, and the old one is never closed", true}
	missedEvent      = Rule{"missed-event", "a watch skips revisions, and the keys are not read again", true}
	lostRegistration = Rule{"lost-registration", "a key or a lock expires and never comes back", true}
	retryStorm       = Rule{"retry-storm", "a request is retried without a backoff", true}
	stoppedRequests  = Rule{"stopped-requests", "a regular read or write no longer succeeds", true}
	splitBrain       = Rule{"split-brain", "a leader keeps writing after it has lost its lock", true}
	staleWatch       = Rule{"stale-watch", "a watch stays on a member that is cut off", false}
	watchGap         = Rule{"watch-gap", "a change between a read and its watch could be missed", false}
	growth           = Rule{"growth", "watches, leases or connections pile up after faults", false}
	slowRecovery     = Rule{"slow-recovery", "a recovery takes more than 10 s", false}
	doubleWrite      = Rule{"double-write", "a write seems to be applied twice", false}
	restarted        = Rule{"restarted", "the service exits, and relies on its supervisor", false}
)

// Rules returns all types of findings, the most serious first.
func Rules() []Rule {
	return []Rule{
		splitBrain, deadConnection, deadWatch, leakedWatch, missedEvent, lostRegistration, retryStorm, stoppedRequests,
		doubleWrite, staleWatch, watchGap, growth, slowRecovery, restarted,
	}
}

const (
	// slowAfter is how long a recovery may take without a warning. Only the time without a fault counts.
	slowAfter = 10 * time.Second
	// maxPerRule bounds the findings of one rule, since one bug can affect thousands of keys.
	maxPerRule = 3
)

type finding struct {
	rule                         Rule
	since                        time.Duration
	fault                        *Fault
	key, evidence, remedy, doubt string
	// root identifies the cause within the fault, or is empty if the traffic shows only that the cluster was unavailable.
	root string
	// chosenBy is set if the application stopped something without having seen an error, and is the latest time at which it did.
	chosenBy time.Duration
}

func (f finding) certain() bool { return f.rule.Fails && f.doubt == "" }

// explains reports whether another finding is only a consequence of the same cause.
func (f finding) explains(other finding) bool {
	sameCause := f.rule == deadConnection || other.root == "" || other.root == f.root
	return f.rule.Fails && other.rule.Fails && f.rule != splitBrain && f.fault != nil && f.fault == other.fault && sameCause
}

// record keeps the first finding of each rule and key.
func (c *instance) record(findings ...finding) {
	for _, f := range findings {
		if !c.policy.Ignore.match(f) { // It must not take the place of another key.
			c.recorded = appendDistinct(c.recorded, f)
		}
	}
}

func appendDistinct(list []finding, f finding) []finding {
	n := 0
	for _, other := range list {
		if other.rule != f.rule || other.doubt != "" && f.doubt == "" { // A warning must not displace a failure.
			continue
		}
		n++
		if other.key == f.key || n == maxPerRule {
			return list
		}
	}
	return append(list, f)
}

// recovered warns if a recovery that is complete now was slow. what is a clause, such as "the watch was resumed".
func (c *instance) recovered(key, what string, since time.Duration, fault *Fault) {
	if healthy := c.healthySince(since); healthy >= slowAfter && fault != nil {
		c.record(finding{
			rule: slowRecovery, key: key, since: since, fault: fault,
			evidence: fmt.Sprintf("%s after %s, and the cluster was healthy for %s of that.", what, seconds(c.now-since), seconds(healthy)),
			remedy:   "Lower the client's timeouts, its keepalive time or its maximum backoff.",
		})
	}
}

// unrecovered returns what the application has not recovered yet.
func (c *instance) unrecovered() []finding {
	return slices.Concat(c.deadWatches(), c.closedWatches(), c.missedEvents(), c.lostRegistrations(), c.deadConnections(),
		c.stoppedRequests(), c.busyLoops(), c.leakedWatches())
}

// warnings returns the other findings that depend on the current state.
func (c *instance) warnings() []finding {
	return slices.Concat(c.possibleGaps(), c.growing(), c.lateWrites())
}

// Unrecovered returns the findings that the application can still avoid.
func (c *Checker) Unrecovered() []history.ClientFinding {
	defer c.lock()()
	return c.exportAll((*instance).unrecovered)
}

// Findings returns all findings, with those that fail a run first. It omits what the application has had less than grace to recover.
func (c *Checker) Findings(grace time.Duration) []history.ClientFinding {
	defer c.lock()()
	return c.exportAll(func(one *instance) []finding { return slices.Concat(one.overdue(grace), one.recorded, one.warnings()) })
}

func (c *instance) overdue(grace time.Duration) []finding {
	return slices.DeleteFunc(c.unrecovered(), func(f finding) bool { return c.healthySince(f.since) < grace })
}

// Overdue reports whether a finding that fails the run has outlasted the time for recovery.
func (c *Checker) Overdue(recovery time.Duration) bool {
	defer c.lock()()
	list := c.exportAll(func(one *instance) []finding { return one.overdue(recovery) })
	return c.now-c.lastHealed() >= recovery && len(list) > 0 && list[0].Fails
}

// exportAll returns findings of all instances, with those that fail a run first.
func (c *Checker) exportAll(findings func(*instance) []finding) []history.ClientFinding {
	list := gather(c, func(one *instance) []history.ClientFinding { return one.export(findings(one)) })
	slices.SortStableFunc(list, history.ClientFinding.CompareSeverity)
	return list
}

func (c *instance) export(findings []finding) (list []history.ClientFinding) {
	findings = slices.DeleteFunc(findings, c.policy.Ignore.match)
	for i, f := range findings {
		if f.rule.Fails && f.fault == nil {
			findings[i].doubt = cmp.Or(f.doubt, "No fault explains it.")
		} else if f.rule.Fails {
			findings[i].doubt = cmp.Or(f.doubt, c.blind)
		}
	}
	rules := Rules()
	rank := func(f finding) []int { // A finding with a root comes before those that it explains.
		return []int{last(!c.policy.fails(f)), last(!f.certain()), last(f.root == ""), slices.Index(rules, f.rule)}
	}
	slices.SortFunc(findings, func(a, b finding) int {
		return cmp.Or(slices.Compare(rank(a), rank(b)), cmp.Compare(a.since, b.since), cmp.Compare(a.key, b.key), cmp.Compare(a.evidence, b.evidence))
	})
	for _, f := range merge(findings) {
		f = c.withRoles(f)
		if key := c.provokedBy(f); key != "" && c.policy.fails(f) {
			f.remedy += fmt.Sprintf(" The lab had just rewritten %s; if the service relies on being its only writer, add --no-writes.", quote(key))
		}
		if c.policy.fails(f) {
			f.remedy += " If this is intended, add --ignore " + c.policy.silencer(f, findings) + "."
		}
		list = append(list, history.ClientFinding{
			Name: f.rule.Name, Key: f.key, Instance: c.number, At: f.since, Fault: f.fault.label(),
			Evidence: f.evidence, Remedy: f.remedy, Doubt: f.doubt, Fails: c.policy.fails(f),
		})
	}
	return list
}

// last is a sort key that puts those for which a condition holds after the others.
func last(is bool) int {
	if is {
		return 1
	}
	return 0
}

// merge keeps the first finding of each cause, and adds the names of the others to its evidence.
func merge(findings []finding) (merged []finding) {
	affected := map[int][]string{}
	for _, f := range findings {
		switch i := slices.IndexFunc(merged, func(first finding) bool { return first.explains(f) }); {
		case i < 0:
			merged = appendDistinct(merged, f)
		case f.rule != merged[i].rule || f.key != merged[i].key:
			affected[i] = append(affected[i], strings.TrimSpace(f.rule.Name+" "+f.key))
		}
	}
	for i, keys := range affected {
		merged[i].evidence += " The fault also caused " + enumerate(slices.Compact(slices.Sorted(slices.Values(keys)))) + "."
	}
	return merged
}

// Explains reports whether a finding is evidence that a fault made a command fail.
func Explains(f history.ClientFinding) bool {
	harmful := slices.ContainsFunc(Rules(), func(r Rule) bool { return r.Name == f.Name && (r.Fails || r == doubleWrite) })
	return harmful && f.Fault != "" && f.Doubt == ""
}

// SameBug reports whether findings of two trials or instances are about the same mistake. The names in their keys may differ.
func SameBug(a, b history.ClientFinding) bool {
	subject := func(f history.ClientFinding) activity { return activity{key: cmp.Or(f.Key, f.Evidence)}.outline() }
	return a.Name == b.Name && a.Fails == b.Fails && (subject(a) == subject(b) || a.Name == restarted.Name)
}
