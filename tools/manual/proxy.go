package main

import (
	"github.com/spf13/pflag"

	"quoin.dev/proxy/command"
)

// proxyFlags returns the generator of the table for `quoin-proxy NAME start`.
func proxyFlags(name string) func() (string, error) {
	return func() (string, error) {
		start, _, err := command.Manual("quoin-proxy").Find([]string{name, "start"})
		if err != nil {
			return "", err
		}
		var visible pflag.FlagSet
		start.Flags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				// A usage text marks the name of its value with backquotes.
				plain := *f
				_, plain.Usage = pflag.UnquoteUsage(f)
				visible.AddFlag(&plain)
			}
		})
		visible.SortFlags = true
		return flagTable(&visible), nil
	}
}
