package command

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/client"
	"quoin.dev/ctl/internal/term"
)

// shell returns what writes commands that connect as this one did, for the shell that started it.
func (a *app) shell(cmd *cobra.Command, cfg client.Config) term.Shell {
	return a.describeShell(cmd, cfg, false)
}

// describeShell collects the connection settings. A foreign shell, which is another terminal, also needs those that came from
// variables, and absolute paths.
func (a *app) describeShell(cmd *cobra.Command, cfg client.Config, foreign bool) term.Shell {
	s := term.Shell{Program: a.Name, Foreign: foreign}
	add := func(flag, value string) { s.Settings = append(s.Settings, term.Setting{Flag: flag, Value: value}) }
	if a.context != nil {
		s.Context, s.ContextEndpoints = a.context.name, a.context.endpoints
		if a.givenContextsPath() != "" {
			s.ContextsFile, _ = a.contextsPath() // the file was read from there
		}
	}
	cmd.InheritedFlags().VisitAll(func(f *pflag.Flag) {
		if slices.ContainsFunc(a.Env, func(pair string) bool { return strings.HasPrefix(pair, term.Variable(f.Name)+"=") }) {
			s.Exported = append(s.Exported, f.Name)
		}
		value := f.Value.String()
		repeated := value != f.DefValue && (f.Changed || foreign)
		if a.context != nil { // it supplies the rest, and a flag with its default value may override it
			repeated = f.Changed
		}
		if !repeated {
			return
		}
		switch f.Name {
		case "cacert", "cert", "key", "password-file":
			if path, err := filepath.Abs(value); err == nil && foreign {
				value = path
			}
			add(f.Name, value)
		case "tls-server-name", "insecure-transport", "insecure-skip-tls-verify", "discovery-srv", "discovery-srv-name", "insecure-discovery":
			add(f.Name, value)
		case "dial-timeout", "command-timeout": // a short timeout suits a diagnosis, but not a change
			given, _ := time.ParseDuration(value)
			if usual, _ := time.ParseDuration(f.DefValue); given > usual {
				add(f.Name, value)
			}
		}
	})
	if a.flags.discoverySRV != "" && a.flags.tlsServerName == "" && (a.context == nil || cmd.Flag("discovery-srv").Changed) {
		add("tls-server-name", a.flags.discoverySRV) // as in configureTLS
	}
	switch {
	case cmd.Flag("auth-jwt-token").Changed:
		add("auth-jwt-token", "")
	case cmd.Flag("user").Changed && cfg.Username != "":
		add("user", cfg.Username) // the command prompts for the password
	}
	if cmd.Flag("endpoints").Changed {
		add("endpoints", strings.Join(a.flags.endpoints, ","))
	}
	return s
}
