// Package yaml reads the configuration of a client from a file, in YAML or JSON.
//
// The keys are the JSON names of the fields of client.Config, and these:
//
//	cert-file, key-file        the client certificate and its key
//	trusted-ca-file            the CAs that verify members; the default is the system CAs
//	insecure-transport         true: no TLS
//	insecure-skip-tls-verify   true: accept any member certificate
//
// A duration is a string with units, such as 5s, or a number of nanoseconds. Keys are case-insensitive, and unknown keys are
// ignored. But the names that other programs use for TLS files are errors if TLS is on and the correct key is missing, since
// ignoring them would silently drop a protection that the user expects.
package yaml

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"quoin.dev/client"
	"quoin.dev/pkg/input"
	"quoin.dev/pkg/tlsfiles"
)

// file is the schema of a configuration file. Fields without a JSON name use their Go name.
type file struct {
	client.Config

	Cert        string `json:"cert-file"`
	Key         string `json:"key-file"`
	CA          string `json:"trusted-ca-file"`
	NoTLS       bool   `json:"insecure-transport"`
	NoTLSVerify bool   `json:"insecure-skip-tls-verify"`
}

// misnamedTLSKeys maps other programs' names for TLS files to the correct keys.
var misnamedTLSKeys = map[string]string{"cert": "cert-file", "key": "key-file", "cacert": "trusted-ca-file", "ca-file": "trusted-ca-file"}

// NewConfig reads a configuration file. The result has a TLS config unless the file sets insecure-transport. The TLS files are
// read once; to reload them, set Config.GetTLS.
func NewConfig(fpath string) (*client.Config, error) {
	text, err := input.Settings.ReadText(fpath)
	if err != nil {
		return nil, err
	}
	f, err := read(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", fpath, err)
	}
	return &f.Config, nil
}

func read(text []byte) (*file, error) {
	document, err := input.ParseYAML(text)
	if err != nil {
		return nil, err
	}
	if document.Kind != input.Mapping && document.Kind != input.Null {
		return nil, errors.New(`want lines of the form "name: value"`)
	}
	f := &file{}
	fields := map[string]any{}
	collect(reflect.ValueOf(f).Elem(), fields)
	for _, setting := range document.Fields {
		name := strings.ToLower(setting.Key)
		if setting.Kind == input.Null || fields[name] == nil {
			continue
		}
		if err := set(fields[name], setting.Node); err != nil {
			return nil, fmt.Errorf("line %d: invalid value for %q: %w", setting.Line, setting.Key, err)
		}
	}
	if f.NoTLS {
		return f, nil
	}
	for _, setting := range document.Fields {
		right, found := misnamedTLSKeys[strings.ToLower(setting.Key)]
		if found && setting.Kind != input.Null && *fields[right].(*string) == "" {
			return nil, fmt.Errorf("line %d: unknown setting %q, want %q", setting.Line, setting.Key, right)
		}
	}
	store, err := tlsfiles.Open(tlsfiles.Options{
		Files: tlsfiles.Files{Cert: f.Cert, Key: f.Key, CA: f.CA},
		Base:  &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: f.NoTLSVerify},
	})
	if err != nil {
		return nil, err
	}
	f.TLS = store.Client()
	return f, nil
}

// collect maps the names of settings to pointers to their fields.
func collect(v reflect.Value, fields map[string]any) {
	for field, value := range v.Fields() {
		if field.Anonymous {
			collect(value, fields)
			continue
		}
		name := cmp.Or(field.Tag.Get("json"), field.Name)
		fields[strings.ToLower(name)] = value.Addr().Interface()
	}
}
