package assemble

import (
	"bytes"
	"os"
	"path/filepath"

	"quoin.dev/quoin/tools/release/spec"
)

// Installer writes install.sh into the directory out, with the release's download address as the default of --url.
func Installer(r *spec.Release, out string) error {
	script, err := os.ReadFile(filepath.Join(r.Root, "release", "install.sh"))
	if err != nil {
		return err
	}
	script = bytes.Replace(script, []byte("\nurl=''"), []byte("\nurl='"+r.Origin.Downloads(r.Version)+"'"), 1)
	return os.WriteFile(filepath.Join(out, "install.sh"), script, 0o755)
}
