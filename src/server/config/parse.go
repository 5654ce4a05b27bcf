package config

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime"
	"strings"

	"quoin.dev/pkg/input"
)

// ErrVersion is returned for --version: print version.Text and stop with success. For --help it is flag.ErrHelp.
var ErrVersion = errors.New("version requested")

// UsageError is a command line that cannot be read; the program prints it with the usage and exits with code 2.
type UsageError struct{ Err error }

func (e *UsageError) Error() string { return e.Err.Error() }
func (e *UsageError) Unwrap() error { return e.Err }

// ConflictError is a setting that was given by flag and by variable. etcd does not guess which one was meant.
type ConflictError struct{ Variable string }

func (e *ConflictError) Error() string {
	return fmt.Sprintf("conflicting environment variable %q is shadowed by corresponding command-line flag (either unset environment variable or disable flag)", e.Variable)
}

// CheckRequest is returned for --check-config: check the settings and the resources they refer to, but do not start.
type CheckRequest struct {
	Config *Config // nil if Err is set
	Err    error   // what Parse would have returned otherwise, or the invalid settings that a member only warns about
}

func (r *CheckRequest) Error() string { return "configuration check requested" }
func (r *CheckRequest) Unwrap() error { return r.Err }

// Sources are the places that settings come from besides the arguments; Parse fills them with the real ones.
type Sources struct {
	Env         func(string) (string, bool)
	Environ     func() []string // all variables as "KEY=value", to find misspelled ones; may be nil
	ReadFile    func(path string) ([]byte, error)
	DefaultHost func() string // address that other machines reach this one by, or "" when unknown
	Arch        string        // GOARCH; empty skips the architecture check
}

// Parse reads the arguments (without the program name) and the ETCD_* variables, or the configuration file that either names, and
// returns validated settings. The error is flag.ErrHelp, ErrVersion, *UsageError, *ConflictError or a validation error. Explain
// turns each into output and an exit code.
func Parse(args []string, env func(string) (string, bool)) (*Config, error) {
	return ParseFrom(args, Sources{
		Env: env, Environ: os.Environ, ReadFile: input.Settings.ReadFile, DefaultHost: DefaultHost, Arch: runtime.GOARCH,
	})
}

// ParseFrom is Parse with every source given.
func ParseFrom(args []string, src Sources) (*Config, error) {
	if len(args) > 0 && args[0] == completionCommand {
		return nil, &CompletionRequest{Args: args[1:]}
	}
	c, r := newDefault()
	var actions actions
	actions.register(r.fs)
	wrapFlags(r.fs, c)
	if err := c.parseArguments(r.fs, args); err != nil {
		return nil, err
	}
	if extra := r.fs.Args(); actions.version && len(extra) > 0 {
		return nil, notAFlag(extra[0])
	} else if actions.version {
		return nil, ErrVersion
	}
	c, err := loadEnvOrFile(c, r.fs, src)
	if actions.check {
		if err == nil && c.tolerated() != nil {
			c, err = nil, c.blameObeyed(c.tolerated())
		}
		return nil, &CheckRequest{c, err}
	}
	return c, err
}

// actions are flags that do something other than start a member. They cannot be set by variable or file, because a container that
// set one by mistake would never start.
type actions struct{ version, check bool }

func (a *actions) register(fs *flag.FlagSet) {
	fs.BoolVar(&a.version, versionFlag, false, "Print the version and exit.")
	fs.BoolVar(&a.check, checkFlag, false, "Check the configuration and exit. Not in etcd.")
}

const (
	versionFlag = "version"
	checkFlag   = "check-config"
)

// loadEnvOrFile completes the configuration from the environment, or loads it from the configuration file if one is named.
func loadEnvOrFile(c *Config, fs *flag.FlagSet, src Sources) (*Config, error) {
	if extra := fs.Args(); len(extra) > 0 {
		return nil, errors.Join(notAFlag(extra[0]), c.tolerated()) // a missing value may be the cause
	}
	if path := configFile(c, src.Env); path != "" {
		return parseFile(path, src)
	}
	if err := applyEnv(c, fs, src.Env); err != nil {
		return nil, c.blameObeyed(err)
	}
	c.translateOld(fs)
	c.noteIgnoredVariables(fs, src)
	return finish(c, src)
}

func notAFlag(arg string) error {
	switch arg {
	case "gateway", "grpc-proxy":
		return fmt.Errorf("%q is not a valid flag; use quoin-proxy to run a proxy", arg)
	}
	if _, err := input.Bool(arg); err == nil {
		return fmt.Errorf("%q is not a valid flag; set a boolean flag with =, as in --pre-vote=false", arg)
	}
	if word := strings.TrimLeft(arg, "-\u2010\u2011\u2012\u2013\u2014\u2212"); word != arg {
		return fmt.Errorf("%q is not a valid flag: it starts with a Unicode dash; use --%s", arg, word)
	}
	return fmt.Errorf("%q is not a valid flag", arg)
}

// Default returns the settings of a member that was given no flag at all, checked and complete.
func Default() *Config {
	c, _ := newDefault()
	if err := c.complete(Sources{}); err != nil {
		panic("config: the defaults are not valid: " + err.Error())
	}
	return c
}

func newDefault() (*Config, *registrar) {
	c := &Config{explicit: map[string]bool{}}
	return c, register(c)
}

func finish(c *Config, src Sources) (*Config, error) {
	if err := c.complete(src); err != nil {
		return nil, c.blameObeyed(err)
	}
	return c, nil
}

func (c *Config) complete(src Sources) error {
	written := len(c.Warnings)
	defer func() { c.derived = len(c.Warnings) - written }()
	if err := c.checkArch(src.Arch, src.Env); err != nil {
		return err
	}
	if err := c.resolve(src.DefaultHost); err != nil {
		return err
	}
	c.tolerateInvalid()
	if err := c.Validate(); err != nil {
		return err
	}
	c.warnOddSettings()
	c.clamp()
	return nil
}

// EnvName is the variable of a flag: data-dir is ETCD_DATA_DIR.
func EnvName(flagName string) string {
	return "ETCD_" + strings.ToUpper(strings.ReplaceAll(flagName, "-", "_"))
}

// applyEnv sets every flag that was not given from its variable. An empty variable counts as not set.
func applyEnv(c *Config, fs *flag.FlagSet, env func(string) (string, bool)) error {
	if env == nil {
		return nil
	}
	for _, name := range oldNames() {
		value, _ := env(EnvName(name))
		c.keepIfOld(Variable, name, value)
	}
	var first error
	fs.VisitAll(func(f *flag.Flag) {
		value, ok := env(EnvName(f.Name))
		if plain, err := input.Value(value); first != nil || !ok || err == nil && plain == "" {
			return
		}
		switch {
		case f.Name == checkFlag:
			// This flag is command-line only. UnknownEnv reports the variable.
		case f.Name == versionFlag:
			c.warn("cannot set special environment variable", "key", "ETCD_VERSION", "value", value)
		case c.keepIfOld(Variable, f.Name, value):
		case c.explicit[f.Name]:
			first = &ConflictError{EnvName(f.Name)}
		default:
			if err := fs.Set(f.Name, value); err != nil {
				first = fmt.Errorf("invalid value %q for %s: %w", value, EnvName(f.Name), err)
			}
			if first != nil || f.Value.String() != f.DefValue {
				c.noteObeyed(f, EnvName(f.Name), false)
			}
		}
	})
	return first
}

func configFile(c *Config, env func(string) (string, bool)) string {
	if c.ConfigFile != "" || env == nil {
		return c.ConfigFile
	}
	path, _ := env(EnvName("config-file"))
	if plain, err := input.Value(path); err == nil {
		return plain
	}
	return path
}

// UnknownEnv lists the ETCD_* variables in environ ("KEY=value" strings) that no flag reads. That includes names with lower-case
// letters, unless the operating system ignores case.
func UnknownEnv(environ []string) []string {
	_, r := newDefault()
	known := map[string]bool{"ETCD_VERSION": true, archVariable: true}
	r.fs.VisitAll(func(f *flag.Flag) { known[EnvName(f.Name)] = true })
	for _, name := range oldNames() {
		known[EnvName(name)] = true
	}
	var unknown []string
	for _, entry := range environ {
		name, _, _ := strings.Cut(entry, "=")
		upper := strings.ToUpper(name)
		if runtime.GOOS == "windows" {
			name = upper
		}
		if strings.HasPrefix(upper, "ETCD_") && !known[name] {
			unknown = append(unknown, name)
		}
	}
	return unknown
}
