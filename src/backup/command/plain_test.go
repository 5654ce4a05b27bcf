package command

import (
	"bytes"
	"os"
	"strings"
	"testing"
)

// Whoever can write to the destination chooses the text in its manifests.
func TestTextFromTheDestinationStaysText(t *testing.T) {
	s := newSite(t)
	s.env["QUOIN_BACKUP_AGE_IDENTITY"] = "testdata/format1.key"
	s.expect(0, "", "once")
	manifest, fingerprint := s.files("full_*")[0], s.list()[0].Fingerprints[0]
	const hostile = `a\u001b[31m\u009b\nforged`
	must(0, os.WriteFile(manifest, bytes.ReplaceAll(must(os.ReadFile(manifest)), []byte(fingerprint), []byte(hostile)), 0o600))
	for _, args := range [][]string{{"list"}, {"check"}, {"check", "--all"}} {
		_, out := s.try(t.Context(), args...)
		if !strings.Contains(out, "[31m") || strings.ContainsAny(out, "\x1b\u009b") || strings.Contains(out, "\nforged") {
			t.Errorf("%q: got %q", args, out)
		}
	}
}
