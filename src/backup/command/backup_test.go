package command

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"
)

// ebr#749, etcd#18340
func TestCutSnapshotIsNotStored(t *testing.T) {
	s := newSite(t)
	s.cutSnapshot.Store(true)
	s.expect(1, "corrupt or truncated", "once")
	if files := s.files("*"); len(files) > 0 {
		t.Errorf("left %v", files)
	}
}

func TestDamagedSnapshotIsNotStored(t *testing.T) {
	s := newSite(t)
	s.put(0, "a")
	s.damagedSnapshot.Store(true)
	s.expect(1, "it is damaged, and was not stored: the pages do not match their checksum", "once")
	if files := s.files("*"); len(files) > 0 {
		t.Errorf("left %v", files)
	}
}

func TestEmptyOrCutOffMemberIsNotStored(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.leaderless.Store(true)
	s.expect(1, "no member with a quorum", "once")
	s.leaderless.Store(false)
	s.lostRevisions.Store(5) // the member is emptied between the read and the snapshot
	s.expect(1, "it is at revision 1, but the cluster has reached 6", "once", "--verify=false")
	if files := s.files("*"); len(files) > 0 {
		t.Errorf("left %v", files)
	}
}

func TestStalledMemberIsAvoided(t *testing.T) {
	t.Parallel()
	s, second := newSite(t), startMember(t)
	second.become(s.fakeMember)
	s.env["ETCDCTL_ENDPOINTS"] += "," + second.addr
	s.stalled.Store(true)
	s.run("--full-every=200ms") // follows the second

	s.stalled.Store(false)
	second.stalled.Store(true)
	s.put(0, "a")
	s.await(func(c listed) bool { return c.Revision == 2 })
}

func TestOnlyAVerifiedCopyReplacesTheLastOne(t *testing.T) {
	s := newSite(t)
	s.expect(0, "hash matches", "once")
	foreign := s.files("*.db")[0] + ".db"
	must(0, os.WriteFile(foreign, nil, 0o600))
	s.put(0, "a")
	s.wrongHash.Store(true)
	s.expect(1, "the cluster's is", "once", "--keep=1ms")
	s.expect(0, "Verification: none", "once", "--keep=1ms", "--verify=false")
	s.expect(1, "2 of 3 checks failed", "check", "--all")
	s.wrongHash.Store(false)
	for range 3 {
		s.expect(0, "hash matches", "once", "--keep=1ms")
	}
	if files := s.files("*"); len(files) != 10 || files[0] != foreign {
		t.Errorf("want the foreign file, and three copies with manifests and verifications: %v", files)
	}
	s.expect(0, "has no manifest", "list")
}

func TestRunFindsWrongIncrements(t *testing.T) {
	s := newSite(t)
	s.run("--full-every=500ms")
	s.wrongEvents.Store(true)
	s.put(0, "a")
	s.await(func(c listed) bool {
		return c.Verification != nil && strings.Contains(c.Verification.Error, "the history after")
	})
}

func TestWatchBreaksWithinARevision(t *testing.T) {
	s := newSite(t)
	s.run("--every=1h")
	s.crashAt.Store(3)
	s.put(0, "a", "b")
	s.put(0, "c", "d")
	s.await(reaches(2))
	s.expect(0, "(2 keys", "check")
	s.crashAt.Store(0)
	s.await(reaches(3))
	s.expect(0, "hash matches", "check")
}

// The two members have the same cluster ID, raft index and revision.
func TestOtherContentBeginsATimeline(t *testing.T) {
	s, other := newSite(t), startMember(t)
	s.put(0, "a")
	other.put(0, "b")
	s.expect(0, "", "once")
	s.expect(0, "", "once")
	s.expect(0, "starting a new timeline", "once", "--endpoints", other.addr)
	s.expect(0, "starting a new timeline", "once", "--endpoints", startMember(t).addr)
	s.expect(0, "Checked revision 1 ", "check")
	if l := s.list(); l[0].Timeline != l[1].Timeline || l[1].Timeline == l[2].Timeline {
		t.Errorf("got %+v", l)
	}
}

func TestFailFast(t *testing.T) {
	s := newSite(t)
	file := s.fresh()
	must(0, os.WriteFile(file, nil, 0o600))
	s.expect(1, "specify a directory", "run", "--to", file)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	s.execute(ctx, 0, "", "run", "--to", file, "--fail-fast=false")
}

func TestUsageErrors(t *testing.T) {
	s := newSite(t)
	for args, want := range map[string]string{
		"restor":                         "restore",
		"completion csh":                 "csh",
		"once --to s3:/bucket":           "invalid location",
		"restore":                        "--data-dir is required",
		"run --every 10":                 "such as 10s",
		"run --keep 1h:7d":               "the age comes first",
		"run --max-rate 50":              "such as 50MB/s",
		"run --max-rate 0MB/s":           "such as 50MB/s",
		"once --age-recipient=":          "empty",
		"once --user root:secret":        "QUOIN_BACKUP_PASSWORD",
		"once --cert a.crt":              "--key",
		"check --at 2026-03-01T14:30:00": "zone",
		"check --at=":                    "zone",
		"check --revision 0":             "positive integer",
		"check --all --revision 2":       "cannot be combined",

		"fetch f --revision 2 --at 2026-03-01T14:30Z": "not both",
	} {
		s.expect(2, want, strings.Fields(args)...)
	}
	s.env["QUOIN_BACKUP_KEEP"] = "7"
	s.expect(2, "QUOIN_BACKUP_KEEP", "once")
}

// A slow machine cannot fail this: the limit gives a lower bound for the time.
func TestMaxRateLimitsCopyAndVerification(t *testing.T) {
	s := newSite(t)
	s.put(0, strings.Repeat("k", 500_000))
	began := time.Now()
	s.expect(0, "hash matches", "once", "--max-rate=1MB/s")
	if took := time.Since(began); took < 900*time.Millisecond {
		t.Errorf("copying half a megabyte and reading it back took only %v", took)
	}
}
