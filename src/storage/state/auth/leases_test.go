package auth

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"quoin.dev/api/authpb"

	"quoin.dev/storage/state/lease"
)

// countingLessor counts the keys that checks look at.
type countingLessor struct {
	*lease.Lessor
	visits int
}

func (l *countingLessor) EveryKey(lease.ID, func(string) bool) bool {
	panic("the check visits every key")
}

func (l *countingLessor) EveryRange(id lease.ID, accept func(string) (string, bool)) bool {
	return l.Lessor.EveryRange(id, func(key string) (string, bool) {
		l.visits++
		return accept(key)
	})
}

func TestLeaseCheckIsExactAndVisitsOneKeyPerRange(t *testing.T) {
	r, leases := rand.New(rand.NewPCG(1, 2)), &countingLessor{Lessor: lease.New(fresh(t).b, lease.Options{})}
	key := func() string { return fmt.Sprint(r.IntN(10)) + []string{"", "\x00", "a"}[r.IntN(3)] }
	for id := lease.ID(1); id < 500; id++ {
		role := new(authpb.Role)
		for range 4 {
			end := []string{"", openEnd, key(), key(), key()}[r.IntN(5)]
			role.KeyPermission = append(role.KeyPermission, permission(authpb.Permission_Type(r.IntN(3)), key(), end))
		}
		u, who := newUser(&authpb.User{Roles: []string{"r"}}, firstRevision), Identity{User: "u", Revision: uint64(min(r.IntN(20), 2))}
		v := &View{enabled: true, revision: 2, users: tableOf(sumUser, map[string]*user{"u": u}), roles: tableOf(sumRole, map[string]*authpb.Role{"r": role})}
		s := sender{v: v, who: who}
		whole, single := v.WriteLease, s.write
		if id%2 == 0 {
			whole, single = v.ReadLease, s.read
		}
		if _, err := leases.Grant(id, 10); err != nil {
			t.Fatal(err)
		}
		for range 40 {
			k := []byte(key())
			leases.Attach(int64(id), k)
			leases.visits = 0
			want := single(k, nil) // all other keys are allowed
			if got := whole(who, id, leases); !errors.Is(got, want) || leases.visits > len(role.KeyPermission)+1 {
				t.Fatalf("%v, keys %q: %v after %d visits, want %v", role, leases.Keys(id), got, leases.visits, want)
			}
			if want != nil {
				leases.Detach(int64(id), k)
			}
		}
		if err := whole(who, id, leases); err != nil {
			t.Fatalf("%v, keys %q: %v", role, leases.Keys(id), err)
		}
	}
}
