package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"quoin.dev/quoin/tools/bench/faultload"
)

const (
	barCells = 30
	// partInterval is the time between two lines about a long step, where no bar is drawn.
	partInterval = 20 * time.Second
)

// progress draws a bar on a terminal and nothing elsewhere. With -v it also prints a line for every finished row,
// and elsewhere than on a terminal for steps that take long.
type progress struct {
	out     io.Writer
	bar     bool
	verbose bool

	started time.Time
	steps   int // in total
	done    int // finished
	current string
	shown   time.Time // when the current step began or was last printed
}

func newProgress(o *options, f *os.File) *progress {
	return &progress{out: f, bar: term.IsTerminal(int(f.Fd())), verbose: o.verbose}
}

func (p *progress) begin(steps int) {
	p.steps, p.done, p.started = steps, -1, time.Now()
}

// step says that the previous step is finished and names the next.
func (p *progress) step(round int, server, name string) {
	if name == "" {
		name = "fill"
	}
	p.done = min(p.done+1, p.steps-1)
	p.current = fmt.Sprintf("round %d  %s  %s", round+1, server, name)
	p.shown = time.Now()
	p.part(0)
}

// part draws how much of the present step is done, from 0 to 1.
func (p *progress) part(part float64) {
	if !p.bar {
		if p.verbose && time.Since(p.shown) > partInterval {
			p.shown = time.Now()
			fmt.Fprintf(p.out, "%6v  step %d of %d: %s  %.0f%%\n", p.elapsed(), p.done+1, p.steps, p.current, part*100)
		}
		return
	}
	fmt.Fprintf(p.out, "\r\x1b[K%s", p.render(part, time.Since(p.started)))
}

func (p *progress) render(part float64, elapsed time.Duration) string {
	whole := (float64(p.done) + part) / float64(max(p.steps, 1))
	full := min(int(whole*barCells), barCells)
	left := ""
	if whole > 0.02 {
		rest := time.Duration(float64(elapsed) * (1 - whole) / whole)
		left = "  about " + rest.Round(time.Second).String() + " left"
	}
	return fmt.Sprintf("[%s%s] %3.0f%%  %s%s", strings.Repeat("#", full), strings.Repeat(".", barCells-full), whole*100, p.current, left)
}

func (p *progress) line(row, server string, round int, v values) {
	if !p.verbose {
		return
	}
	p.end()
	text := fmt.Sprintf("%6v  %-18s %-8s round %d", p.elapsed(), row, server, round+1)
	if _, isOverload := v[metricPoliteErrors]; isOverload {
		fmt.Fprintln(p.out, text+overloadSummary(v))
		return
	}
	for _, c := range columns {
		if x, ok := v[c.metric]; ok {
			text += fmt.Sprintf("  %s %s", number(x), c.title)
		}
	}
	for _, m := range []metric{
		metricRSS, metricStop, metricStart, metricGap, metricGapWorst, metricCaughtUp, metricVoter, metricServing,
		metricMax, metricP99Growth, metricJob, metricDatabase, metricEach, metricAnonRise, metricRSSRise, metricFailed,
		metricReference, metricOncePeak, metricRunPeak, metricRestorePeak,
		metricDiskEach, metricFlushesEach, metricDiskMinute, metricPeerTraffic, metricBusy, metricCompaction,
		metricRequests, metricFailedEarly, metricSilentWatches, metricLostLeases,
		metricGetP99, metricLagP99, metricMissedEvents, metricEndedWatches, metricMemberPeak, metricKilled,
	} {
		if x, ok := v[m]; ok {
			text += fmt.Sprintf("  %s %s", m, number(x))
		}
	}
	fmt.Fprintln(p.out, text)
}

func (p *progress) trial(t trialReport) {
	if !p.verbose {
		return
	}
	p.end()
	text := fmt.Sprintf("%6v  %-18s %-8s trial", p.elapsed(), t.Row, t.Server)
	for _, c := range trialColumns {
		text += fmt.Sprintf("  %s %s", number(t.Values[c.metric]), c.title)
	}
	fmt.Fprintf(p.out, "%s: %s\n", text, t.verdict())
}

// failed reports a row's error at once. The end of the run repeats it with the server's log.
func (p *progress) failed(row, server string, err error) {
	if p.verbose {
		p.end()
		fmt.Fprintf(p.out, "%6v  %-18s %-8s failed: %v\n", p.elapsed(), row, server, err)
	}
}

// firstErrors prints the first error before the measured time, and the first one in it.
func (p *progress) firstErrors(row, server string, r *faultload.Result) {
	if p.verbose && r.Early.Failed+r.Measured.Failed > 0 {
		p.end()
		fmt.Fprintf(p.out, "%6v  %-18s %-8s first errors: early %q, measured %q\n",
			p.elapsed(), row, server, r.Early.FirstError, r.Measured.FirstError)
	}
}

// firstError prints the first error of a row's requests, if there was one.
func (p *progress) firstError(server string, err error) {
	if p.verbose && err != nil {
		p.end()
		fmt.Fprintf(p.out, "%6v  %-18s %-8s first error: %v\n", p.elapsed(), "", server, err)
	}
}

func (p *progress) elapsed() time.Duration { return time.Since(p.started).Round(time.Second) }

// end removes the bar.
func (p *progress) end() {
	if p.bar {
		fmt.Fprint(p.out, "\r\x1b[K")
	}
}
