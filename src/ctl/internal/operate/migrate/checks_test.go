package migrate

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/operate/admin"
)

func TestVersions(t *testing.T) {
	for members, want := range map[string]outcome{
		"3.3.27": failed, "3.4.22": warning, "3.4.23": passed, "3.5.5 3.5.4": warning, "3.5.5 quoin 3.5.37": passed, "3.4.23 3.5.5": failed,
		"3.6.10": warning, "3.6.11": passed, "3.7.0-rc.1": passed, "3.8.0": failed, "4.0.0": failed, "quoin": passed,
	} {
		if got := checkVersions(newCluster(members).members()); got.Result != want {
			t.Errorf("%s: %+v", members, got)
		}
	}
}

func TestStaleMembersAndAlarms(t *testing.T) {
	c := newCluster("3.5.5 ?3.5.5")
	listed := describe(c.members())
	if got := checkStoredMembers(listed, []string{"1", "2"}); got != nil {
		t.Error(got)
	}
	if got := checkStoredMembers(listed, []string{"1", "ab"}); len(got) != 1 || !strings.Contains(got[0].Detail, "lists ab.") {
		t.Error(got)
	}
	for _, want := range []outcome{passed, failed} {
		members := c.members()
		for _, got := range []Check{checkMembers(members), checkAlarms(diagnosis.Facts{Members: []diagnosis.Member{members[0].Member}})} {
			if got.Result != want {
				t.Error(got)
			}
		}
		c.Nodes[1].Down, c.Nodes[0].Status.Errors = true, []string{"memberID:1 alarm:NOSPACE "}
	}
}

func TestV2Keys(t *testing.T) {
	const keys = `{"node":{"dir":true,"nodes":[{"key":"/x"}]}}`
	for _, test := range []struct {
		page    string
		err     error
		allowed bool
		want    outcome
	}{
		{page: keys, want: failed}, {page: keys, allowed: true, want: warning}, {page: `{"node":{"dir":true}}`, want: passed},
		{page: "{}", want: unknown}, {err: admin.ErrNoPage, want: unknown}, {err: errors.New("HTTP status 401"), want: unknown},
	} {
		got := checkV2(newCluster("3.5.5 3.5.5").members(), test.allowed, func(m admin.Member) ([]byte, error) {
			if m.Leads() {
				return nil, admin.ErrNoPage
			}
			return []byte(test.page), test.err
		})
		if got.Result != test.want {
			t.Errorf("%+v: %+v", test, got)
		}
	}
}

func TestV2Auth(t *testing.T) {
	for page, warnings := range map[string]int{`{"enabled":true}`: 1, `{"enabled":false}`: 0, "not JSON": 0} {
		got := checkV2Auth(newCluster("3.4.23 3.4.23 3.4.23").members(), func(m admin.Member) ([]byte, error) {
			if m.Leads() {
				return nil, admin.ErrNoPage
			}
			return []byte(page), nil
		})
		if len(got) != warnings {
			t.Errorf("%s: %+v", page, got)
		}
	}
}

func TestAuthenticationNeedsPatchedMembers(t *testing.T) {
	for _, test := range []struct {
		members string
		auth    bool
		upgrade string // that a rolling migration needs
	}{
		{members: "3.4.23 3.4.23"},
		{members: "3.4.23", auth: true},
		{members: "3.4.44 3.4.44", auth: true, upgrade: "3.5.36"},
		{members: "3.5.36 3.5.35", auth: true, upgrade: "3.5.36"},
		{members: "3.5.36 quoin", auth: true},
		{members: "3.6.10 3.6.11", auth: true, upgrade: "3.6.11"},
		{members: "3.6.11 3.6.11", auth: true},
		{members: "3.7.0 3.7.0", auth: true},
	} {
		r := rehearser{members: newCluster(test.members).members(), auth: test.auth}
		r.plan()
		checks := fmt.Sprint(checkPermissions(r.members, r.auth))
		if (r.result.Method == stopAll) != (test.upgrade != "") || !strings.Contains(checks, test.upgrade) {
			t.Errorf("%+v: %s, %s", test, r.result.Method, checks)
		}
	}
}

func TestPlan(t *testing.T) {
	for _, test := range []struct{ members, order, has, lacks string }{
		{"3.5.5 3.5.5 quoin ?3.5.5", "rolling [node4 node2 node1]", "steps 3 and 4 on node2, then node1 (the leader)", "unavailable"},
		{"3.4.23", "rolling [node1]", "unavailable while", "Repeat"},
		{"3.5.5 3.5.4", "stop-all [node2 node1]", "Stop quoin on all members", "at a time"},
		{"3.6.11", "rolling [node1]", "Add --hold-cluster-version", "only before.db"},
		{"3.7.5", "rolling [node1]", "at any time", "finalize"},
		{"3.6.11", "rolling [node1]", "downgrade", "at any time"},
		{"quoin", "none []", "status", "etcd"},
	} {
		r := rehearser{members: newCluster(test.members).members()}
		r.plan()
		text := fmt.Sprint(r.result.Method, r.result.Order, r.result.Steps, r.result.Rollback)
		if fmt.Sprintf("%s %s", r.result.Method, r.result.Order) != test.order || !strings.Contains(text, test.has) || strings.Contains(text, test.lacks) {
			t.Errorf("%s: %s", test.members, text)
		}
	}
}
