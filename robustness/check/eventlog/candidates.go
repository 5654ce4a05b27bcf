package eventlog

import "quoin.dev/quoin/robustness/history"

// Candidates returns the operations of unknown outcome whose request produces exactly the events of a revision. Values are unique, but
// deletes are not, so there may be several, and Of reports only one of them. Permissions are not considered.
func (o *Owners) Candidates(revision int64) []int {
	var found []int
	for _, i := range o.deletes {
		if o.record.Operations[i].Outcome == history.Unknown && o.producesEvents(i, o.log.Change(revision)) {
			found = append(found, i)
		}
	}
	return found
}

// reassign assigns a change to one of its candidates, if necessary by finding another owner for the change that the candidate already owns.
// This is the search for an augmenting path in bipartite matching; visited holds the operations on the path.
func (o *Owners) reassign(c *Change, visited map[int]bool) bool {
	for _, i := range o.Candidates(c.Revision) {
		if visited[i] {
			continue
		}
		visited[i] = true
		if revision, made := o.Made[i]; !made || o.reassign(o.log.Change(revision), visited) {
			return o.assign(c, Owner{Operation: i})
		}
	}
	return false
}
