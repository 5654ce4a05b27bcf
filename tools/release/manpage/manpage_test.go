package manpage

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	backup "quoin.dev/backup/command"
	ctl "quoin.dev/ctl/command"
	proxy "quoin.dev/proxy/command"
	"quoin.dev/server/config"
	utl "quoin.dev/utl/command"
)

// TestPagesHaveEveryCommandAndFlag checks the rendered pages if groff is installed, and their source otherwise.
func TestPagesHaveEveryCommandAndFlag(t *testing.T) {
	want := map[string][]string{}
	for _, group := range config.Reference() {
		for _, s := range group.Settings {
			if !s.FileOnly {
				want[Files[0]] = append(want[Files[0]], "--"+s.Name)
			}
		}
	}
	want[Files[1]] = commands(ctl.Manual("quoinctl"))
	want[Files[2]] = commands(utl.Manual("quoinutl"))
	want[Files[3]] = append(commands(proxy.Manual("quoin-proxy")), "--trusted-ca-file")
	want[Files[4]] = append(commands(backup.Manual("quoin-backup")), "--age-identity")
	for _, file := range Files {
		page := text(file, "1.2.3", time.Unix(1_700_000_000, 0))
		if !strings.HasPrefix(page, ".TH QUOIN") || !strings.Contains(page, `"2023-11-14" "quoin 1.2.3"`) {
			t.Errorf("%s begins with %.80q", file, page)
		}
		if groff, err := exec.LookPath("groff"); err == nil {
			cmd := exec.Command(groff, "-man", "-Tascii", "-ww", "-P-cbou", "-rLL=500n")
			cmd.Stdin = strings.NewReader(page)
			var warnings strings.Builder
			cmd.Stderr = &warnings
			out, err := cmd.Output()
			if err != nil || warnings.Len() > 0 {
				t.Errorf("groff reads %s: %v\n%s", file, err, warnings.String())
			}
			page = string(out)
		} else {
			page = strings.ReplaceAll(page, `\-`, "-")
		}
		for _, text := range want[file] {
			if !strings.Contains(page, text) {
				t.Errorf("%s does not have %q", file, text)
			}
		}
	}
}

func commands(cmd *cobra.Command) []string {
	all := []string{cmd.CommandPath()}
	for _, sub := range cmd.Commands() {
		if !sub.Hidden {
			all = append(all, commands(sub)...)
		}
	}
	return all
}
