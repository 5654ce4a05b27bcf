package command

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/input"
	"quoin.dev/pkg/input/inputflag"
)

const defaultCommandTimeout = 5 * time.Second

// globalFlags apply to every command. Each is also read from ETCDCTL_<NAME>.
type globalFlags struct {
	context      string
	contextsFile string

	endpoints []string

	dialTimeout      time.Duration
	commandTimeout   time.Duration
	keepAliveTime    time.Duration
	keepAliveTimeout time.Duration
	maxRequestBytes  int
	maxRecvBytes     int

	insecureTransport     bool
	insecureSkipTLSVerify bool
	tlsServerName         string
	caFile                string
	certFile              string
	keyFile               string

	user         string
	password     string
	passwordFile string
	token        string

	discoverySRV      string
	discoverySRVName  string
	insecureDiscovery bool

	writeOut string
	hex      bool
	debug    bool
}

func (g *globalFlags) register(fs *pflag.FlagSet) {
	fs.StringVar(&g.context, "context", "", "take the endpoints and credentials from this entry of the contexts file"+cli.NotInEtcdMark)
	fs.StringVar(&g.contextsFile, "contexts-file", "", "read contexts from this file instead of ~/.config/quoin/contexts.yaml"+cli.NotInEtcdMark)

	fs.Var(newListValue(&g.endpoints, "127.0.0.1:2379"), "endpoints", "comma-separated client endpoints, each host:port or a URL")
	fs.DurationVar(&g.dialTimeout, "dial-timeout", 2*time.Second, "timeout for connecting and authenticating")
	fs.DurationVar(&g.commandTimeout, "command-timeout", defaultCommandTimeout, "timeout for each request")
	fs.DurationVar(&g.keepAliveTime, "keepalive-time", 2*time.Second, "idle time before a keepalive ping; gRPC raises it to at least 10s")
	fs.DurationVar(&g.keepAliveTimeout, "keepalive-timeout", 6*time.Second,
		"close the connection if a keepalive ping gets no response within this time")
	fs.IntVar(&g.maxRequestBytes, "max-request-bytes", 0, "maximum request size in bytes (0: 2 MiB)")
	fs.IntVar(&g.maxRecvBytes, "max-recv-bytes", 0, "maximum response size in bytes (0: 2 GiB)")

	fs.BoolVar(&g.insecureTransport, "insecure-transport", true,
		"connect without TLS unless a TLS flag or an https endpoint is given; false requires TLS")
	fs.BoolVar(&g.insecureSkipTLSVerify, "insecure-skip-tls-verify", false,
		"use TLS without verifying the server certificate (insecure; for testing only)")
	fs.StringVar(&g.tlsServerName, "tls-server-name", "",
		"verify the server certificate against this name instead of the endpoint's host"+cli.NotInEtcdMark)
	fs.StringVar(&g.caFile, "cacert", "", "CA certificate file (PEM) for verifying the server")
	fs.StringVar(&g.certFile, "cert", "", "client certificate file (PEM); requires --key")
	fs.StringVar(&g.keyFile, "key", "", "private key file (PEM) for --cert")

	fs.StringVar(&g.user, "user", "", "authenticate as name or name:password; prompts for the password if none is given")
	fs.StringVar(&g.password, "password", "", "password for --user; --user must then be just the name")
	fs.StringVar(&g.passwordFile, "password-file", "", "read the password for --user from this file instead of prompting"+cli.NotInEtcdMark)
	fs.StringVar(&g.token, "auth-jwt-token", "", "JWT to authenticate with instead of a user name and password")

	fs.StringVarP(&g.discoverySRV, "discovery-srv", "d", "", "discover the endpoints from the DNS SRV records of this domain")
	fs.StringVar(&g.discoverySRVName, "discovery-srv-name", "", "service name suffix for DNS SRV discovery")
	fs.BoolVar(&g.insecureDiscovery, "insecure-discovery", true, "also accept SRV records for endpoints without TLS")

	fs.StringVarP(&g.writeOut, "write-out", "w", "simple",
		"output format: fields, json, protobuf, simple, table or yaml (etcdctl lacks yaml)")
	fs.BoolVar(&g.hex, "hex", false, "print keys and values (-w simple) or IDs (-w fields, member list) in hexadecimal")
	fs.BoolVar(&g.debug, "debug", false, "log the global flags and gRPC connection events to stderr")
}

// visibleFlags returns an unhidden copy of fs, for listing the flags that the commands' usage texts hide.
func visibleFlags(fs *pflag.FlagSet) *pflag.FlagSet {
	shown := pflag.NewFlagSet("", pflag.ContinueOnError)
	fs.VisitAll(func(f *pflag.Flag) {
		c := *f
		c.Hidden = false
		shown.AddFlag(&c)
	})
	return shown
}

// longDashes are the Unicode dashes that editors and web pages substitute for a flag's hyphens.
const longDashes = "\u2010\u2011\u2012\u2013\u2014\u2212"

// checkDashes warns about flags that are written with a Unicode dash, and so are positional arguments. As a range end, one covers
// nearly all keys, so it is an error in a command that would delete or expose them. It must not replace a value either.
func (a *app) checkDashes(command string, flags *pflag.FlagSet, args []string) error {
	if n := flags.ArgsLenAtDash(); n >= 0 { // arguments after -- are literal
		args = args[:n]
	}
	for _, arg := range args {
		flag := strings.TrimLeft(arg, longDashes+"-")
		name, _, _ := strings.Cut(flag, "=")
		isFlag := flags.Lookup(name) != nil || len(name) == 1 && flags.ShorthandLookup(name) != nil
		if isFlag && strings.IndexAny(arg, longDashes) == 0 {
			text := fmt.Sprintf("%s starts with a Unicode dash instead of hyphens; write --%s", arg, flag)
			if command == "del" || command == "grant-permission" || command == "put" && slices.Index(args, arg) == 1 {
				return cli.BadArgs(text)
			}
			cli.PrintWarning(a.Stderr, "%s", text)
		}
	}
	return nil
}

// globalSyntax lists the global flags whose type does not tell how to read them.
var globalSyntax = map[string]input.Syntax{
	"endpoints": input.AsAddresses, "user": input.AsUser, "password": input.AsPassword,
}

// wrapFlags makes the flags accept values as manifests and templates write them. Credentials, and the texts that single
// commands take, are used as given.
func wrapFlags(root *cobra.Command) {
	root.PersistentFlags().VisitAll(func(f *pflag.Flag) {
		if !slices.Contains([]string{"user", "password", "auth-jwt-token"}, f.Name) {
			inputflag.Reader{Syntax: globalSyntax}.Wrap(f)
		}
	})
	inputflag.Each(root, inputflag.WrapScalar)
}
