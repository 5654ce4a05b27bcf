package console

import (
	"html/template"
	"strings"
	"testing"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/ctl/internal/observe/diagnosis"
	"quoin.dev/ctl/internal/observe/monitor"
)

func TestOverviewDuringMigration(t *testing.T) {
	pages := template.Must(template.New("").Funcs(new(Console).templateFuncs()).ParseFS(files, "templates/*.html"))
	render := func(members ...diagnosis.Member) string {
		var page strings.Builder
		for _, name := range []string{"verdict", "members"} {
			if err := pages.ExecuteTemplate(&page, name, monitor.State{Report: diagnosis.Judge(diagnosis.Facts{Members: members})}); err != nil {
				t.Fatal(err)
			}
		}
		return page.String()
	}
	member := func(id uint64, name, version string, software diagnosis.Software) diagnosis.Member {
		return diagnosis.Member{
			Listed: &pb.Member{ID: id, Name: name}, Software: software,
			Status: &pb.StatusResponse{Header: &pb.ResponseHeader{MemberId: id}, Leader: 1, Version: version},
		}
	}
	switched := member(1, "a", "3.7.0", diagnosis.Software{Implementation: "quoin", Version: "0.3.0", ClusterVersion: "3.5.0", HoldsVersion: true})
	old := member(2, "<b>", "3.5.21", diagnosis.Software{Implementation: "etcd", Version: "3.5.21"})
	page := render(switched, old, member(3, "c", "3.7.0", diagnosis.Software{}))
	for _, want := range []string{
		">quoin 0.3.0</td>", ">etcd 3.5.21</td>", ">unknown</td>",
		"A rollback to etcd 3.5 is possible", "Switch &lt;b&gt; to quoin", "migrate finalize</code>",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the overview lacks %q:\n%s", want, page)
		}
	}
	switched.Software.ClusterVersion = "3.7.0"
	if page := render(switched); strings.Contains(page, "rollback") {
		t.Errorf("the overview offers a rollback after the migration was finalized:\n%s", page)
	}
}
