package interop

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/e2e/interop/lab"
)

// TestUpgradeWithAStoredVerdict changes the release of each member while one has a verdict on disk. Its data is right, so it serves again
// unless the verdict is final.
func TestUpgradeWithAStoredVerdict(t *testing.T) {
	if os.Getenv("INTEROP_OTHERS") == "" {
		t.Skip("INTEROP_OTHERS is not set")
	}
	t.Parallel()
	for verdict, fields := range map[string]string{
		"contested": `"contested":true,`, "tied": `"tied":true,`, "outvoted": `"tied":true,"outvoted":true,`, "lacking": `"tied":true,"lacking":true,`,
	} {
		t.Run(verdict, func(t *testing.T) {
			t.Parallel()
			c := lab.StartCluster(t, lab.Released, lab.Released, lab.Released)
			marked, others := c.Members[0], c.Members[1:]
			w := lab.StartWrites(t, "verdict/", 0, others)
			for round, kind := range []lab.Kind{lab.Quoin, lab.Released} {
				w.Reach(t, 50)
				marked.Stop(t)
				storeVerdict(t, marked, fields)
				if verdict == "lacking" {
					marked.Binary = lab.Binary(t, string(kind))
					must[any](t)(nil, marked.Launch(t.Context()))
					awaitCondition(t, marked, "differs")
				} else {
					marked.Start(t, kind)
				}
				repairs, _ := filepath.Glob(filepath.Join(marked.Dir, "member", "damaged", "*"))
				if want := map[string]int{"outvoted": round + 1}[verdict]; len(repairs) != want {
					t.Errorf("%s has made the repairs %v, want %d", kind, repairs, want)
				}
				for _, m := range others {
					m.Stop(t)
					m.Start(t, kind)
				}
			}
			if verdict == "lacking" {
				awaitCondition(t, marked, "differs")
				c.Members = others
			}
			verifyWrites(t, w, c.Members)
		})
	}
}

// storeVerdict adds fields to the records in a stopped member's lineage files.
func storeVerdict(t *testing.T, m *lab.Member, fields string) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(m.Dir, "member", "wal", "lineage.?"))
	if len(paths) != 2 {
		t.Fatalf("the lineage files are %v", paths)
	}
	for _, path := range paths {
		data := must[[]byte](t)(os.ReadFile(path))
		record, _, _ := bytes.Cut(data, []byte("\n"))
		record = fmt.Appendf(nil, "{%s%s", fields, record[1:])
		copy(data, fmt.Appendf(nil, "%s\n%08x\n", record, crc32.ChecksumIEEE(record)))
		must[any](t)(nil, os.WriteFile(path, data, 0o600))
	}
}

func awaitCondition(t *testing.T, m *lab.Member, code string) {
	t.Helper()
	testkit.WaitFor(t, m.Name+" is in the condition "+code, func() bool {
		r, err := http.Get(m.ClientURL + "/metrics")
		if err != nil {
			return false
		}
		defer r.Body.Close()
		page, _ := io.ReadAll(r.Body)
		return bytes.Contains(page, fmt.Appendf(nil, "quoin_unready{reason=%q} 1", code))
	})
}
