package objstore

import (
	"net/http"
	"slices"
	"strings"
	"testing"
)

func TestScanSkipsWhereTheStoreCan(t *testing.T) {
	eachStore(t, func(t *testing.T, g target) {
		s, all := g.open(t, ""), []string{"d/a", "d/b", "d/e/f", "d/g"}
		for _, name := range all {
			check(t, put(t, s, name))
		}
		expect := func(want ...string) {
			t.Helper()
			var got []string
			check(t, s.Scan(t.Context(), "d/", func(name string) string {
				got = append(got, name)
				return "d/c"
			}))
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		if g.fake == nil {
			expect(all...)
			return
		}
		expect("d/a", "d/e/f", "d/g")
		g.fake.setIntercept(func(_ http.ResponseWriter, r *http.Request) bool {
			r.URL.RawQuery = strings.ReplaceAll(r.URL.RawQuery, "start", "ignored")
			return false
		})
		expect(all...)
		g.fake.setIntercept(func(w http.ResponseWriter, r *http.Request) bool {
			return strings.Contains(r.URL.RawQuery, "start") && refuse(w, http.StatusBadRequest, "InvalidArgument")
		})
		expect(all...)
	})
}
