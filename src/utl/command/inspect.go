package command

import (
	"bufio"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
	"quoin.dev/utl/internal/printer"
)

// lister writes the items of a dump, one per line.
type lister struct {
	out    *bufio.Writer
	format string
}

// errStopListing ends a listing early.
var errStopListing = errors.New("enough")

// newLister returns a lister for --write-out. Only simple, json and yaml are supported.
func (a *app) newLister() (*lister, error) {
	switch a.writeOut {
	case "simple", "json", "yaml":
		return &lister{bufio.NewWriter(a.Stdout), a.writeOut}, nil
	}
	if _, err := a.printer(); err != nil {
		return nil, err
	}
	return nil, cli.Exit(cli.BadFeature, fmt.Errorf("%s not supported as output format", a.writeOut))
}

func (l *lister) add(line printer.Pairs) error {
	if l.format == "simple" {
		_, err := plain.Fprintln(l.out, line)
		return cli.OutputError(err)
	}
	return cli.OutputError(printer.WriteDocument(l.out, l.format, line))
}

// end flushes the output, even if err ended the listing early.
func (l *lister) end(err error) error {
	if ferr := cli.OutputError(l.out.Flush()); ferr != nil {
		return ferr
	}
	if errors.Is(err, errStopListing) {
		return nil
	}
	return cli.Failed(err)
}

// styleFlags registers the flags that limit how much of each item is shown.
func styleFlags(cmd *cobra.Command, s *printer.Style) {
	cmd.Flags().IntVar(&s.ValueBytes, "value-bytes", 64, "truncate each key and value to this many bytes (0: no limit)")
}

// noSecrets is a sentence shared by the help texts of the dump commands.
const noSecrets = "Passwords, password hashes and tokens are redacted."
