package admin

import (
	"maps"
	"strings"
	"testing"
)

func TestCommandLineHasNoSecrets(t *testing.T) {
	got := parseCommandLine(strings.Fields("/usr/bin/etcd --name a -enable-pprof --quota-backend-bytes -1 --discovery-password -hunter2 " +
		"--discovery-user=me:hunter2 --initial-cluster-token hunter2 --discovery-endpoints=https://me:hunter2@d:1,https://e:1 " +
		"--auth-token=jwt,priv-key=/k --auth-token-ttl 5 --pre-vote")).Flags
	want := map[string]string{
		"name": "a", "enable-pprof": "true", "quota-backend-bytes": "-1", "discovery-password": "***", "discovery-user": "***",
		"initial-cluster-token": "***", "discovery-endpoints": "https://***@d:1,https://e:1", "auth-token": "jwt,priv-key=/k",
		"auth-token-ttl": "5", "pre-vote": "true",
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v\nwant %v", got, want)
	}
}
