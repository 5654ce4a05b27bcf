package build

import (
	"encoding/json"
	"os"
	"path/filepath"
)

// WriteOverlay writes the file that `go build -overlay` takes to dir, and returns its path.
func WriteOverlay(dir string, replace map[string]string) (string, error) {
	data, err := json.MarshalIndent(struct{ Replace map[string]string }{replace}, "", "\t")
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, append(data, '\n'), 0o644)
}
