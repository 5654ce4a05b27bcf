package faults

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"quoin.dev/quoin/e2e/interop/lab"
	"quoin.dev/quoin/internal/launch"
)

// A bulk load is 8 MB, in transactions below the default limit on a request.
const bulkTransactions, putsPerTransaction = 16, 5

func hexID(m *lab.Member) string { return strconv.FormatUint(m.ID, 16) }

// atLeader runs a command on the member that a dashboard shows as the leader. A former leader may not know yet, so the victim is last.
func (o *operator) atLeader(args ...string) error {
	for _, m := range slices.Backward(o.members) {
		if page, _ := o.fetch(m, "/metrics", commandTimeout); bytes.Contains(page, []byte("\netcd_server_is_leader 1")) {
			_, err := o.ctl([]*lab.Member{m}, args...)
			return err
		}
	}
	return errors.New("no member leads")
}

func (o *operator) moveLeader() error {
	move := func() error { return o.atLeader("move-leader", hexID(o.aim())) }
	if o.target == "victim" || o.fault.hitsAll { // It is right to refuse a faulty member, as long as that costs the clients nothing.
		return o.retry(move)
	}
	return o.expect("move-leader", move)
}

func (o *operator) defragment() error {
	return o.expect("defrag", func() error {
		_, err := o.ctl([]*lab.Member{o.aim()}, "defrag")
		return err
	})
}

func (o *operator) loadInBulk() error {
	value := strings.Repeat("x", bulkValueBytes)
	for n := range bulkTransactions {
		input := "\n" // no comparisons
		for i := range putsPerTransaction {
			input += fmt.Sprintf("put load/%d/%d %s\n", n, i, value)
		}
		err := o.expect("txn", func() error {
			// etcdctl has no timeout for txn, whatever the flag says. quoinctl has one, as the manual's list of differences says.
			_, err := o.execute(o.ctx, o.tools.ctl, input+"\n\n", append(o.connection(o.aim()), "txn", "--command-timeout=1m")...)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// replaceVictim follows etcd's procedure: it removes the member, adds a learner on another machine, and promotes that.
func (o *operator) replaceVictim() error {
	peers := o.members[1:]
	err := o.expect("member remove", func() error {
		_, err := o.ctl(peers, "member", "remove", hexID(o.victim))
		return unlessDone(err, "member not found")
	})
	if err != nil {
		return err
	}
	o.victimRemoved = true
	m := o.newMember()
	if err := o.addLearner(m, peers); err != nil {
		return err
	}
	m.Initial, m.State = launch.InitialCluster(append([]*lab.Member{m}, peers...)), "existing"
	// A new member exits if it happens to ask a peer that has not applied its addition. Its supervisor then starts it again.
	if err := o.retry(func() error { return launch.Start(o.ctx, m) }); err != nil {
		return err
	}
	err = o.retry(func() error {
		return unlessDone(o.atLeader("member", "promote", hexID(m)), "can only promote a learner")
	})
	if err != nil {
		return err
	}
	return o.awaitHealthy()
}

// addLearner sets the member's ID. A cluster refuses the addition until its members have been connected for a while.
func (o *operator) addLearner(m *lab.Member, at []*lab.Member) error {
	return o.retry(func() error {
		_, addErr := o.ctl(at, "member", "add", m.Name, "--learner", "--peer-urls="+m.PeerURL)
		list, err := o.ctl(at, "member", "list")
		for line := range strings.Lines(list) {
			if id, rest, _ := strings.Cut(line, ","); strings.Contains(rest, m.PeerURL) {
				m.ID, err = strconv.ParseUint(strings.TrimSpace(id), 16, 64)
				return err
			}
		}
		return errors.Join(errors.New("the learner is not listed"), addErr, err)
	})
}

// unlessDone drops the error which shows that an earlier attempt has succeeded after its timeout.
func unlessDone(err error, text string) error {
	if err != nil && strings.Contains(err.Error(), text) {
		return nil
	}
	return err
}
