package replace

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"quoin.dev/ctl/internal/operate/admin"
)

// check rejects a plan that would cost the quorum, weaken TLS, or fail after its first step.
func (r *replacer) check() (err error) {
	if err := r.checkAllQueried(); err != nil {
		return err
	}
	if r.old != nil && !r.healthy(*r.old) {
		if err := r.checkRemoval(r.old.ID()); err != nil {
			return err
		}
	}
	if r.old != nil && r.healthy(*r.old) && !r.old.Learner() && r.options.Learner {
		return fmt.Errorf("%s is a healthy voting member, and a learner cannot take its place; omit --learner", r.old.Name())
	}
	if !r.needsStart() {
		return nil
	}
	if r.ClientURLs, err = r.chooseClientURLs(); err != nil {
		return err
	}
	return cmp.Or(r.checkDonors(), r.checkTLS(), r.checkQuery(), r.checkAutomatic(), r.checkAddition(), r.checkFile())
}

// checkAllQueried rejects a plan while a member may only seem to be down, because it was not queried at its plaintext URLs.
func (r *replacer) checkAllQueried() error {
	for _, m := range r.members {
		if urls := m.Listed.ClientURLs; !m.Up() && len(urls) > 0 && !r.cluster.MayQuery(urls) {
			return fmt.Errorf("%s may be up at %s, but the login is not sent without TLS; to allow that, add it to --endpoints", m.Name(), urls[0])
		}
	}
	return nil
}

// checkQuery verifies that the run will be able to see the new member start.
func (r *replacer) checkQuery() error {
	if r.cluster.MayQuery(r.ClientURLs) {
		return nil
	}
	return fmt.Errorf("the new member would serve only %s, and the login is not sent without TLS; "+
		"give it an https:// URL with --client-urls, or add that one to --endpoints", list(r.ClientURLs))
}

// checkDonors verifies that the new member gets all settings that can be known, and addresses at which it finds the others.
func (r *replacer) checkDonors() error {
	for _, m := range r.members.LeaderFirst() {
		switch {
		case m.Moved():
			return fmt.Errorf("%s is no longer at %s, so a new member cannot reach it; first run the `member update` command that %s prints",
				m.Name(), list(m.Listed.PeerURLs), r.Command("status"))
		case m.Setup != nil && r.model().Partial: // every release that reports its setup also reports its settings
			return errors.New("no member has reported its settings, which requires the root role; check the user, and run this command again")
		}
	}
	return nil
}

// checkTLS rejects a port without TLS where all members have it, and one with TLS for which there is no certificate.
func (r *replacer) checkTLS() error {
	var peers, clients []string
	for _, m := range r.members.Where(admin.Member.Started) {
		peers, clients = append(peers, m.Listed.PeerURLs...), append(clients, m.Listed.ClientURLs...)
	}
	return cmp.Or(
		r.checkSchemes("--peer-urls", "peer-", r.PeerURLs, append(peers, r.OldPeerURLs...)),
		r.checkSchemes("--client-urls", "", r.ClientURLs, append(clients, r.OldClientURLs...)))
}

func (r *replacer) checkSchemes(flag, prefix string, urls, present []string) error {
	if u := Unprotected(urls, present); u != "" {
		return fmt.Errorf("the members use TLS, but %s would accept connections without it; use %s=%s",
			u, flag, strings.ReplaceAll(list(urls), "http://", "https://"))
	}
	if model := r.model(); !model.Partial && !slices.ContainsFunc(present, isTLS) && model.lacksCertificate(prefix, urls) {
		return fmt.Errorf("%s needs a certificate, but the members have no --%scert-file; use http:// in %s, or set up TLS on them first",
			list(urls), prefix, flag)
	}
	return nil
}

// checkAddition verifies that the cluster will accept a learner.
func (r *replacer) checkAddition() error {
	if r.next != nil {
		return nil
	}
	model := r.model()
	removesFirst := r.old != nil && !r.removesLast()
	remaining := r.members.Voters().Where(func(m admin.Member) bool { return !r.leaves(m) })
	down := remaining.Where(func(m admin.Member) bool { return m.Status == nil })
	tooFew := len(down) > 0 && len(remaining)-len(down) < admin.Quorum(len(remaining)+1)
	if removesFirst && tooFew && model.Flags["strict-reconfig-check"] != "false" {
		return fmt.Errorf("the cluster accepts no new member while others are down (%s); start them, or first run %s",
			down.Names(), r.Command("member remove %x", down[0].ID()))
	}
	learners := r.members.Where(func(m admin.Member) bool { return m.Learner() && !r.leaves(m) })
	switch limit, _ := strconv.Atoi(cmp.Or(model.Flags["max-learners"], "1")); {
	case limit == 0:
		return errors.New("the cluster allows no learner; set --max-learners=1 on all members first")
	case len(learners) < limit:
	case !model.Partial:
		return r.tooManyLearners(learners)
	case removesFirst:
		return fmt.Errorf("%w. If the members' environment allows more, run %s, then %s",
			r.tooManyLearners(learners), r.Command("member remove %x", r.OldID), r.resumeCommand())
	}
	return nil
}

// leaves reports whether the plan removes m.
func (r *replacer) leaves(m admin.Member) bool {
	return r.old != nil && m.ID() == r.old.ID() || r.leftover != nil && m.ID() == r.leftover.ID()
}

func (r *replacer) tooManyLearners(learners admin.Members) error {
	if len(learners) == 0 { // one was added since the survey
		return errors.New("the cluster allows no further learner; run this command again")
	}
	ref := quote(learners[0].Name())
	return fmt.Errorf("the cluster allows no further learner (--max-learners); first run %s or %s",
		r.Command("member promote %s", ref), r.Command("member remove %s", ref))
}

// checkRemoval verifies that the healthy members are a quorum of those that remain.
func (r *replacer) checkRemoval(id uint64) error {
	remaining := r.members.Voters().Where(func(m admin.Member) bool { return m.ID() != id })
	if up := len(remaining.Where(r.healthy)); up < admin.Quorum(len(remaining)) {
		return fmt.Errorf("removing member %x would cost the quorum: only %d of the other %d voting members are healthy; run %s",
			id, up, len(remaining), r.Command("status"))
	}
	return nil
}
