package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/keys"
	"quoin.dev/ctl/internal/operate/admin"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/input"
	"quoin.dev/pkg/plain"
)

func (a *app) txnCommand() *cobra.Command {
	var interactive bool
	cmd := &cobra.Command{
		Use:     "txn [options]",
		Aliases: []string{"t"}, // an abbreviation in etcdctl, which has no top
		GroupID: groupKV,
		Short:   "Run a transaction read from stdin",
		Long: "Read a transaction from stdin and apply it atomically.\n\n" +
			"The input has three sections. End each with an empty line; in a file or pipe, the last one may end\n" +
			"at EOF.\n\n" +
			"  1. Conditions (compares), one per line. An empty list of conditions is true.\n" +
			"  2. Success requests, which run if all conditions are true.\n" +
			"  3. Failure requests, which run otherwise.\n\n" +
			"A condition compares a key's value, version, create revision, mod revision or lease. The operator\n" +
			"<op> is =, !=, < or >.\n\n" +
			"  value(\"<key>\")   <op> \"<text>\"       short form: val\n" +
			"  version(\"<key>\") <op> \"<number>\"     short form: ver\n" +
			"  create(\"<key>\")  <op> \"<revision>\"   short form: c\n" +
			"  mod(\"<key>\")     <op> \"<revision>\"   short form: m\n" +
			"  lease(\"<key>\")   <op> \"<hexadecimal lease ID>\"\n\n" +
			"A request is a get, put or del command with its flags. Quote arguments that contain spaces. Double\n" +
			"quotes support escapes such as \\n and \\x00. Lines that start with # are comments.",
		Example: cli.Examples(a.Name,
			"txn < transaction.txt",
			"txn --interactive",
			`txn <<< $'version("lock") = "0"\n\nput lock mine\n\nget lock\n'`),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 0 {
				return cli.BadArgs("txn command does not accept argument")
			}
			return a.txn(cmd, interactive)
		},
	}
	cmd.Flags().BoolVarP(&interactive, "interactive", "i", false, "prompt for each section of the transaction")
	return cmd
}

func (a *app) txn(cmd *cobra.Command, interactive bool) error {
	c, out, err := a.open(cmd)
	if err != nil {
		return err
	}
	defer c.Close()

	// A user at a terminal may press Ctrl-D to abort, so EOF must not commit a typed transaction.
	typed := interactive || isTerminal(a.Stdin)
	r := &txnReader{app: a, limit: a.stdinLimit(), interactive: interactive}
	conditions, err := readPart(r, "compares:", false, r.condition)
	if err != nil {
		return err
	}
	then, err := readPart(r, "success requests (get, put, del):", false, r.request)
	if err != nil {
		return err
	}
	otherwise, err := readPart(r, "failure requests (get, put, del):", !typed, r.request)
	if err != nil {
		return err
	}
	if err := r.checkTrailingInput(); err != nil {
		return err
	}
	var resp *client.TxnResponse
	err = a.commit(cmd, c, func(ctx context.Context) (err error) {
		resp, err = c.Txn(ctx).If(conditions...).Then(then...).Else(otherwise...).Commit()
		return err
	})
	if err != nil {
		return failed(err)
	}
	return outputError(out.Txn(resp))
}

// commit runs send within --command-timeout. etcdctl has no timeout for a transaction, and scripts rely on it to outlast an outage. So under
// that name the default does not apply while a member is reachable.
func (a *app) commit(cmd *cobra.Command, c *client.Client, send func(context.Context) error) error {
	if a.Name == etcdctlName && !cmd.Flags().Changed("command-timeout") {
		defer a.reportStalls(c, nil, true)()
		return admin.WhileReachable(a.ctx, c, a.flags.dialTimeout, send)
	}
	ctx, cancel := a.requestContext()
	defer cancel()
	return send(ctx)
}

// txnReader reads the three parts of a transaction.
type txnReader struct {
	app         *app
	interactive bool
	limit       input.Limit // of the whole transaction
	readBytes   int64
}

// minLineBytes is what a short line counts toward the limit, since a parsed request takes far more memory than its text.
const minLineBytes = 64

func (r *txnReader) line() (string, error) {
	line, err := r.limit.ReadLine(r.app.text)
	r.readBytes += max(int64(len(line)), minLineBytes)
	if r.readBytes > r.limit.Bytes || input.IsTooLarge(err) {
		tooLarge := &input.TooLargeError{Limit: r.limit}
		return "", fmt.Errorf("the transaction has more than %d lines, or is %w", r.limit.Bytes/minLineBytes, tooLarge)
	}
	return line, err
}

// readPart parses lines up to the next empty line. EOF may end the last part, since editors strip trailing empty lines. In any
// other part EOF is an error, because the input may be truncated.
func readPart[T any](r *txnReader, prompt string, last bool, parse func(line string) (T, error)) ([]T, error) {
	if r.interactive {
		plain.Fprintln(r.app.Stdout, prompt)
	}
	var part []T
	for {
		line, err := r.line()
		switch {
		case errors.Is(err, io.EOF) && last: // the line may be the last request
		case errors.Is(err, io.EOF):
			return nil, cli.Exit(cli.InvalidInput, fmt.Errorf("%w in section %q: end the section with an empty line",
				err, strings.TrimSuffix(prompt, ":")))
		case err != nil:
			return nil, cli.Exit(cli.InvalidInput, err)
		}
		if line = strings.TrimSpace(line); line == "" {
			return part, nil
		}
		if line[0] == '#' {
			continue
		}
		item, err := parse(line)
		if err != nil && strings.ContainsRune(line, 0) {
			return nil, cli.Exit(cli.InvalidInput, errNUL)
		}
		if err != nil {
			return nil, err
		}
		part = append(part, item)
	}
}

// checkTrailingInput returns an error if text follows the transaction. That means an extra empty line moved lines from one part
// into the next. Comments are allowed. It checks only buffered input and does not block.
func (r *txnReader) checkTrailingInput() error {
	rest, _ := r.app.text.Peek(r.app.text.Buffered())
	for line := range strings.Lines(string(rest)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			return cli.Exit(cli.InvalidInput, fmt.Errorf("text after the end of the transaction: %s; an empty line ends a section, "+
				"so remove any empty lines within the three sections", line))
		}
	}
	return nil
}

func (r *txnReader) condition(line string) (client.Cmp, error) {
	cmp, err := keys.ParseCompare(line)
	if err != nil {
		return cmp, cli.Exit(cli.InvalidInput, err)
	}
	return cmp, nil
}

func (r *txnReader) request(line string) (client.Op, error) {
	words, err := keys.Tokens(line)
	if err != nil {
		return client.Op{}, cli.Exit(cli.InvalidInput, err)
	}
	if len(words) < 2 {
		return client.Op{}, cli.Exit(cli.InvalidInput, fmt.Errorf("invalid txn compare request: %s", line))
	}
	return r.app.txnRequest(line, words[0], words[1:])
}
