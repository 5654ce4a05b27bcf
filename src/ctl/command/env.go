package command

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"quoin.dev/ctl/internal/term"
	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/input"
	"quoin.dev/pkg/input/inputflag"
	"quoin.dev/pkg/logutil"
	"quoin.dev/pkg/plain"
)

const envPrefix = "ETCDCTL_"

// loadEnv sets a command's inherited flags from the selected context and from ETCDCTL_* variables.
// It warns about and ignores empty values, invalid values and unknown variables, which may be meant for another tool.
// As in etcdctl, setting both a variable and its flag is fatal. Only status, which must work in any shell, prefers the flag.
// A command that reads additional variables lists them in its annotations.
func (a *app) loadEnv(cmd *cobra.Command) error {
	set := make(map[string]string)
	for _, pair := range a.Env {
		if name, value, _ := strings.Cut(pair, "="); strings.HasPrefix(name, envPrefix) {
			set[name] = value
		}
	}
	for name := range cmd.Annotations {
		delete(set, name)
	}
	if err := a.loadContext(cmd.InheritedFlags(), set); err != nil {
		return cli.Exit(cli.BadArguments, err)
	}
	log := a.envLogger()
	reader := inputflag.Reader{Syntax: globalSyntax, OnDoubt: func(flag string, doubt input.Doubt) error {
		if doubt != input.PaddedCredential { // explain mentions it if the login fails
			log.Warn("value is used as given",
				zap.String("environment-variable", term.Variable(flag)), zap.String("reason", string(doubt)))
		}
		return nil
	}}
	var conflict error
	cmd.InheritedFlags().VisitAll(func(f *pflag.Flag) {
		name := term.Variable(f.Name)
		value, present := set[name]
		if conflict != nil || !present {
			return
		}
		if f.Changed && cmd.CommandPath() == cmd.Root().Name()+" status" {
			delete(set, name)
			return
		}
		if f.Changed {
			// The message is etcdctl's, including the extra parenthesis.
			log.Fatal("conflicting environment variable is shadowed by corresponding command-line flag "+
				"(either unset environment variable or disable flag))",
				zap.String("environment-variable", name), zap.String("flag", "--"+f.Name))
			conflict = cli.Exit(cli.Failure, nil)
			return
		}
		if value == "" {
			return
		}
		delete(set, name)
		if err := reader.Set(f, value); err != nil {
			// Some types clear the value before they report the error.
			_ = f.Value.Set(f.DefValue)
			log.Warn("ignoring an environment variable with an invalid value",
				zap.String("environment-variable", name+"="+redact(name, value)), zap.Error(err))
		}
	})
	if conflict != nil {
		return conflict
	}
	for _, name := range slices.Sorted(maps.Keys(set)) {
		value := set[name]
		if len(value) > 1 { // the name may be a misspelled one of a secret; ETCDCTL_API=3 is printed as by etcdctl
			value = "***"
		}
		log.Warn("unrecognized environment variable", zap.String("environment-variable", name+"="+value))
	}
	return nil
}

// getenv returns the value of an environment variable, or "" if it is not set.
func (a *app) getenv(name string) string {
	var value string
	for _, pair := range a.Env {
		if n, v, _ := strings.Cut(pair, "="); n == name {
			value = v
		}
	}
	return value
}

// dumpEnv prints the effective global flags to stderr in the form of environment variables.
func (a *app) dumpEnv(cmd *cobra.Command) {
	cmd.InheritedFlags().VisitAll(func(f *pflag.Flag) {
		if strings.HasPrefix(f.Name, "context") && a.context == nil {
			return // an empty ETCDCTL_CONTEXT would be refused
		}
		plain.Fprintf(a.Stderr, "%s=%s\n", term.Variable(f.Name), redact(term.Variable(f.Name), f.Value.String()))
	})
}

// redact masks passwords and tokens in a variable's value.
func redact(name, value string) string {
	switch {
	case value == "":
		return value
	case strings.Contains(name, "PASSWORD"), strings.Contains(name, "TOKEN"):
		return "***"
	case strings.Contains(name, "USER"):
		if user, _, found := strings.Cut(value, ":"); found {
			return user + ":***"
		}
	}
	return value
}

// envLogger returns a logger that writes JSON lines to stderr. Its Fatal does not exit, so Run still decides the exit code.
func (a *app) envLogger() *zap.Logger {
	encoder := zapcore.NewJSONEncoder(logutil.NewEncoderConfig())
	return zap.New(zapcore.NewCore(encoder, zapcore.AddSync(a.Stderr), zap.InfoLevel),
		zap.AddCaller(), zap.WithFatalHook(noExitHook{}))
}

type noExitHook struct{}

func (noExitHook) OnWrite(*zapcore.CheckedEntry, []zapcore.Field) {}
