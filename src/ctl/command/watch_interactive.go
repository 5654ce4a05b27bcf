package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/keys"
	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/input/inputflag"
	"quoin.dev/pkg/plain"
)

// watchInteractive starts a watch for each line of stdin. It returns at EOF, on a line with invalid flags, or when
// a command fails.
func (a *app) watchInteractive(cmd *cobra.Command) error {
	c, out, err := a.open(cmd)
	if err != nil {
		return err
	}
	defer c.Close()
	defer a.reportStalls(c, nil, true)()
	s := &watchSession{app: a, client: c, out: out, done: make(chan error, 1)}
	ctx, cancel := context.WithCancel(client.WithRequireLeader(a.ctx))
	go s.read(ctx)
	err = <-s.done
	cancel()
	s.watching.Wait()
	return err
}

// minWatchBytes is what a watch counts toward the limit of stdin, since it holds far more memory than its line.
const minWatchBytes = 512

// watchSession holds the state of `watch --interactive`.
type watchSession struct {
	app       *app
	client    *client.Client
	heldBytes int64 // what the started watches count toward the limit of stdin
	watching  sync.WaitGroup
	done      chan error // receives the error that ends the session

	mu  sync.Mutex // guards out and stderr, so that concurrent output does not interleave
	out printer.Printer
}

// end ends the session. Only the first reason is kept.
func (s *watchSession) end(reason error) {
	select {
	case s.done <- reason:
	default:
	}
}

func (s *watchSession) read(ctx context.Context) {
	limit := s.app.stdinLimit()
	for {
		line, err := limit.ReadLine(s.app.text)
		if err == nil || line != "" {
			if err := s.do(ctx, strings.TrimRight(line, "\r\n")); err != nil {
				s.end(err)
				return
			}
		}
		if err != nil {
			s.end(cli.Exit(cli.InvalidInput, fmt.Errorf("error reading watch request line: %w", err)))
			return
		}
	}
}

// do executes one input line. It reports and skips an invalid command.
func (s *watchSession) do(ctx context.Context, line string) error {
	words, err := keys.Tokens(line)
	switch {
	case err != nil:
		s.warnf("Invalid command %s (%v)\n", line, err)
	case strings.HasPrefix(strings.TrimSpace(line), "#"): // a comment, as in transactions
	case len(words) == 0:
		s.warnf("Invalid command: %s (watch and progress supported)\n", line)
	case words[0] == "watch":
		return s.watch(ctx, line, words[1:])
	case words[0] == "progress":
		if s.heldBytes == 0 {
			return nil // without a watch there is no progress to report, which is not an error
		}
		if err := s.client.RequestProgress(ctx); err != nil {
			s.warnf("failed to request a progress notification: %v\n", err)
		}
	case strings.ContainsRune(line, 0):
		s.warnf("Invalid command %s (%v)\n", line, errNUL)
	default:
		s.warnf("Invalid command %s (only support watch)\n", line)
	}
	return nil
}

func (s *watchSession) watch(ctx context.Context, line string, words []string) error {
	if len(words) == 0 && s.app.getenv(watchKeyVariable) == "" {
		s.warnf("Invalid command %s (command type or key is not provided)\n", line)
		return nil
	}
	w, err := s.app.readWatch(words)
	if errors.Is(err, errWatchEndPrefix) {
		s.warnf("Invalid command %s (%v)\n", line, err)
		return nil
	}
	if err != nil {
		return cli.Exit(cli.BadArguments, err)
	}
	s.heldBytes += max(int64(len(line)), minWatchBytes)
	if limit := s.app.stdinLimit().Bytes; s.heldBytes > limit {
		return cli.Exit(cli.InvalidInput, fmt.Errorf("more than %d watches, or more than %d MiB of watch requests; "+
			"watch a prefix instead, or raise --max-request-bytes", limit/minWatchBytes, limit>>20))
	}
	changes, err := s.app.startWatch(ctx, s.client, w)
	if err != nil {
		return failed(err)
	}
	s.watching.Go(func() {
		if err := s.app.follow(ctx, changes, w, func(r client.WatchResponse) error { return s.show(r, w) }); err != nil {
			s.end(err)
		}
	})
	return nil
}

// readWatch parses the words after `watch` in an input line.
func (a *app) readWatch(words []string) (watch, error) {
	var f watchFlags
	flags := pflag.NewFlagSet("watch", pflag.ContinueOnError)
	flags.Usage = func() {}
	flags.SetOutput(io.Discard)
	f.register(flags)
	flags.VisitAll(inputflag.WrapScalar)
	if err := flags.Parse(words); err != nil {
		// Do not wrap err: on pflag.ErrHelp, cobra would print the program's help.
		return watch{}, errors.New(err.Error())
	}
	if err := a.checkDashes("watch", flags, flags.Args()); err != nil {
		return watch{}, err
	}
	return a.newWatch(f, flags.Args(), flags.ArgsLenAtDash())
}

func (s *watchSession) show(r client.WatchResponse, w watch) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.app.showChanges(r, w, s.out)
}

func (s *watchSession) warnf(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	plain.Fprintf(s.app.Stderr, format, args...)
}
