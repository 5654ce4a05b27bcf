package interop

import (
	"errors"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"quoin.dev/quoin/e2e/interop/lab"
)

// TestSessionsOfEtcdsClient: a session that is orphaned leaves its lease, which another one may take over, at another
// member; the end of the lease ends its session, and its keys.
func TestSessionsOfEtcdsClient(t *testing.T) {
	t.Parallel()
	subject := lab.Subject(t)
	members := lab.StartCluster(t, subject, subject, subject).Members
	ctx := deadline(t)
	session := func(m *lab.Member, opts ...concurrency.SessionOption) *concurrency.Session {
		t.Helper()
		s, err := concurrency.NewSession(lab.Client(t, m), opts...)
		check(t, err)
		return s
	}
	ended := func(s *concurrency.Session) {
		t.Helper()
		select {
		case <-s.Done():
		case <-ctx.Done():
			t.Fatal("the session does not end")
		}
	}
	first := session(members[0], concurrency.WithTTL(30))
	lock := concurrency.NewMutex(first, "session")
	check(t, lock.Lock(ctx))
	first.Orphan()
	ended(first)
	left := must[*clientv3.LeaseTimeToLiveResponse](t)(lab.Client(t, members[1]).TimeToLive(ctx, first.Lease(), clientv3.WithAttachedKeys()))
	if left.GrantedTTL != 30 || left.TTL < 1 || len(left.Keys) != 1 || string(left.Keys[0]) != lock.Key() {
		t.Fatalf("an orphaned session leaves %v", left)
	}
	second := session(members[1], concurrency.WithLease(first.Lease()))
	again := concurrency.NewMutex(second, "session")
	check(t, again.Lock(ctx)) // the lease has it already
	if again.Key() != lock.Key() {
		t.Errorf("keys %q and %q", lock.Key(), again.Key())
	}
	waiting := make(chan error, 1)
	third := concurrency.NewMutex(session(members[2]), "session")
	go func() { waiting <- third.Lock(ctx) }()
	waitFor(t, members[0], "session/", 2)
	must[*clientv3.LeaseRevokeResponse](t)(lab.Client(t, members[2]).Revoke(ctx, second.Lease()))
	ended(second)
	check(t, <-waiting)

	short := session(members[0], concurrency.WithTTL(shortTTL))
	check(t, concurrency.NewMutex(short, "short").Lock(ctx))
	began := time.Now()
	short.Orphan()
	check(t, concurrency.NewMutex(session(members[1]), "short").Lock(ctx))
	if took := time.Since(began); took < time.Second {
		t.Errorf("an orphan of %d s lost its lock after %v", shortTTL, took)
	}
}

// TestSTMOfEtcdsClient checks the isolation levels of etcd's STM against etcd and against the server under test.
func TestSTMOfEtcdsClient(t *testing.T) {
	t.Parallel()
	for _, kind := range []lab.Kind{lab.Etcd, lab.Subject(t)} {
		t.Run(string(kind), func(t *testing.T) {
			c, ctx := lab.Client(t, lab.StartOne(t, kind)), lab.Context(t)
			put := func(key, value string) error { _, err := c.Put(ctx, key, value); return err }
			expectIsolation(t, put, func(level int, body stmBody) error {
				_, err := concurrency.NewSTM(c, func(stm concurrency.STM) error {
					return body(func(key string) string { return stm.Get(key) }, func(key, value string) { stm.Put(key, value) })
				}, concurrency.WithIsolation(isolations[level]))
				return err
			})
		})
	}
}

// stmBody is a transaction for the STM of either client.
type stmBody func(get func(key string) string, set func(key, value string)) error

// expectIsolation runs a transaction that reads a and b and writes w, and overwrites one of these keys after the first read. For each
// isolation level, it checks how often the transaction runs and which value of b the first run reads.
func expectIsolation(t *testing.T, put func(key, value string) error, transact func(level int, body stmBody) error) {
	t.Helper()
	for _, tc := range []struct {
		overwritten string
		runs        [4]int
		reads       [4]string
	}{
		{"a", [4]int{2, 2, 2, 1}, [4]string{"old", "old", "old", "old"}},
		{"b", [4]int{2, 2, 1, 1}, [4]string{"old", "old", "new", "new"}},
		{"w", [4]int{2, 1, 1, 1}, [4]string{"old", "old", "old", "old"}},
	} {
		for level := range tc.runs {
			check(t, errors.Join(put("a", "old"), put("b", "old"), put("w", "old")))
			var reads []string
			check(t, transact(level, func(get func(string) string, set func(string, string)) (err error) {
				get("a")
				if len(reads) == 0 {
					err = put(tc.overwritten, "new")
				}
				reads = append(reads, get("b"))
				set("w", "mine")
				return err
			}))
			if len(reads) != tc.runs[level] || reads[0] != tc.reads[level] {
				t.Errorf("isolation %d, %s overwritten: the runs read %q, want %d runs and %q first",
					level, tc.overwritten, reads, tc.runs[level], tc.reads[level])
			}
		}
	}
}
