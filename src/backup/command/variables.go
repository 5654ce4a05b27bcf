package command

import (
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/input"
)

var (
	// Kubernetes sets these in every pod of a namespace that has a Service named quoin-backup, or quoin-backup-SOMETHING.
	serviceLink = regexp.MustCompile(`_(SERVICE_(HOST|PORT)(_\w+)?|PORT(_\d+_(TCP|UDP|SCTP)(_\w+)?)?)$`)
	// aboutEncryption matches the names that were probably meant to turn encryption on.
	aboutEncryption = regexp.MustCompile(`(?i)_AGE(_|$)|RECIPIENT|IDENTIT|CRYPT|PUBLIC`)
)

// An unknownVariable has the program's prefix, but no command reads it.
type unknownVariable struct {
	name    string
	similar string // a known variable, or ""
}

// reportUnknownVariables logs a warning for each, and remembers them. It never prints a value, which may be a secret.
func (a *app) reportUnknownVariables(root *cobra.Command) {
	known := []string{envPrefix + "PASSWORD"}
	for _, cmd := range root.Commands() {
		cmd.Flags().VisitAll(func(f *pflag.Flag) { known = append(known, f.Annotations[envAnnotation]...) })
	}
	for _, variable := range slices.Sorted(slices.Values(os.Environ())) {
		name, _, _ := strings.Cut(variable, "=")
		normal := strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
		if !strings.HasPrefix(normal, envPrefix) || slices.Contains(known, name) || serviceLink.MatchString(name) || a.Getenv(name) == "" {
			continue
		}
		v, hint := unknownVariable{name: name}, zap.Skip()
		if best, found := input.Nearest(normal, known, max(2, (len(normal)-len(envPrefix))/3)); found {
			v.similar, hint = best, zap.String("did-you-mean", best)
		}
		a.log.Warn("ignored an unknown variable", zap.String("name", name), hint)
		a.unknown = append(a.unknown, v)
	}
}

// checkEncryptionVariables is for a command that would store unencrypted data. A warning is too weak there: nobody reads the log of
// a job that succeeds, and the data cannot be taken back.
func (a *app) checkEncryptionVariables() error {
	for _, v := range a.unknown {
		if !aboutEncryption.MatchString(v.name) && !aboutEncryption.MatchString(v.similar) {
			continue
		}
		advice := "set " + envPrefix + "AGE_IDENTITY or " + envPrefix + "AGE_RECIPIENT instead, or unset it"
		if v.similar != "" {
			advice = "did you mean " + v.similar + "?"
		}
		return cli.Usagef("%s is not a known variable, so backups would not be encrypted; %s", v.name, advice)
	}
	return nil
}
