package replace

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"quoin.dev/pkg/input"
	"quoin.dev/pkg/vfs"
)

// checkFile verifies that --settings-file can be written, and can hold all settings.
func (r *replacer) checkFile() error {
	if r.options.SettingsFile == "" {
		return nil
	}
	if !r.usesYAML() && r.model().Flags[allowedCN] != "" {
		return errors.New("the members restrict clients with allowed-cn, which only a configuration file can set; give a --settings-file that ends in .yaml")
	}
	f, err := readSettingsFile(r.options.SettingsFile)
	if err == nil {
		trial := f.path + ".trial"
		if err = f.writeAs(trial, r.settings()); err == nil {
			err = os.Remove(trial)
		}
	}
	if err != nil {
		return fmt.Errorf("cannot write %s: %w; correct that, or give another --settings-file", r.options.SettingsFile, cmp.Or(errors.Unwrap(err), err))
	}
	return nil
}

// settingsFile is what a path held before it is written.
type settingsFile struct {
	path    string
	info    fs.FileInfo // nil if it does not exist
	content string
}

func readSettingsFile(path string) (f settingsFile, err error) {
	f.path = path
	if f.info, err = os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return f, nil
	} else if err != nil {
		return f, err
	}
	if !f.info.Mode().IsRegular() {
		return f, fmt.Errorf("%s is not a regular file", path)
	}
	content, err := input.Settings.ReadFile(path)
	f.content = string(content)
	return f, err
}

// writeAs writes a file that the same users can read as f, whatever the umask. New settings have no secrets.
func (f settingsFile) writeAs(path, content string) error {
	return vfs.WriteFile(vfs.LenientDirs(vfs.OS()), path, path+".part", 0o600, func(w io.Writer) error {
		mode := fs.FileMode(0o644)
		if f.info != nil {
			mode = f.info.Mode().Perm()
			if uid, gid, ok := vfs.Owner(f.info); ok {
				if err := os.Lchown(path+".part", uid, gid); err != nil && mode&0o004 == 0 {
					return err
				}
			}
		}
		// The directory's owner could put a link in the file's place, which must not lead elsewhere.
		part, err := os.OpenInRoot(filepath.Dir(path), filepath.Base(path)+".part")
		if err != nil {
			return err
		}
		defer part.Close()
		if err := part.Chmod(mode); err != nil && runtime.GOOS != "windows" {
			return err
		}
		_, err = io.WriteString(w, content)
		return err
	})
}

// writeSettings replaces a file. If the file had other content, it returns the name of a copy.
func writeSettings(path, settings string) (backup string, err error) {
	f, err := readSettingsFile(path)
	if err != nil || f.content == settings {
		return "", err
	}
	if f.info != nil {
		backup = fmt.Sprintf("%s.%d", f.path, time.Now().Unix())
		if err := f.writeAs(backup, f.content); err != nil {
			return "", err
		}
	}
	return backup, f.writeAs(f.path, settings)
}
