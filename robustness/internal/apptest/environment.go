package apptest

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// environment returns the command's variables. Of duplicates, the last one counts.
func environment(a addresses, client int, user *User, controlURL, token string) []string {
	endpoints := a.endpoints(client)
	env := slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		setting, ok := strings.CutPrefix(name, "ETCDCTL_")
		// The other settings select another cluster, or are its credentials.
		neutral := setting == "API" || setting == "WRITE_OUT" || strings.Contains(setting, "_TIME")
		return ok && !neutral
	})
	env = append(env, "ETCDCTL_ENDPOINTS="+endpoints, "ETCD_ENDPOINTS="+endpoints, urlVariable+"="+controlURL, tokenVariable+"="+token)
	if user != nil {
		env = append(env, "ETCDCTL_USER="+user.Name+":"+user.Password, "ETCD_USERNAME="+user.Name, "ETCD_PASSWORD="+user.Password)
	}
	// Unlike Go, curl and Python send requests for loopback addresses to a configured proxy.
	if exempt := cmp.Or(os.Getenv("no_proxy"), os.Getenv("NO_PROXY")); exempt != "*" {
		if a.advertise != Loopback {
			exempt += "," + a.advertise
		}
		env = append(env, "no_proxy="+strings.TrimPrefix(exempt+",127.0.0.1,localhost", ","))
	}
	if self, err := os.Executable(); err == nil { // for `quoin-lab inject`
		env = append(env, "PATH="+strings.TrimPrefix(os.Getenv("PATH")+":"+filepath.Dir(self), ":"))
	}
	return env
}
