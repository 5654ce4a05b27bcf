package webguard

import (
	"strings"
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/api/usagepb"
)

func TestRedactArgs(t *testing.T) {
	for name, c := range map[string]struct{ args, want string }{ // | separates arguments, and * is a hidden value
		"an assigned password":     {"--discovery-password=a=b|--name=m", "--discovery-password=*|--name=m"},
		"a separate password":      {"-discovery-password|s|--name|m", "-discovery-password|*|--name|m"},
		"a password like a flag":   {"--discovery-password|--s=t|--name=m", "--discovery-password|*|--name=m"},
		"a password after a bool":  {"--enable-pprof|--discovery-user|u:s", "--enable-pprof|--discovery-user|*"},
		"flags quoted together":    {"--name m --discovery-password s", "--name m --discovery-password *"},
		"a URL":                    {"--endpoints|http://u:s@a,http://u:s=t@b", "--endpoints|http://*@a,http://*@b"},
		"an assigned URL":          {"--initial-cluster=m=http://u:s@a", "--initial-cluster=m=http://*@a"},
		"files that hold a secret": {"--root-password-file|/p|--auth-token=jwt,priv-key=/k", "--root-password-file|/p|--auth-token=jwt,priv-key=/k"},
	} {
		t.Run(name, func(t *testing.T) {
			shown := strings.Join(RedactArgs(strings.Split("quoin|"+c.args, "|")), "|")
			NewWithT(t).Expect(strings.ReplaceAll(shown, usagepb.Redacted, "*")).To(Equal("quoin|" + c.want))
		})
	}
}
