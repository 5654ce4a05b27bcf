package e2e

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"syscall"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/quoin/e2e/cluster"
)

// rivals write keys beside quoinctl, and record what each key must end as.
type rivals struct {
	bench *keyBench
	keys  int

	mu     sync.Mutex // guards the fields below, and makes the order of the writes that of the records
	random *rand.Rand
	want   keyValues
	// settled are keys that a rival has put before the present run of quoinctl, and recent those that it has put since.
	settled, recent []string
}

// write puts a random key, or deletes a settled one. If quoinctl is killed just after it has created a key that a client had
// created and deleted milliseconds before, that key stays; the manual says so.
func (r *rivals) write() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.settled) > 0 && r.random.IntN(3) == 0 {
		key := r.settled[r.random.IntN(len(r.settled))]
		r.bench.write(client.OpDelete(key))
		delete(r.want, key)
		return
	}
	key := numberedKey(r.random.IntN(r.keys))
	r.want[key] = fmt.Sprint("rival ", r.random.Int())
	r.bench.put(key, r.want[key])
	r.recent = append(r.recent, key)
}

func (r *rivals) settle() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.settled, r.recent = append(r.settled, r.recent...), nil
}

// restartMember kills the member and starts it again. The rivals wait, since they must know the outcome of each write.
func (r *rivals) restartMember() {
	r.mu.Lock()
	defer r.mu.Unlock()
	member := r.bench.cluster.Members[0]
	Expect(member.Kill()).To(Succeed())
	Expect(member.Start()).To(Succeed())
	r.bench.contents() // waits for the connection
}

// during writes for as long as work runs.
func (r *rivals) during(work func()) {
	stop := make(chan struct{})
	var running sync.WaitGroup
	defer running.Wait()
	defer close(stop)
	running.Go(func() {
		defer GinkgoRecover()
		for range r.keys / 10 { // most keys must remain for quoinctl
			select {
			case <-stop:
				return
			default:
				r.write()
			}
		}
	})
	work()
}

var _ = DescribeTable("quoinctl keeps every newer write, beside writers, lost responses, kills and restarts", func(command string) {
	const keys, rounds, kills = 1500, 3, 3
	b := startKeyBench(cluster.Options{Members: 1})
	random := rand.New(rand.NewPCG(uint64(GinkgoRandomSeed()), 1))
	var mu sync.Mutex // guards random while quoinctl runs, and the variables below
	var victim *os.Process
	var writers *rivals
	killed, restartDue := 0, false
	b.relay(&keyRelay{onTxn: func(_ int64, forward func()) error {
		mu.Lock()
		defer mu.Unlock()
		for range random.IntN(8) {
			writers.write()
		}
		if random.IntN(8) > 0 {
			forward()
			if random.IntN(4) > 0 {
				return nil
			}
		}
		if victim != nil {
			_ = victim.Signal([]os.Signal{syscall.SIGKILL, syscall.SIGINT}[random.IntN(2)]) // it may have exited
			killed++
		} else if restartDue {
			restartDue = false
			writers.restartMember()
		}
		return rpctypes.ErrGRPCTimeout
	}})
	for range rounds {
		b.deletePrefix("")
		want := b.fill(keys, 8, 128)
		b.exits(0, "quoinctl export --output keys.jsonl")
		first := b.write(client.OpDelete(numberedKey(0), client.WithRange(numberedKey(1+random.IntN(keys)))))
		last := first
		for range 50 {
			key := random.IntN(keys)
			if command == "undo" { // an import deletes nothing
				key = random.IntN(keys + 100)
			}
			last = b.put(numberedKey(key), "mistake")
		}
		line := fmt.Sprintf("exec quoinctl undo --since %d --until %d --prefix k/ --yes", first, last)
		if command == "import" {
			line = fmt.Sprintf("exec quoinctl import keys.jsonl --overwrite --until %d --yes", last)
		}
		mu.Lock()
		writers = &rivals{bench: b, keys: keys, random: rand.New(rand.NewPCG(random.Uint64(), 2)), want: want}
		restartDue = true
		mu.Unlock()
		for run := 0; ; run++ {
			Expect(run).To(BeNumerically("<", kills+5), "it does not finish")
			writers.settle()
			var out bytes.Buffer
			cmd := b.command("%s", line)
			cmd.Stdout, cmd.Stderr = &out, &out
			mu.Lock()
			Expect(cmd.Start()).To(Succeed())
			if victim = nil; run < kills {
				victim = cmd.Process
			}
			mu.Unlock()
			writers.during(func() { _ = cmd.Wait() }) // the exit code is checked
			code := cmd.ProcessState.ExitCode()
			Expect(code).To(BeElementOf(-1, 0, 1, 5, keysSkipped), out.String())
			if code == 0 || code == keysSkipped {
				break
			}
		}
		Expect(b.contents()).To(Equal(want))
		revision := b.put("~", "")
		out, _ := b.command("%s", line).CombinedOutput() // keys may have been skipped
		Expect(string(out)).To(ContainSubstring("Nothing to write."))
		Expect(b.deletePrefix("~")).To(Equal(revision + 1))
		for key, value := range want {
			if len(value) == 8 { // no rival has it
				Expect(string(out)).NotTo(ContainSubstring("! "+key), "its own write is reported as a conflict")
			}
		}
	}
	AddReportEntry("kills", killed)
}, Entry("undo", "undo"), Entry("import", "import"))
