// Command debugshell is the debug image's /bin/sh: a POSIX shell with the common utilities built in. It is written in Go, so that the same
// reproducible build produces the whole image.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
	"mvdan.cc/sh/moreinterp/coreutils"
	"mvdan.cc/sh/v3/interp"
	"mvdan.cc/sh/v3/syntax"
)

func main() {
	command := flag.String("c", "", "run these commands instead of reading from a file or the terminal")
	flag.Parse()
	err := run(*command, flag.Args())
	if status, ok := errors.AsType[interp.ExitStatus](err); ok {
		os.Exit(int(status))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "sh:", err)
		os.Exit(1)
	}
}

func run(command string, args []string) error {
	options := []interp.RunnerOption{
		interp.StdIO(os.Stdin, os.Stdout, os.Stderr),
		interp.ExecHandlers(coreutils.ExecHandler),
	}
	var script io.Reader = os.Stdin
	name := ""
	if len(args) > 0 {
		name = args[0]
		options = append(options, interp.Params(append([]string{"--"}, args[1:]...)...))
	}
	switch {
	case command != "":
		script = strings.NewReader(command)
	case len(args) > 0:
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		script = f
	case term.IsTerminal(int(os.Stdin.Fd())):
		return interactive(options)
	}
	r, err := interp.New(options...)
	if err != nil {
		return err
	}
	prog, err := syntax.NewParser().Parse(script, name)
	if err != nil {
		return err
	}
	return r.Run(context.Background(), prog)
}

// interactive runs one statement at a time, and continues after a statement fails.
func interactive(options []interp.RunnerOption) error {
	r, err := interp.New(append(options, interp.Interactive(true))...)
	if err != nil {
		return err
	}
	parser := syntax.NewParser()
	fmt.Print("$ ")
	for statements, err := range parser.InteractiveSeq(os.Stdin) {
		if err != nil {
			return err
		}
		if parser.Incomplete() {
			fmt.Print("> ")
			continue
		}
		for _, s := range statements {
			if err := r.Run(context.Background(), s); r.Exited() {
				return err
			}
		}
		fmt.Print("$ ")
	}
	return nil
}
