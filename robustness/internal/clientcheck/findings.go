package clientcheck

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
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
	deadWatch        = Rule{"dead-watch", "a watch that a fault ended is never resumed", true}
	missedEvent      = Rule{"missed-event", "a watch resumes beyond an event that was neither received nor read", true}
	lostRegistration = Rule{"lost-registration", "a key whose lease expired never comes back", true}
	deadConnection   = Rule{"dead-connection", "a request or watch stays on a dead connection", true}
	retryStorm       = Rule{"retry-storm", "a request is retried without a backoff", true}
	watchGap         = Rule{"watch-gap", "a change between a read and its watch could be missed", false}
	growth           = Rule{"growth", "watches, leases or connections grow with each fault", false}
	slowRecovery     = Rule{"slow-recovery", "a recovery takes more than 10 s", false}
	doubleWrite      = Rule{"double-write", "a write seems to be applied twice", false}
	restarted        = Rule{"restarted", "the service exits, and relies on its supervisor", false}
)

// Rules returns all types of findings, the most serious first.
func Rules() []Rule {
	return []Rule{deadWatch, missedEvent, lostRegistration, deadConnection, retryStorm, doubleWrite, watchGap, growth, slowRecovery, restarted}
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
}

// record keeps the first finding of each rule and key.
func (c *Checker) record(findings ...finding) {
	for _, f := range findings {
		c.recorded = appendDistinct(c.recorded, f)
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
func (c *Checker) recovered(key, what string, since time.Duration, fault *Fault) {
	if healthy := c.healthySince(since); healthy >= slowAfter && fault != nil {
		c.record(finding{
			rule: slowRecovery, key: key, since: since, fault: fault,
			evidence: fmt.Sprintf("%s after %s, and the cluster was healthy for %s of that.", what, seconds(c.now-since), seconds(healthy)),
			remedy:   "Lower the client's timeouts, its keepalive time or its maximum backoff.",
		})
	}
}

// unrecovered returns what the application has not recovered yet.
func (c *Checker) unrecovered() []finding {
	expected := slices.Collect(maps.Values(c.expected))
	return slices.Concat(expected, c.deadWatches(), c.missedEvents(), c.lostRegistrations(), c.deadConnections(), c.busyLoops())
}

// warnings returns the other findings that depend on the current state.
func (c *Checker) warnings() []finding { return append(c.possibleGaps(), c.growing()...) }

// Unrecovered returns the findings that the application can still avoid.
func (c *Checker) Unrecovered() []history.ClientFinding {
	defer c.lock()()
	return c.export(c.unrecovered())
}

// Findings returns all findings, with those that fail a run first. It omits what the application has had less than grace to recover.
func (c *Checker) Findings(grace time.Duration) []history.ClientFinding {
	defer c.lock()()
	overdue := slices.DeleteFunc(c.unrecovered(), func(f finding) bool { return c.healthySince(f.since) < grace })
	return c.export(slices.Concat(overdue, c.recorded, c.warnings()))
}

func (c *Checker) export(findings []finding) (list []history.ClientFinding) {
	for i, f := range findings {
		if f.rule.Fails && f.fault == nil {
			findings[i].doubt = cmp.Or(f.doubt, "No fault explains it.")
		} else if f.rule.Fails {
			findings[i].doubt = cmp.Or(f.doubt, c.blind)
		}
	}
	rules := Rules()
	fails := func(f finding) bool { return f.rule.Fails && f.doubt == "" }
	rank := func(f finding) int {
		if fails(f) {
			return slices.Index(rules, f.rule)
		}
		return slices.Index(rules, f.rule) + len(rules)
	}
	slices.SortFunc(findings, func(a, b finding) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.since, b.since), cmp.Compare(a.key, b.key))
	})
	var distinct []finding
	for _, f := range findings {
		distinct = appendDistinct(distinct, f)
	}
	for _, f := range distinct {
		list = append(list, history.ClientFinding{
			Name: f.rule.Name, Key: f.key, At: f.since, Fault: f.fault.label(),
			Evidence: f.evidence, Remedy: f.remedy, Doubt: f.doubt, Fails: fails(f),
		})
	}
	return list
}

// Explains reports whether a finding is evidence that a fault made a command fail.
func Explains(f history.ClientFinding) bool {
	harmful := slices.ContainsFunc(Rules(), func(r Rule) bool { return r.Name == f.Name && (r.Fails || r == doubleWrite) })
	return harmful && f.Fault != "" && f.Doubt == ""
}
