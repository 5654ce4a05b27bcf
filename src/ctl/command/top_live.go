package command

import (
	"cmp"
	"context"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/term"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/monitor"
	"quoin.dev/ctl/internal/observe/top"
	"quoin.dev/pkg/cli"
)

// resizeInterval is how often the live view checks the size of the terminal. Not every system has a signal for it.
const resizeInterval = 200 * time.Millisecond

// topRound is the result of monitor.Usage.Sample.
type topRound struct {
	sample top.Sample
	err    error
}

// liveTop shows the load until the user quits. Only a failure of the first round is fatal, so the view survives an outage.
func (a *app) liveTop(cfg client.Config, f topFlags) error {
	ctx, stop := a.Interruptible(a.ctx)
	defer stop()
	ctx, cancel := context.WithCancel(ctx)
	cfg.Context = ctx
	usage := monitor.NewUsage(cfg, a.flags.commandTimeout)
	var sampling sync.WaitGroup
	defer func() {
		cancel()
		sampling.Wait()
		usage.Close()
	}()
	first, err := usage.Sample(f.Query)
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return failed(err)
	}
	screen := &top.Screen{
		Section: f.section, Order: top.Order(f.sort), Window: f.Window, Limit: cmp.Or(f.limit, monitor.MaxRows), NoColor: a.getenv("NO_COLOR") != "",
	}
	screen.Update(first, nil)
	restore, err := a.enterScreen()
	if err != nil {
		return cli.Exit(cli.IOFailure, err)
	}
	defer restore()

	rounds := make(chan topRound, 1)
	return a.runScreen(ctx, screen, f, rounds, func(q monitor.Query) {
		sampling.Go(func() {
			sample, err := usage.Sample(q)
			rounds <- topRound{sample, err}
		})
	})
}

// runScreen handles keys and draws. It calls start for one round at a time, whose result arrives on rounds.
func (a *app) runScreen(ctx context.Context, screen *top.Screen, f topFlags, rounds <-chan topRound, start func(monitor.Query)) error {
	keys := readKeys(ctx, a.Process.Stdin)
	resize, next := time.NewTicker(resizeInterval), time.NewTicker(f.interval)
	defer resize.Stop()
	defer next.Stop()
	var drawnWidth, drawnHeight int
	for asked, busy, due, changed := f.Query, false, false, true; ; {
		q := f.Query
		q.Window, q.Space = screen.Window, screen.Section.ShowsSpace()
		if !busy && (due || q != asked) {
			start(q)
			asked, busy, due = q, true, false
		}
		if width, height := a.terminalSize(); changed || width != drawnWidth || height != drawnHeight {
			if _, err := io.WriteString(a.Stdout, screen.Frame(cmp.Or(width, 80), cmp.Or(height, 24))); err != nil {
				return outputError(err)
			}
			drawnWidth, drawnHeight, changed = width, height, false
		}
		select {
		case <-ctx.Done():
			return nil
		case input, open := <-keys:
			if !open || screen.Press(input) {
				return nil
			}
			changed = true
		case r := <-rounds:
			screen.Update(r.sample, r.err)
			busy, changed = false, true
		case <-next.C:
			due = true
		case <-resize.C:
		}
	}
}

// enterScreen takes over the terminal, which must be both stdin and stdout.
func (a *app) enterScreen() (restore func(), err error) {
	in := int(a.Process.Stdin.(*os.File).Fd())
	state, err := term.MakeRaw(in)
	if err != nil {
		return nil, err
	}
	_, _ = io.WriteString(a.Stdout, top.EnterScreen) // Run reports write errors
	return func() {
		_, _ = io.WriteString(a.Stdout, top.LeaveScreen)
		_ = term.Restore(in, state) // fails only if the terminal is closed
	}, nil
}

// readKeys passes on what the terminal sends. A read cannot be canceled, so the goroutine may last until the process exits.
func readKeys(ctx context.Context, in io.Reader) <-chan string {
	keys := make(chan string)
	go func() {
		defer close(keys)
		for buffer := make([]byte, 256); ; {
			n, err := in.Read(buffer)
			if err != nil {
				return
			}
			select {
			case keys <- string(buffer[:n]):
			case <-ctx.Done():
				return
			}
		}
	}()
	return keys
}
