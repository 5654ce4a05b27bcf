package term

import (
	"strings"
	"testing"
)

func TestLine(t *testing.T) {
	for _, c := range []struct {
		settings                        []Setting
		exported, endpoints, args, want string
		foreign                         bool
	}{
		{args: "alarm disarm", want: "q alarm disarm"},
		{settings: []Setting{{"user", "a b"}}, endpoints: "a b", args: "x", want: "q '--user=a b' --endpoints=a,b x"},
		{exported: "endpoints", endpoints: "a", args: "x", want: "ETCDCTL_ENDPOINTS=a q x"},
		{settings: []Setting{{"command-timeout", "9s"}}, args: "x --command-timeout=10m", want: "q x --command-timeout=10m"},
		{exported: "command-timeout", args: "x --command-timeout=10m", want: "ETCDCTL_COMMAND_TIMEOUT=10m q x"},
		{exported: "discovery-srv", args: "x", want: "q x"},
		{exported: "discovery-srv endpoints", endpoints: "a", args: "x", want: "env -u ETCDCTL_DISCOVERY_SRV ETCDCTL_ENDPOINTS=a q x"},
		{settings: []Setting{{"discovery-srv", "d"}}, endpoints: "a", args: "x", want: "q --endpoints=a x"},
		{exported: "write-out", args: "x", want: "env -u ETCDCTL_WRITE_OUT q x"},
		{exported: "password-file", args: "x --user=root", want: "env -u ETCDCTL_PASSWORD_FILE q --user=root x"},
		{exported: "user password", args: "x --user=root", want: "env -u ETCDCTL_PASSWORD ETCDCTL_USER=root q x"},
		{settings: []Setting{{"auth-jwt-token", "secret"}}, args: "x --user=root", want: "q --user=root x"},
		{settings: []Setting{{"auth-jwt-token", "secret"}}, args: "x", want: "q --auth-jwt-token=" + tokenFromVariable + " x"},
		{args: "x -- --user=root", want: "q x -- --user=root"},
		{args: "x a`", want: `q x $'\x61\x60'`},
		{
			settings: []Setting{{"cacert", "/c a"}}, foreign: true, endpoints: "a", args: "x --command-timeout=1h",
			want: "ETCDCTL_CACERT='/c a' ETCDCTL_COMMAND_TIMEOUT=1h ETCDCTL_ENDPOINTS=a q x",
		},
	} {
		s := Shell{Program: "q", Settings: c.settings, Exported: strings.Fields(c.exported), Foreign: c.foreign}
		if got := s.Line(strings.Fields(c.endpoints), strings.Fields(c.args)...); got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}

func TestLineCarriesTheContextAsAFlag(t *testing.T) {
	s := Shell{Program: "quoinctl", Context: "eu prod", ContextEndpoints: []string{"a:1", "b:1"}, Exported: []string{"endpoints"}, Foreign: true}
	for want, got := range map[string]string{
		"quoinctl '--context=eu prod' status":                 s.Line(nil, "status"),
		"quoinctl '--context=eu prod' txn":                    s.Line([]string{"a:1", "b:1"}, "txn"),
		"quoinctl '--context=eu prod' --endpoints=b:1 defrag": s.Line([]string{"b:1"}, "defrag"),
		"quoinctl '--context=eu prod' --user=root auth":       s.Line(nil, "auth", "--user=root"),
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
