package command

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"quoin.dev/client"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/input/inputflag"
	"quoin.dev/pkg/plain"
)

// txnRequest parses one request of a transaction, using the flags of the command with the same name. Output flags have no effect.
// A put cannot read its value from stdin, because stdin carries the transaction.
func (a *app) txnRequest(line, name string, words []string) (client.Op, error) {
	invalid := cli.Exit(cli.InvalidInput, fmt.Errorf("invalid txn request: %s", line))
	flags := pflag.NewFlagSet(name, pflag.ContinueOnError)
	flags.Usage = func() {}
	parse := func() error {
		flags.VisitAll(inputflag.WrapScalar)
		if err := flags.Parse(words); err != nil {
			plain.Fprintf(a.Stderr, "Flags for %s:\n%s\n", name, plain.Block(flags.FlagUsages()))
			return invalid
		}
		return a.checkDashes(fullName(name), flags, flags.Args())
	}
	switch fullName(name) {
	case "get":
		var f getFlags
		f.register(flags)
		if err := parse(); err != nil {
			return client.Op{}, err
		}
		key, opts, err := f.request(flags.Args(), a.Stderr)
		if err != nil {
			return client.Op{}, err
		}
		return client.OpGet(key, opts...), nil
	case "put":
		var f putFlags
		f.register(flags)
		if err := parse(); err != nil {
			return client.Op{}, err
		}
		return f.op(flags.Args(), strings.NewReader(""), a.Stderr)
	case "del":
		var f delFlags
		f.register(flags)
		if err := parse(); err != nil {
			return client.Op{}, err
		}
		return f.op(a, flags.Args())
	default:
		return client.Op{}, invalid
	}
}

// fullName expands an abbreviated request name, like the prefix matching of commands.
func fullName(name string) string {
	for _, full := range []string{"get", "put", "del"} {
		if name != "" && strings.HasPrefix(full, name) {
			return full
		}
	}
	return name
}
