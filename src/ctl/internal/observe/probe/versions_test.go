package probe

import (
	"errors"
	"testing"
	"time"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"
	"quoin.dev/client"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

func startVersions(t *testing.T, versions ...string) (*cluster, client.Config) {
	c, cfg := startCluster(t)
	for i, version := range versions {
		c.members[i].onStatus = func(s *pb.StatusResponse) { s.Version = version }
	}
	return c, cfg
}

func judgeOnce(cfg client.Config) (diagnosis.Report, error) {
	p := New(cfg, time.Minute)
	defer p.Close()
	f, err := p.Facts()
	return diagnosis.Judge(f), err
}

func TestSoftware(t *testing.T) {
	const held = `{"product":"0.2.0","cluster_version":"3.5.0","holds_version":true}`
	for _, test := range []struct {
		version, trailer string
		proxied          bool
		want             string
	}{
		{"3.7.5", held, true, "quoin 0.2.0"}, {"3.7.5", "{}", false, "quoin"},
		{"3.7.5", "", false, "etcd 3.7.5"}, {"3.7.5", "", true, "unknown"}, {"3.5.5", "", true, "etcd 3.5.5"},
	} {
		c, cfg := startVersions(t, test.version)
		if c.members[0].trailer = test.trailer; test.proxied {
			c.listed[0].ClientURLs = nil
		}
		r, err := judgeOnce(cfg)
		if err != nil || r.Members[0].Software.String() != test.want || (r.Rollback != nil && r.Rollback.Held) != (test.trailer == held) {
			t.Errorf("%+v: %+v, %v", test, r, err)
		}
	}
}

func TestOldEtcdWithoutLogin(t *testing.T) {
	for _, denial := range []error{nil, rpctypes.ErrGRPCUserEmpty} {
		c, cfg := startVersions(t, "3.5.5")
		cfg.Username, c.members[2].statusErr = "", denial
		for _, m := range c.members {
			m.noAuth, m.readErr = true, rpctypes.ErrGRPCUserEmpty
		}
		if r, err := judgeOnce(cfg); !errors.Is(err, rpctypes.Error(denial)) || err == nil && r.Verdict != diagnosis.Healthy {
			t.Errorf("denial %v: %q, %v", denial, r.Reasons, err)
		}
	}
}
