package diagnosis_test

import (
	"cmp"
	"strings"
	"testing"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/ctl/internal/observe/diagnosis"
)

func TestRollback(t *testing.T) {
	for _, test := range []struct {
		cluster, members, advice string
		held                     bool
	}{
		{"3.5.0", "holds holds holds", "etcd 3.5 is possible until you run `quoinctl migrate finalize`.", true},
		{"3.4.0", "etcd holds etcd", "Switch m1, m3 to quoin, then run `quoinctl migrate finalize`.", true},
		{"3.5.0", "etcd holds released", "but m3 would end that", false},
		{"3.6.0", "quoin holds quoin", "until you run", true},
		{"3.6.0", "etcd quoin quoin", "--hold-cluster-version", false},
		{"3.6.0", "downgrades holds quoin", "a downgrade is in progress", false},
		{"3.5.0", "etcd etcd etcd", "", false},
		{"3.7.0", "holds quoin etcd", "", false},
		{"3.0.0", "quoin quoin quoin", "", false},
	} {
		f := facts("l f f")
		for i, kind := range strings.Fields(test.members) {
			m := &f.Members[i]
			m.Status.Version, m.Status.DowngradeInfo = "3.7.5", &pb.DowngradeInfo{Enabled: kind == "downgrades"}
			m.Software = diagnosis.Software{Implementation: "quoin", ClusterVersion: test.cluster, HoldsVersion: kind == "holds"}
			switch kind {
			case "etcd":
				m.Status.Version, m.Software = test.cluster, diagnosis.Software{Implementation: "etcd"}
			case "released":
				m.Software.ClusterVersion = ""
			}
		}
		r := diagnosis.Judge(f)
		back := cmp.Or(r.Rollback, &diagnosis.Rollback{})
		if r.Verdict != diagnosis.Healthy || (r.Rollback == nil) != (test.advice == "") || back.Held != test.held ||
			!strings.Contains(back.Advice, test.advice) {
			t.Errorf("%+v: %v, %+v", test, r.Verdict, r.Rollback)
		}
	}
}
