package scenario

import "math/rand/v2"

// Job is a scenario and the seed to run it with.
type Job struct {
	Scenario Scenario
	Seed     uint64
}

// fixedSeed is the seed of runs that inject the same faults every time.
const fixedSeed = 1

// Profile returns the jobs of the CI profile: every scenario marked Quick, half of them with a fixed seed and half with a seed derived from
// fresh.
func Profile(fresh uint64) (jobs []Job) {
	random := rand.New(rand.NewPCG(fresh, 0))
	for _, s := range All() {
		if !s.Quick {
			continue
		}
		seed := uint64(fixedSeed)
		if len(jobs)/2%2 == 1 { // alternate in pairs, so that each result of Half has both kinds of seed
			seed = random.Uint64N(maxSeed)
		}
		jobs = append(jobs, Job{s, seed})
	}
	return jobs
}

// Half returns every second job, starting with the first if fresh is even and with the second if it is odd. The two halves together cover
// all jobs.
func Half(jobs []Job, fresh uint64) (half []Job) {
	for i := int(fresh % 2); i < len(jobs); i += 2 {
		half = append(half, jobs[i])
	}
	return half
}

// maxSeed keeps seeds short enough to read aloud.
const maxSeed = 1_000_000

// FreshSeed returns a random nonzero seed.
func FreshSeed() uint64 { return 1 + rand.Uint64N(maxSeed) }
