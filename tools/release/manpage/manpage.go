// Package manpage generates the binaries' man pages from their --help texts.
//
// It does not use cobra's generator, which treats the texts as Markdown and so drops placeholders such as <key>.
package manpage

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	backup "quoin.dev/backup/command"
	ctl "quoin.dev/ctl/command"
	proxy "quoin.dev/proxy/command"
	"quoin.dev/server/config"
	utl "quoin.dev/utl/command"
)

// Files lists the pages' paths in the directory layout that man expects.
var Files = []string{"man8/quoin.8", "man1/quoinctl.1", "man1/quoinutl.1", "man8/quoin-proxy.8", "man8/quoin-backup.8"}

// Write writes the pages for a version into dir.
func Write(dir, version string, date time.Time) error {
	for _, file := range Files {
		to := filepath.Join(dir, filepath.FromSlash(file))
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(to, []byte(text(file, version, date)), 0o644); err != nil {
			return err
		}
	}
	return nil
}

func text(file, version string, date time.Time) string {
	switch file {
	case "man8/quoin.8":
		return server(version, date)
	case "man1/quoinctl.1":
		return client(ctl.Manual("quoinctl"), 1, version, date, "quoin(8), quoinutl(1)",
			"Each option can also be set by an environment variable; for example, ETCDCTL_ENDPOINTS sets --endpoints.")
	case "man8/quoin-proxy.8":
		return client(proxy.Manual("quoin-proxy"), 8, version, date, "quoin(8), quoinctl(1)", "")
	case "man8/quoin-backup.8":
		return client(backup.Manual("quoin-backup"), 8, version, date, "quoin(8), quoinctl(1)", "")
	default:
		return client(utl.Manual("quoinutl"), 1, version, date, "quoin(8), quoinctl(1)", "")
	}
}

// server returns quoin's page. In quoin's --help, section titles end with a colon, and section bodies are indented.
func server(version string, date time.Time) string {
	var help, about strings.Builder
	config.WriteHelp(&help)
	var options []string
	sections := map[string]string{}
	title := ""
	for line := range strings.Lines(help.String()) {
		switch {
		case strings.HasSuffix(line, ":\n") && !strings.HasPrefix(line, " "):
			title = strings.TrimSuffix(line, ":\n")
		case strings.HasPrefix(line, " ") || line == "\n":
			if strings.HasPrefix(line, "  --") && sections[title] == "" {
				options = append(options, title)
			}
			sections[title] += line
		default:
			about.WriteString(line)
		}
	}

	p := newPage("quoin", 8, version, date)
	p.heading("Name")
	p.line(`quoin \- strongly consistent key\-value store compatible with etcd v3`)
	p.heading("Synopsis")
	p.rows(sections["Usage"])
	p.heading("Description")
	p.text(about.String())
	p.heading("Options")
	for _, title := range options {
		p.sub(title)
		for entry := range strings.SplitSeq("\n"+strings.TrimRight(sections[title], "\n"), "\n  --") {
			if flag, usage, ok := strings.Cut(entry, "\n"); ok {
				name, value, _ := strings.Cut(flag, " ")
				p.item(bold("--"+name)+" "+escape(value), strings.ReplaceAll(usage, "        ", ""))
			}
		}
	}
	p.heading("Examples")
	p.verbatim(sections["Examples"])
	p.heading("Signals")
	p.rows(sections["Signals"])
	p.heading("Exit status")
	p.rows(sections["Exit codes"])
	p.heading("See also")
	p.line("quoinctl(1), quoinutl(1), quoin-proxy(8), quoin-backup(8)")
	return p.String()
}

// client returns the page of a binary with subcommands.
func client(root *cobra.Command, section int, version string, date time.Time, seeAlso, aboutOptions string) string {
	p := newPage(root.Name(), section, version, date)
	p.heading("Name")
	p.line(escape(root.Name()) + ` \- ` + escape(lowerFirst(root.Short)))
	p.heading("Synopsis")
	p.line(bold(root.Name()) + ` \fIcommand\fR [\fIoptions\fR] [\fIarguments\fR]`)
	p.heading("Description")
	p.text(root.Long)
	if root.HasPersistentFlags() {
		p.heading("Global options")
		if aboutOptions != "" {
			p.text(aboutOptions)
		}
		p.flags(root.PersistentFlags())
	}
	p.heading("Commands")
	for _, cmd := range root.Commands() {
		p.command(cmd)
	}
	p.heading("See also")
	p.line(seeAlso)
	return p.String()
}

func (p *page) command(cmd *cobra.Command) {
	if cmd.Hidden {
		return
	}
	if cmd.Runnable() && !cmd.HasSubCommands() { // a group is runnable only to report a missing subcommand
		p.sub(strings.TrimSuffix(cmd.UseLine(), " [flags]"))
		about := cmd.Long
		if about == "" {
			about = cmd.Short + "."
		}
		p.text(about)
		p.flags(cmd.NonInheritedFlags())
		if cmd.Example != "" {
			p.line(".PP\nExamples:\n.PP")
			p.verbatim(cmd.Example)
		}
	}
	for _, sub := range cmd.Commands() {
		p.command(sub)
	}
}

func (p *page) flags(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Name == "help" {
			return
		}
		kind, usage := pflag.UnquoteUsage(f)
		name := bold("--" + f.Name)
		if f.Shorthand != "" {
			name = bold("-"+f.Shorthand) + ", " + name
		}
		if kind != "" {
			name += ` \fI` + escape(kind) + `\fR`
		}
		switch value := strings.Trim(f.DefValue, "[]"); value {
		case "", "0", "0s", "false":
		default:
			usage += fmt.Sprintf(" (default %s)", value)
		}
		p.item(name, usage)
	})
}

func lowerFirst(text string) string { return strings.ToLower(text[:1]) + text[1:] }
