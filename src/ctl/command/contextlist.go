package command

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"quoin.dev/ctl/printer"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/plain"
)

func (a *app) contextCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "context <subcommand>",
		GroupID: groupUtility,
		Short:   "Show the named connections",
		Long: "A context is a name for a cluster's endpoints and credentials. Select one with --context or ETCDCTL_CONTEXT; none is\n" +
			"selected by default. Write them in ~/.config/quoin/contexts.yaml, with the names of the global flags:\n\n" +
			"  prod:\n" +
			"    endpoints: https://node1:2379,https://node2:2379\n" +
			"    cacert: prod/ca.crt\n" +
			"    user: alice\n" +
			"    password-file: prod/password\n\n" +
			"Relative paths start at the file's directory. A flag overrides the context. --context ignores the variables for endpoints,\n" +
			"TLS and logins, and ETCDCTL_CONTEXT is refused beside them.",
		Example: cli.Examples(a.Name, "context list", "--context prod status"),
	}
	cmd.AddCommand(cli.NotInEtcd(&cobra.Command{
		Use:     "list",
		Short:   "List and check the contexts",
		Long:    "List the contexts without their secrets, and report the invalid ones. No cluster is contacted.",
		Example: cli.Examples(a.Name, "context list", "context list --contexts-file team.yaml -w json"),
		Args:    cli.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.listContexts(cmd) },
	}))
	return cmd
}

// contextSummary is what may be shown of a context.
type contextSummary struct {
	Name         string   `json:"name"`
	Selected     bool     `json:"selected"`
	Endpoints    []string `json:"endpoints,omitempty"`
	DiscoverySRV string   `json:"discoverySrv,omitempty"`
	User         string   `json:"user,omitempty"`
	Cert         string   `json:"cert,omitempty"`
	Token        bool     `json:"token,omitempty"`
}

func (c *namedContext) summary(selected string) contextSummary {
	return contextSummary{
		Name: c.name, Selected: c.name == selected, Endpoints: c.endpoints, DiscoverySRV: c.values["discovery-srv"],
		User: c.values["user"], Cert: c.values["cert"], Token: c.has("auth-jwt-token"),
	}
}

func (s contextSummary) target() string {
	return cmp.Or(strings.Join(s.Endpoints, ","), "SRV records of "+s.DiscoverySRV)
}

func (s contextSummary) login() string {
	switch {
	case s.Token:
		return "token"
	case s.User != "":
		return "user " + s.User
	case s.Cert != "":
		return "certificate " + s.Cert
	}
	return "none"
}

// listContexts loads no other variables, so that it works in a shell whose variables conflict.
func (a *app) listContexts(cmd *cobra.Command) error {
	file, err := a.readContexts()
	if err != nil {
		return cli.Failed(err)
	}
	summaries := []contextSummary{}
	var invalid error
	for _, entry := range file.contexts {
		if c, err := file.parse(entry); err != nil {
			invalid = errors.Join(invalid, err)
		} else {
			summaries = append(summaries, c.summary(a.contextName(cmd.InheritedFlags())))
		}
	}
	if !cmd.Flag("write-out").Changed && slices.Contains([]string{"json", "yaml"}, a.variable("write-out")) {
		a.flags.writeOut = a.variable("write-out")
	}
	switch a.flags.writeOut = strings.ToLower(a.flags.writeOut); a.flags.writeOut {
	case "json", "yaml":
		err = a.writeDocument(summaries)
	case "simple", "table":
		err = a.printContexts(summaries)
	default:
		err = &printer.UnsupportedError{Format: a.flags.writeOut}
	}
	return cmp.Or(outputError(err), cli.Failed(invalid))
}

func (a *app) printContexts(summaries []contextSummary) error {
	w := tabwriter.NewWriter(a.Stdout, 0, 0, 2, ' ', 0)
	plain.Fprintf(w, "NAME\tENDPOINTS\tLOGIN\n")
	for _, s := range summaries {
		if s.Selected {
			s.Name += " (selected)"
		}
		plain.Fprintf(w, "%s\t%s\t%s\n", plain.Line(s.Name), plain.Line(s.target()), plain.Line(s.login()))
	}
	return w.Flush()
}

// completeContext suggests the names of the valid contexts.
func (a *app) completeContext(*cobra.Command, []string, string) (list []cobra.Completion, _ cobra.ShellCompDirective) {
	file, err := a.readContexts()
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	for _, entry := range file.contexts {
		if c, err := file.parse(entry); err == nil && plain.Line(c.name) == c.name {
			list = append(list, cobra.CompletionWithDesc(c.name, plain.Line(c.summary("").target())))
		}
	}
	return list, cobra.ShellCompDirectiveNoFileComp
}
