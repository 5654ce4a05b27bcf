package v2_test

import (
	"strings"
	"testing"

	"quoin.dev/client"
	v2 "quoin.dev/proxy/internal/v2"
)

func TestEnableGivesRootItsRole(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t)
	c, err := client.New(cluster)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.UserAdd(t.Context(), "root", "pw"); err != nil {
		t.Fatal(err)
	}
	if got := ask(t, serve(t, v2.Config{Cluster: cluster}), "PUT /v2/auth/enable"); !strings.HasPrefix(got, "200") {
		t.Error(got)
	}
}
