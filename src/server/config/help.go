package config

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"
	"time"

	"quoin.dev/api/version"
	"quoin.dev/pkg/human"
	"quoin.dev/server/logging"
)

const usageHead = `Usage:
  quoin [flags]                 start a member
  quoin [flags] --check-config  check the configuration and exit (not in etcd)
  quoin --version               print version information
  quoin --help                  print this help
  quoin completion SHELL        print a completion script for bash, fish, powershell or zsh (not in etcd)

Examples:
  # Start a single member on localhost:2379, with its data in default.etcd.
  quoin

  # Start the first of three members. Start the others with their own --name and URLs.
  quoin --name a --data-dir /var/lib/quoin \
    --listen-peer-urls http://10.0.0.1:2380 --initial-advertise-peer-urls http://10.0.0.1:2380 \
    --listen-client-urls http://10.0.0.1:2379 --advertise-client-urls http://10.0.0.1:2379 \
    --initial-cluster a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380

  # Join a cluster after "quoinctl member add d --peer-urls=http://10.0.0.4:2380".
  quoin --name d --initial-cluster-state existing --initial-cluster a=...,d=http://10.0.0.4:2380 ...

  # Bootstrap, join or rejoin as needed. The file says how many of the listed members form the cluster.
  quoin --name a --initial-cluster-state auto --initial-cluster a=...,b=...,c=...,d=...,e=... --cluster-size-file /etc/quoin/size ...

  # Set flags through environment variables.
  ETCD_NAME=a ETCD_DATA_DIR=/data quoin

  # Check a configuration file. Its keys are the flag names.
  quoin --config-file quoin.yaml --check-config

quoin accepts the flags of etcd 3.4 to 3.7. Flags that etcd lacks are marked "Not in etcd". Each flag below is followed by its default.

Each flag below has an environment variable, such as ETCD_DATA_DIR for --data-dir. Setting both is an error.
With --config-file, all other flags and environment variables are ignored.
`

const usageFoot = `
Signals:
  SIGTERM, SIGINT    finish calls, transfer leadership and exit; a second signal exits immediately

Exit codes:
  0    clean shutdown, member removed from the cluster, or --check-config found no problems
  1    startup failure or fatal error (see the last log line), or --check-config found a problem
  2    unknown flag or malformed flag value; also a crash, so supervisors should restart after it
`

// WriteHelp prints the usage, examples and every flag with its default, by section.
func WriteHelp(w io.Writer) {
	_, r := newDefault()
	fmt.Fprint(w, usageHead)
	for _, s := range r.sections {
		fmt.Fprintf(w, "\n%s:\n", s.title)
		for _, name := range s.names {
			f := r.fs.Lookup(name)
			fmt.Fprintf(w, "  --%s '%s'\n        %s\n", name, f.DefValue, f.Usage)
		}
	}
	fmt.Fprint(w, usageFoot)
}

// Explain prints the output for an error from Parse and returns the exit code. The code is 0 for --help and --version. It is 2,
// with the usage text, for a malformed command line. It is 1, with one log line, for invalid settings. It is also 1 if writing to
// stdout fails.
func Explain(err error, stdout, stderr io.Writer) int {
	out := &human.ErrWriter{To: stdout}
	code := explain(err, out, stderr)
	if err := out.Err(); err != nil && code == 0 {
		fmt.Fprintln(stderr, err)
		return 1
	}
	return code
}

func explain(err error, stdout, stderr io.Writer) int {
	var usage *UsageError
	var completion *CompletionRequest
	switch {
	case err == nil:
		return 0
	case errors.Is(err, flag.ErrHelp):
		WriteHelp(stdout)
		return 0
	case errors.Is(err, ErrVersion):
		fmt.Fprint(stdout, version.Text())
		return 0
	case errors.As(err, &completion):
		return completion.run(stdout, stderr)
	case errors.As(err, &usage):
		fmt.Fprintf(stderr, "%s\n%s", usage.Error(), strings.SplitAfterN(usageHead, "\n\n", 2)[0])
		return 2
	}
	level := "warn" // as etcd does, so that log filters which look for the message keep finding it
	var conflict *ConflictError
	if errors.As(err, &conflict) {
		level = "fatal"
	}
	encoder := json.NewEncoder(stderr)
	encoder.SetEscapeHTML(false)
	encoder.Encode(struct { //nolint:errcheck // stderr is the last resort
		Level   string `json:"level"`
		Time    string `json:"ts"`
		Caller  string `json:"caller"`
		Message string `json:"msg"`
		Error   string `json:"error"`
	}{level, time.Now().Format(logging.TimeLayout), "config/help.go:1", "failed to verify flags", err.Error()})
	return 1
}
