package admin

import (
	"errors"
	"strings"
	"testing"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

func TestStalledMemberIsBlamedOnlyIfTheQuorumNeedsIt(t *testing.T) {
	member := func(name string, disk *diagnosis.SlowDisk) Member {
		return Member{diagnosis.Member{Listed: &client.Member{Name: name}, Status: &client.StatusResponse{Leader: 1}, Disk: disk}}
	}
	c := &Cluster{latest: Members{member("a", nil), member("b", &diagnosis.SlowDisk{Stalled: true}), member("c", &diagnosis.SlowDisk{})}}
	if err := c.stalledQuorum(); err != nil {
		t.Errorf("with a slow member that is up: %v", err)
	}
	c.latest[2].Status = nil
	if err := c.noQuorum(nil); !errors.Is(err, ErrNoQuorum) || !strings.Contains(err.Error(), "stalled (b)") {
		t.Errorf("with a member that is down: %v", err)
	}
}
