package settings

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap/zapcore"

	"quoin.dev/server/config"
)

func readByQuoin(c commandLine) (*config.Config, error) {
	return config.ParseFrom(c.args, config.Sources{
		Env:      func(name string) (string, bool) { value, ok := c.env[name]; return value, ok },
		ReadFile: func(string) ([]byte, error) { return []byte(c.file), nil },
	})
}

// valueOf returns the effective value of a flag.
func valueOf(c *config.Config, name string) string {
	bound, fs := config.Flags()
	*bound = *c // the flags point into bound
	return fs.Lookup(name).Value.String()
}

// derived are the flags from which etcd's binary derives what it logs at startup.
var derived = []string{
	"advertise-client-urls", "auto-compaction-mode", "auto-compaction-retention", "cors", "data-dir", "feature-gates", "host-whitelist",
	"initial-advertise-peer-urls", "initial-cluster", "initial-cluster-token", "listen-client-urls", "listen-metrics-urls",
	"listen-peer-urls", "name", "wal-dir",
}

func TestCommandLines(t *testing.T) {
	keys := recorded[string](t, "file_keys.json")
	var all []commandLine
	for _, f := range recorded[etcdFlag](t, "flags.json") {
		if f.Name != "version" && f.Name != "config-file" {
			all = append(all, generate(f, f.fileKey(keys))...)
		}
	}
	type result struct {
		value string
		known bool
		err   error
	}
	byEtcd := make([]result, len(all))
	t.Run("configuration API", func(t *testing.T) {
		t.Chdir(t.TempDir())
		defer func(stderr *os.File) { os.Stderr = stderr }(os.Stderr)
		os.Stderr, _ = os.Create("log") // etcd logs as it reads a file; a nil file discards that too
		for i, c := range all {
			byEtcd[i].value, byEtcd[i].known, byEtcd[i].err = readByEtcd(c)
		}
	})
	var refused, runs int
	for i, c := range all {
		etcd := byEtcd[i]
		ours, err := readByQuoin(c)
		run := func(check func(t *testing.T)) {
			runs++
			t.Run(c.flag.Name+"/"+c.form, func(t *testing.T) { t.Parallel(); check(t) })
		}
		switch {
		case etcd.err != nil:
			refused++
		case err != nil && strings.Contains(err.Error(), "--max-request-bytes must be >0"): // etcd runs, but never serves
		case err != nil:
			run(func(t *testing.T) {
				if _, exited := runEtcd(t, c, false); !exited {
					t.Errorf("only quoin refuses: %v\n%v", err, c)
				}
			})
		case c.startOnly || warnsOfInvalidSetting(ours):
		case slices.Contains(derived, c.flag.Name) && !listensOnDefaultPort(ours):
			run(func(t *testing.T) { compareLogged(t, c, ours) })
		case etcd.known:
			if got := valueOf(ours, c.flag.Name); canonical(c.flag.Name, got) != canonical(c.flag.Name, etcd.value) {
				t.Errorf("quoin uses %q, etcd %q\n%v", got, etcd.value, c)
			}
		}
	}
	t.Logf("%d command lines: etcd's API refuses %d, and its binary runs %d", len(all), refused, runs)
	if refused > len(all)/2 {
		t.Error("too few command lines are valid to compare anything")
	}
}

// warnsOfInvalidSetting reports whether quoin logs what it uses in place of a setting that makes no sense.
func warnsOfInvalidSetting(c *config.Config) bool {
	return slices.ContainsFunc(c.Warnings, func(w config.Warning) bool { return w.Message == "starting despite an invalid setting" })
}

func listensOnDefaultPort(c *config.Config) bool {
	urls := config.Strings(slices.Concat(c.ListenClientURLs, c.ListenPeerURLs))
	return slices.ContainsFunc(urls, func(u string) bool { return !strings.HasPrefix(u, "unix:") })
}

// compareLogged compares the settings that both log at startup.
func compareLogged(t *testing.T, c commandLine, ours *config.Config) {
	logged, _ := runEtcd(t, c, true)
	if logged["initial-cluster"] == "" {
		return // etcd is about to exit
	}
	fields := zapcore.NewMapObjectEncoder()
	for _, f := range ours.Fields() {
		f.AddTo(fields)
	}
	for _, name := range derived {
		if want, ok := logged[name]; ok && canonical(name, fields.Fields[name]) != canonical(name, want) {
			t.Errorf("%s: quoin uses %v, etcd %v\n%v", name, fields.Fields[name], want, c)
		}
	}
}

// zeroMeans holds what an empty value or 0 stands for.
var zeroMeans = map[string]string{
	"auto-compaction-retention": "0s", "log-outputs": "default", "metrics": "basic",
	"cors": "*", "host-whitelist": "*", // for clients that are not browsers
}

// canonical removes the differences in spelling that have no effect.
func canonical(name string, value any) string {
	items := strings.FieldsFunc(fmt.Sprint(value), func(r rune) bool { return strings.ContainsRune("[], ", r) })
	switch name {
	case "cors", "host-whitelist", "initial-cluster": // sets
		slices.Sort(items)
	case "feature-gates": // etcd logs a stage beside its gates
		items = slices.DeleteFunc(items, func(gate string) bool { return strings.HasPrefix(gate, "All") })
	}
	text := strings.Join(slices.Compact(items), ",")
	if meant, ok := zeroMeans[name]; ok && (text == "" || text == "0") {
		return meant
	}
	return text
}
