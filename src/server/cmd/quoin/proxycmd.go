package main

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"quoin.dev/server/internal/base/sibling"
)

// This file forwards etcd's proxy subcommands to quoin-proxy.

const (
	etcdName = "etcd"
	program  = "quoin-proxy"
)

// runProxy inspects a command line, including the program name. For "etcd gateway" and "etcd grpc-proxy", it runs quoin-proxy with the
// same arguments, and returns the exit code unless the process was replaced. For anything else, ok is false.
func runProxy(args []string, stderr io.Writer) (code int, ok bool) {
	if len(args) < 2 || strings.TrimSuffix(filepath.Base(args[0]), ".exe") != etcdName || args[1] != "gateway" && args[1] != "grpc-proxy" {
		return 0, false
	}
	path, err := sibling.Find(program)
	if err == nil {
		code, err = forwardToProxy(path, args[1:])
	}
	if err != nil {
		fmt.Fprintf(stderr, "Error: %v\n", err)
		return 1, true
	}
	return code, true
}
