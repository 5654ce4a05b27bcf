package webguard

import (
	"io"
	"net/http"
	"net/http/pprof"
	"os"
	"regexp"
	"strings"

	"quoin.dev/api/usagepb"
)

// RegisterProfiles adds the pages of net/http/pprof to mux. They need no login, so the command line has no secrets.
func RegisterProfiles(mux *http.ServeMux) {
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", serveCommandLine)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
}

func serveCommandLine(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, strings.Join(RedactArgs(os.Args), "\x00")) // the client is gone if it fails
}

// assignment matches an argument with a name and a value. A space may separate them if a script has quoted both together.
var assignment = regexp.MustCompile(`(?s)^(\s*-*([\w.-]+)[=\s])(.*)$`)

// RedactArgs returns a command line without its secrets. It does not know which flags take a value, so whatever follows the name of
// a secret counts as one.
func RedactArgs(args []string) []string {
	shown := make([]string, len(args))
	for i, arg := range args {
		shown[i] = redactArgument(arg)
		if i > 0 && namesSecret(args[i-1]) {
			shown[i] = usagepb.Redacted
		}
	}
	return shown
}

// namesSecret reports whether an argument is a flag that takes a secret from the next one.
func namesSecret(arg string) bool {
	return strings.HasPrefix(arg, "-") && !strings.Contains(arg, "=") && usagepb.IsSecret(strings.TrimLeft(arg, "-"))
}

// redactArgument also searches the value for further assignments, since one argument may hold several.
func redactArgument(arg string) string {
	parts := assignment.FindStringSubmatch(arg)
	if parts == nil {
		return usagepb.Redact("", arg)
	}
	head, name, value := parts[1], parts[2], parts[3]
	return head + usagepb.Redact(name, redactArgument(value))
}
