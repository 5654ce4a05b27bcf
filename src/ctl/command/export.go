package command

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"quoin.dev/api/rpctypes"
	"quoin.dev/client/pages"
	"quoin.dev/ctl/internal/keys"
	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/plain"
	"quoin.dev/pkg/vfs"
)

type exportFlags struct {
	rangeFlags
	output, revision string
}

func (a *app) exportCommand() *cobra.Command {
	var f exportFlags
	cmd := &cobra.Command{
		Use:     "export [options] [key [range_end]]",
		GroupID: groupKV,
		Short:   "Write a range of keys to a file",
		Long: "Write a range of keys, or all keys, as of one revision. The format is JSON Lines, one key in each line:\n\n" +
			"  {\"key\":\"shop/name\",\"value\":\"Corner shop\"}\n\n" +
			"Data that is not UTF-8 is in key_base64 or value_base64. The first and the last line are marks by which\n" +
			"`" + a.Name + " import` detects a truncated file. Equal data gives equal files.\n\n" +
			"With --output, an existing file is replaced only once the new one is complete and synced to disk. An\n" +
			"export has no users, roles or history, so it does not replace `snapshot save`.",
		Example: cli.Examples(a.Name,
			"export --prefix config/ --output config.jsonl",
			"export --prefix config/ --rev head~10"),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, args []string) error { return a.export(cmd, &f, args) },
	}
	f.register(cmd.Flags())
	cmd.Flags().StringVarP(&f.output, "output", "o", "-", "the file to write, with mode 0600; - is stdout")
	cmd.Flags().StringVar(&f.revision, "rev", "", "export this revision instead of the current one: a number, or head~N")
	return cmd
}

func (a *app) export(cmd *cobra.Command, f *exportFlags, args []string) error {
	if err := refuseEmpty(cmd, "rev"); err != nil {
		return err
	}
	r, err := f.parse(args)
	if err != nil {
		return err
	}
	s, err := a.openKeys(cmd)
	if err != nil {
		return err
	}
	defer s.close()
	s.ifDenied = narrowerRange(r)
	if err := a.requireSimple(cmd); err != nil {
		return err
	}
	var revision, count int64
	if f.revision != "" {
		if revision, err = resolveRevision(f.revision, func() (int64, error) { return s.store.Head(s.ctx, r) }); err != nil {
			return s.failure(err)
		}
	}
	var reader *pages.Reader
	write := func(w io.Writer) (err error) {
		reader = s.store.Reader(r, revision)
		count, err = keys.Export(s.ctx, reader, w)
		if err == nil && count == 0 && f.output != "-" {
			return checkNothingIsLost(f.output)
		}
		return err
	}
	if f.output == "-" {
		err = a.exportToStdout(s, write)
	} else {
		err = s.reading("exporting", func(*term.Progress) error {
			return keys.RestartIfCompacted(func() error { return saveOutput(f.output, write) })
		})
	}
	switch {
	case errors.Is(err, rpctypes.ErrCompacted):
		return s.failure(a.explainRevision(s.store.Client, lookupRange(r), reader.Revision(), err))
	case err != nil:
		return s.failure(err)
	}
	plain.Fprintf(a.Stderr, "Exported %s at revision %d.\n", human.Count(count, "key"), reader.Revision())
	if count == 0 && r.End == "" {
		cli.PrintWarning(a.Stderr, "the key %s does not exist; to export the keys below it, add --prefix", keys.Label(r.Key))
	}
	return nil
}

// checkNothingIsLost keeps an export without keys, as of a mistyped prefix, from replacing a file that has some.
func checkNothingIsLost(path string) error {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // saveOutput reports what is wrong with the path
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	if keys.IsEmptyExport(file) {
		return nil
	}
	return fmt.Errorf("the range has no keys, so %s was not replaced; check the range and the endpoints, or remove the file first", path)
}

func (a *app) exportToStdout(s *keySession, write func(io.Writer) error) error {
	line := a.progress(func(time.Duration) string { return human.Count(s.store.Read.Load(), "key") + " exported" })
	defer line.Stop()
	if isTerminal(a.rawStdout) {
		return write(visibleJSON{a.Stdout})
	}
	return buffered(a.Stdout, write)
}

func buffered(w io.Writer, write func(io.Writer) error) error {
	buffer := bufio.NewWriterSize(w, outputBufferBytes)
	if err := write(buffer); err != nil {
		return err
	}
	return buffer.Flush()
}

// visibleJSON escapes the control characters that JSON leaves as they are, for a terminal.
type visibleJSON struct{ to io.Writer }

func (v visibleJSON) Write(p []byte) (int, error) {
	_, err := io.WriteString(v.to, plain.Lines(string(p)))
	return len(p), err
}

// saveOutput replaces a file with what write writes, unless that fails.
func saveOutput(path string, write func(io.Writer) error) error {
	if dir := filepath.Dir(path); dir == "/dev" || dir == "/dev/fd" { // root could replace /dev/stdout itself
		return cli.BadArgs(fmt.Sprintf("%s is not a regular file; to write to stdout, omit `--output`", path))
	}
	content, w := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		w.CloseWithError(buffered(w, write))
	}()
	_, err := vfs.Save(vfs.OS(), path, content)
	content.CloseWithError(err)
	<-written
	return err
}
