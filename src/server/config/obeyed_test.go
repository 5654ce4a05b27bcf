package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestSettingsThatEtcdIgnores(t *testing.T) {
	const always = "3.7.0"
	// The value is the newest cluster version that gets a warning.
	for given, newest := range map[string]string{
		"trusted-ca-file: ca":                          always,
		"Client-Cert-Auth: true":                       always,
		"peer-crl-file: crl":                           always,
		"peer-cert-file: without-a-key":                always,
		"auto-tls: true\nmax-wals: many":               always,
		"client-transport-security.auto-tls: true":     always,
		`"name ": a`:                                   always,
		"ETCD_ROOT_PASSWORD_FILE=password":             always,
		"auto-defrag: false":                           "",
		"ETCD_AUTO_DEFRAG=false":                       "",
		"ETCD_MAX_REPAIRS=many":                        "",
		"ETCD_TLS_MIN_VERSION=TLS1.3":                  "3.5.0",
		"peer-transport-security: {allowed-cn: a}":     "3.5.0",
		"ETCD_SOCKET_REUSE_PORT=true":                  "3.4.0",
		"client-transport-security: {auto-tls: true}":  "",
		"Name: a\ntrusted-ca-file:\npeer-key-file: ''": "",
		"ETCD_TRUSTED_CA_FILE=ca":                      "",
		"ETCD_MAX_WALS=many":                           "",
	} {
		name, value, isVariable := strings.Cut(given, "=")
		if !isVariable {
			name, value = "ETCD_CONFIG_FILE", "c.yaml"
		}
		c, err := ParseFrom(nil, Sources{
			Env:      func(key string) (string, bool) { return map[string]string{name: value}[key], key == name },
			ReadFile: func(string) ([]byte, error) { return []byte(given), nil },
		})
		for _, version := range []string{"3.4.0", "3.5.0", always} {
			output := fmt.Sprint(err)
			if err == nil {
				output = fmt.Sprint(slices.Concat(c.Warnings, c.NewerThan(version)))
			}
			if strings.Contains(output, "etcd ignores") != (version <= newest) {
				t.Errorf("%q at cluster version %s: %s", given, version, output)
			}
		}
	}
}

func TestRootPasswordOfTheChartIsNoLeftover(t *testing.T) {
	env := map[string]string{
		"ETCD_ROOT_PASSWORD_FILE": "password", "ETCD_INITIAL_CLUSTER_STATE": "auto", "ETCD_INITIAL_CLUSTER": "default=http://localhost:2380",
	}
	c, err := ParseFrom(nil, Sources{Env: func(key string) (string, bool) { return env[key], env[key] != "" }})
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(fmt.Sprint(c.Warnings), "etcd ignores") {
		t.Error(c.Warnings)
	}
}
