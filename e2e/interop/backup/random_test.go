package backup

import (
	"cmp"
	"context"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
)

const (
	// roundDuration is how long faults go on before restores are checked.
	roundDuration    = time.Minute
	restoresPerRound = 8
)

type combination struct {
	server                   lab.Kind
	destination              string
	encrypted, pruned, short bool
}

var combinations = []combination{
	{server: lab.Quoin, destination: inS3, encrypted: true, pruned: true, short: true},
	{server: lab.Quoin, destination: inDirectory},
	{server: lab.Etcd, destination: inS3},
	{server: lab.Etcd, destination: inDirectory, encrypted: true, pruned: true, short: true},
	{server: lab.Etcd36, destination: inS3, encrypted: true, short: true},
	{server: lab.Etcd36, destination: inDirectory, pruned: true},
}

// TestRandomFaults kills and pauses the tool, members and the object store under load. Restores to random revisions must have the
// content and the hash that the cluster had.
func TestRandomFaults(t *testing.T) {
	t.Parallel()
	requested := os.Getenv("INTEROP_BACKUP_FAULTS")
	duration, err := time.ParseDuration(cmp.Or(requested, "15s"))
	must(t, err)
	seed := rand.Uint64()
	if text := os.Getenv("INTEROP_SEED"); text != "" {
		seed, err = strconv.ParseUint(text, 10, 64)
		must(t, err)
	}
	for i, c := range combinations {
		if requested == "" && !c.short {
			continue
		}
		t.Run(string(c.server)+"-"+c.destination, func(t *testing.T) {
			t.Parallel()
			t.Logf("INTEROP_SEED=%d", seed)
			r := startFaultRun(t, c, rand.New(rand.NewPCG(seed, uint64(i))))
			for left := duration; left > 0; left -= roundDuration {
				r.round(min(left, roundDuration))
				t.Logf("%d verifications, %v", len(r.verifications), r.counts)
			}
			r.to.succeeds("check")
			if 2*r.counts["restores with increments"] < r.counts["random restores"] || len(r.verifications) < 2 {
				t.Error("too little was checked")
			}
		})
	}
}

type faultRun struct {
	combination
	t              *testing.T
	faultRand, rng *rand.Rand // apart, since the number of other draws depends on timing
	cluster        *lab.Cluster
	to             *destination
	flags          []string // of the tool
	tool, second   *daemon  // second may be nil

	samples       []state // not restored yet
	verifications map[string]bool
	counts        map[string]int
}

func startFaultRun(t *testing.T, c combination, rng *rand.Rand) *faultRun {
	r := &faultRun{
		combination: c, t: t, rng: rng, faultRand: rand.New(rand.NewPCG(rng.Uint64(), 0)),
		to: newDestination(t, c.destination), cluster: lab.StartCluster(t, c.server, c.server, c.server),
		verifications: map[string]bool{}, counts: map[string]int{},
	}
	r.flags = []string{endpoints(r.cluster.Members...), "--every=500ms", "--full-every=8s"}
	if c.encrypted {
		r.to = r.to.withNewKey()
	}
	if c.pruned {
		r.flags = append(r.flags, "--keep=50s:20s,1h:1m")
	}
	// Without any key, etcd's hash depends on how far a compaction has got.
	connect(t, r.cluster.Members[0]).put(1, 10)
	return r
}

// round injects faults, lets the tool catch up, and kills it, so that nothing expires during the restores.
func (r *faultRun) round(duration time.Duration) {
	var servers []*server
	for _, m := range r.cluster.Members {
		s := connect(r.t, m)
		defer s.client.Close()
		servers = append(servers, s)
	}
	r.tool, r.second = r.to.run(r.flags...), nil
	r.tool.awaitMetric("last_verified_timestamp_seconds", 1)
	ctx, cancel := context.WithTimeout(r.t.Context(), duration+waitTimeout)
	defer cancel()
	stop := startLoad(ctx, r.rng, servers)
	r.injectFaults(duration)
	samples := stop()
	final := r.tool.awaitStored(r.finalState(servers[0]))
	testkit.WaitFor(r.t, "a second verification", func() bool { r.checkVerifications(); return len(r.verifications) > 1 })
	r.tool.kill()
	if r.second != nil {
		r.second.kill()
	}
	r.checkVerifications()
	r.restoreSamples(samples)
	r.to.expectRestore(r.server, final)
	r.counts["final restores"]++
	r.counts["revisions"] = int(final.revision)
}

// finalState waits until all keys with leases have expired.
func (r *faultRun) finalState(s *server) (final state) {
	testkit.WaitFor(r.t, "the leases to expire", func() bool {
		ctx, cancel := context.WithTimeout(r.t.Context(), 5*requestTimeout)
		defer cancel()
		var err error
		final, err = readState(ctx, s.client, 0)
		return err == nil && final.leased == ""
	})
	return final
}

func (r *faultRun) checkVerifications() {
	for _, path := range r.to.expectNoFailedVerification() {
		r.verifications[path] = true
	}
}

// restoreSamples draws from the samples of all rounds. It leaves out those that have expired, or that were compacted before the tool
// saw them.
func (r *faultRun) restoreSamples(fresh []state) {
	copies := r.to.list()
	if slices.ContainsFunc(copies, func(c fullCopy) bool { return c.Timeline != copies[0].Timeline }) {
		r.t.Fatalf("one history has several timelines: %+v", copies)
	}
	bases := func(s state) []fullCopy {
		return slices.DeleteFunc(slices.Clone(copies), func(c fullCopy) bool { return s.revision < c.Revision || c.LastRevision < s.revision })
	}
	unlisted := func(s state) bool { return len(bases(s)) == 0 }
	r.counts["samples"] += len(fresh)
	fresh = slices.DeleteFunc(fresh, unlisted)
	r.counts["samples listed"] += len(fresh)
	r.samples = append(slices.DeleteFunc(r.samples, unlisted), fresh...)
	if len(r.samples) < restoresPerRound/2 {
		r.t.Fatalf("only %d samples can be restored: %v, %+v", len(r.samples), r.counts, copies)
	}
	for i := range min(restoresPerRound, len(r.samples)) {
		n := r.rng.IntN(len(r.samples))
		s := r.samples[n]
		r.samples = slices.Delete(r.samples, n, n+1)
		from := bases(s)
		base, selection := from[len(from)-1], []string{s.flag()}
		if i%2 == 0 { // an older copy needs more increments
			base = pick(r.rng, from)
			selection = append(selection, "--copy="+base.ID)
		}
		if i == 3 {
			r.to.expectFetch(lab.Etcd, s, selection...)
		} else {
			r.to.expectRestore([]lab.Kind{lab.Quoin, lab.Etcd, r.server}[i%3], s, selection...)
		}
		r.counts["random restores"]++
		if base.Revision < s.revision {
			r.counts["restores with increments"]++
		}
	}
}
