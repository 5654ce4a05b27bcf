package build

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestPrebuiltBinariesReplaceTheGoCommand(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	want := filepath.Join(dir, "quoin")
	if err := os.WriteFile(want, nil, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", "")
	t.Setenv("TEST_SRCDIR", dir)
	t.Setenv(prebuiltVariable, "quoinctl quoin")

	if got, err := Quoin(t.Context(), Spec{}); got != want || err != nil {
		t.Errorf("Quoin = %q, %v; want %q", got, err, want)
	}
	if _, err := Quoin(t.Context(), Spec{Overlay: "overlay.json"}); !errors.Is(err, ErrPrebuilt) {
		t.Errorf("with an overlay: %v, want ErrPrebuilt", err)
	}
	if _, err := Etcd(t.Context(), "3.7.5"); !errors.Is(err, ErrPrebuilt) {
		t.Errorf("Etcd: %v, want ErrPrebuilt", err)
	}
	if _, err := Native(t.Context(), Spec{Package: Proxy}); err == nil || errors.Is(err, ErrPrebuilt) {
		t.Errorf("an unlisted binary: %v, want an error that does not skip a test", err)
	}
}
