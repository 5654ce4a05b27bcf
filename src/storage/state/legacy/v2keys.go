package legacy

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"quoin.dev/pkg/human"
	"quoin.dev/storage/layout"
	"quoin.dev/storage/v2layout"
)

// V2Guard keeps a member from taking over a directory of etcd with v2 keys, which its next snapshot would discard, unless
// they are exported or given up.
type V2Guard struct {
	DataDir, WALDir string // WALDir is empty for the default
	Drop            bool
	// Checked is the index up to which the log has passed Check.
	Checked uint64
}

// V2AuthLoss is the warning for a v2 store that has authentication enabled, and V2AuthStep is its next step.
const (
	V2AuthLoss = "quoin discards v2 users and roles, so a rollback to etcd turns v2 authentication off"
	V2AuthStep = "after a rollback, start etcd with --enable-v2=false, or block its clients until you have set up v2 authentication again"
)

// V2Loss is what the next snapshot discards.
type V2Loss struct {
	Keys int
	Auth bool // v2 authentication is enabled
}

// Check returns what is lost of a snapshot's image and the entries after it, or an error if the keys must be kept.
func (g V2Guard) Check(image []byte, entries []*raftpb.Entry) (V2Loss, error) {
	store, _ := ReplayV2(image, entries) // an image that is not a v2 store is empty
	err := g.checkExported(store.Keys)
	switch {
	case err != nil && store.AuthEnabled:
		return V2Loss{}, fmt.Errorf("%w. Either way, %s; %s", err, V2AuthLoss, V2AuthStep)
	case err != nil:
		return V2Loss{}, err
	}
	return V2Loss{Keys: len(store.Keys), Auth: store.AuthEnabled}, nil
}

func (g V2Guard) checkExported(keys []v2layout.Exported) error {
	if len(keys) == 0 || g.Drop {
		return nil
	}
	exported, err := g.readExport()
	if err != nil {
		return g.refuse("there are v2 API keys, and their export cannot be read (%v)", err)
	}
	for _, key := range keys {
		if value, ok := exported[key.Path]; !ok || value != key.Value {
			return g.refuse("there are v2 API keys that have not been exported, such as %q", key.Path)
		}
	}
	return nil
}

// V2Warner tells the operator about v2 keys that reach a running member. It must not stop over them, because all quoin members would.
type V2Warner struct{ Logger *zap.Logger }

// Request reports a request that is skipped, if it writes a key or enables authentication.
func (w V2Warner) Request(r V2Request) {
	if path, isKey := strings.CutPrefix(r.Path, "/1/"); isKey && r.Method != "DELETE" {
		w.warn("/" + path)
	}
	if r.enablesAuth() {
		w.Auth()
	}
}

// Snapshot reports the first key in a snapshot's image, and whether it has authentication enabled.
func (w V2Warner) Snapshot(image []byte) {
	store, _ := ReplayV2(image, nil)
	if len(store.Keys) > 0 {
		w.warn(store.Keys[0].Path)
	}
	if store.AuthEnabled {
		w.Auth()
	}
}

// Auth reports that v2 authentication is lost.
func (w V2Warner) Auth() {
	// The message repeats V2AuthLoss, because only literals are checked against docs/errors.md.
	w.Logger.Warn("quoin discards v2 users and roles, so a rollback to etcd turns v2 authentication off",
		zap.String("next-step", V2AuthStep))
}

func (w V2Warner) warn(key string) {
	w.Logger.Warn("quoin does not store v2 keys; ignoring one that was written through an etcd member", zap.String("key", key),
		zap.String("next-step", "stop the v2 clients; to keep their keys, stop an etcd member and run `quoinutl export-v2` on its data directory"))
}

func (g V2Guard) exportPath() string { return filepath.Join(g.DataDir, layout.V2Keys) }

// readExport maps the exported keys to their values. A missing file has none.
func (g V2Guard) readExport() (map[string]string, error) {
	f, err := os.Open(g.exportPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	values := map[string]string{}
	for lines := json.NewDecoder(f); lines.More(); {
		var key v2layout.Exported
		if err := lines.Decode(&key); err != nil {
			return nil, err
		}
		values[key.Path] = key.Value
	}
	return values, nil
}

func (g V2Guard) refuse(format string, args ...any) error {
	export, file := "quoinutl export-v2 "+human.ShellPath(g.DataDir, ""), human.ShellPath(g.exportPath(), "")
	if info, err := os.Stat(g.exportPath()); err == nil && info.Size() > 0 { // it may be the only copy of other keys
		export = fmt.Sprintf("mv %s %[1]s.%d && %s", file, info.ModTime().Unix(), export)
	}
	if g.WALDir != "" {
		export += " --wal-dir " + human.ShellPath(g.WALDir, "")
	}
	return fmt.Errorf("quoin does not store v2 keys, and %s. etcd still starts on this data directory. To continue with quoin, "+
		"stop the v2 clients and run `%s > %s`, or give the keys up with ETCD_V2_DEPRECATION=write-only-drop-data",
		fmt.Sprintf(format, args...), export, file)
}
