package faults

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"quoin.dev/quoin/e2e/interop/lab"
)

const (
	// defaultCases fail on quoin 0.4.0, or on 0.5.0 if they throttle a disk. The longest start first. None needs the client 3.5, which CI
	// would have to compile.
	defaultCases = "262,41,1440,99,1816,48"
	// defaultParallel is how many cases two cores sustain. One with costly logins counts as costlyWeight.
	defaultParallel, costlyWeight = 8, 3
	// startInterval keeps the members of many cases from starting at once.
	startInterval = time.Second
	// maxRuns is how often a case must look worse, or be inconclusive, before it fails.
	maxRuns = 4
)

func TestFaults(t *testing.T) {
	checkDefaultCases(t)
	etcd, subject := server{string(lab.Etcd), lab.Binary(t, string(lab.Etcd))}, findSubject(t)
	numbers := selectCases(t)
	for _, number := range numbers {
		_, _ = clientBuilds[generate(number).client]() // Compiling would starve running members. The cases report errors.
	}
	// Cases mostly wait, so more of them run at a time than -parallel allows.
	slots := make(chan struct{}, max(1, variable(t, "PARITY_FAULT_PARALLEL", defaultParallel)))
	useMemoryForData(t, min(len(numbers), cap(slots)))
	var running sync.WaitGroup
	defer running.Wait()
	for _, number := range numbers {
		c, weight := generate(number), 1
		if c.costlyLogins() {
			weight = min(costlyWeight, cap(slots))
		}
		for range weight {
			slots <- struct{}{}
		}
		running.Go(func() {
			t.Run(strconv.Itoa(number), func(t *testing.T) { c.compare(t, number, etcd, subject) })
			for range weight {
				<-slots
			}
		})
		time.Sleep(startInterval)
	}
}

// checkDefaultCases fails if a change to the generator has given one of them another meaning.
func checkDefaultCases(t *testing.T) {
	want := map[string]string{
		"262":  "throttled-restart leader none 3.7 3 none 4 0s 5s",
		"41":   "no-quorum-15s follower reset current 3.7 1 none 4 0s 48h0m0s",
		"1440": "no-quorum-15s follower hold before 3.6 2 password 4 0s 0s",
		"99":   "throttled-disk leader none 3.6 1 certificate 4 0s 5s",
		"1816": "cut-off-6s leader hold current 3.7 1 none 4 0s 5s",
		"48":   "slow-disk follower before 3.6 3 certificate 4 0s 0s",
	}
	for text := range strings.SplitSeq(defaultCases, ",") {
		number, err := strconv.Atoi(text)
		must(t, err)
		var values []string
		for _, label := range generate(number).labels {
			_, value, _ := strings.Cut(label, "=")
			values = append(values, value)
		}
		if got := strings.Join(values, " "); got != want[text] {
			t.Errorf("case %d is %q, want %q", number, got, want[text])
		}
	}
}

func selectCases(t *testing.T) (numbers []int) {
	list, cases := os.Getenv("PARITY_FAULT_CASE"), variable(t, "PARITY_FAULT_CASES", 0)
	if list == "" && cases > 0 {
		seed := variable(t, "PARITY_FAULT_SEED", 0)
		for i := range cases {
			numbers = append(numbers, seed+i)
		}
		return numbers
	}
	for text := range strings.SplitSeq(cmp.Or(list, defaultCases), ",") {
		number, err := strconv.Atoi(text)
		must(t, err)
		numbers = append(numbers, number)
	}
	return numbers
}

// compare repeats the case while it looks worse on the subject than on etcd.
func (c *testCase) compare(t *testing.T, number int, etcd, subject server) {
	name := fmt.Sprintf("PARITY_FAULT_CASE=%d %s", number, strings.Join(c.labels, " "))
	if c.fault.need != nil {
		c.fault.need(t)
	}
	client := clientBinary(t, c.client)
	v := &verdict{testCase: c, quoin: subject.name != etcd.name}
	var details, retried string
	for inconclusive := 0; v.runs < maxRuns; {
		ofEtcd, ofSubject, ok := c.runBoth(t, etcd, subject, client)
		if !ok {
			t.Fatalf("%s: BROKEN: a member or the fixture has failed", name)
		}
		e, s := c.count(ofEtcd, false), c.count(ofSubject, v.quoin)
		details += fmt.Sprintf("\netcd: %v%s\n%s: %v%s", e, ofEtcd.reasons(), subject.name, s, ofSubject.reasons())
		if s[measure{missed, ""}]+s[measure{repeated, ""}] > 0 {
			t.Fatalf("%s: WORSE: a watch has missed or repeated events%s", name, details)
		}
		if err := cmp.Or(ofEtcd.inconclusive, ofSubject.inconclusive); err != nil {
			if inconclusive++; inconclusive == maxRuns {
				t.Fatalf("%s: INCONCLUSIVE: etcd: %v; %s: %v%s", name, ofEtcd.inconclusive, subject.name, ofSubject.inconclusive, details)
			}
			retried += fmt.Sprintf(" | repeated after %q", err)
			continue
		}
		if n := s[measure{movedCompacted, ""}]; n > 0 {
			t.Logf("exception %s: %d watches have moved off the cut-off member, and ended as compacted", movedCompacted, n)
		}
		v.add(e, s)
		if v.findings() == "" {
			t.Logf("%s: ok | etcd: %s | %s: %s%s", name, e.summary(), subject.name, s.summary(), retried)
			return
		}
		retried += " | repeated after " + v.findings()
	}
	t.Errorf("%s: WORSE in all %d runs: %s | in any run: %s%s", name, v.runs, v.findings(), v.hints(), details)
}

func variable(t *testing.T, name string, otherwise int) int {
	if os.Getenv(name) == "" {
		return otherwise
	}
	value, err := strconv.Atoi(os.Getenv(name))
	must(t, err)
	return value
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
