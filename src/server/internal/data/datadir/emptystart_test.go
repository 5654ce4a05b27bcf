package datadir

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	"quoin.dev/pkg/vfs"

	"quoin.dev/server/config"
	"quoin.dev/storage/wal"
)

// machine creates files below a new directory, and returns that directory and the settings of a member with dataDir in it.
func machine(t *testing.T, dataDir string, files ...string) (string, *config.Config) {
	t.Helper()
	g, root := NewWithT(t), t.TempDir()
	for _, file := range files {
		file = filepath.Join(root, file)
		g.Expect(os.MkdirAll(filepath.Dir(file), 0o700)).To(Succeed())
		g.Expect(os.WriteFile(file, []byte("data"), 0o600)).To(Succeed())
	}
	cfg := config.Default()
	cfg.DataDir = filepath.Join(root, dataDir)
	return root, cfg
}

func TestEmptyStartInTheImage(t *testing.T) {
	const segment = "0000000000000000-0000000000000000.wal"
	for name, c := range map[string]struct {
		dataDir, file string
		found         string // empty if the member may start
	}{
		"nothing else":                    {"quoin/default.etcd", "quoin/notes", ""},
		"data at etcd's path":             {"quoin/default.etcd", "etcd/member/snap/db", "etcd"},
		"etcd's default directory":        {"quoin/default.etcd", "etcd/default.etcd/member/snap/db", "etcd/default.etcd"},
		"only a WAL":                      {"quoin/default.etcd", "etcd/member/wal/" + segment, "etcd"},
		"only certificates":               {"quoin/default.etcd", "etcd/pki/ca.crt", ""},
		"one level above":                 {"quoin/default.etcd", "quoin/member/snap/db", "quoin"},
		"one level above at etcd's path":  {"etcd/default.etcd", "etcd/member/snap/db", "etcd"},
		"one level below":                 {"quoin", "quoin/default.etcd/member/snap/db", "quoin/default.etcd"},
		"another member in the volume":    {"etcd/node2", "etcd/node1/member/snap/db", ""},
		"a data directory moved aside":    {"quoin/data", "quoin/data.old/member/snap/db", ""},
		"a member directory moved aside":  {"quoin/data", "quoin/data/member.removed-1/snap/db", ""},
		"a copy of quoinutl recover":      {"quoin/data", "quoin/data/copy-1/member/snap/db", ""},
		"a similar name is not etcd's":    {"etcd2/node2", "etcd/node1/member/snap/db", "etcd/node1"},
		"a snapshot of the volume itself": {"quoin", "quoin/.snapshot/member/snap/db", ""},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			root, cfg := machine(t, c.dataDir, c.file)
			t.Setenv("QUOIN_ETCD_DIRS", filepath.Join(root, "absent")+string(filepath.ListSeparator)+filepath.Join(root, "etcd"))
			if c.found == "" {
				g.Expect(checkEmptyStart(cfg)).To(Succeed())
				return
			}
			refusal := MatchError(And(HavePrefix("member: refusing to start empty"), ContainSubstring("--data-dir="+filepath.Join(root, c.found)+" ")))
			g.Expect(Open(Deps{Config: cfg, Logger: zap.NewNop(), FS: vfs.OS(), WALOptions: wal.Options{FS: vfs.OS()}})).Error().To(refusal)
			g.Expect(cfg.MemberDir()).NotTo(BeADirectory())
			_, err := Check(vfs.OS(), cfg)
			g.Expect(err).To(refusal)
		})
	}
}

func TestEmptyStartOutsideTheImage(t *testing.T) {
	t.Setenv("QUOIN_ETCD_DIRS", "")
	_, cfg := machine(t, "quoin/default.etcd", "etcd/member/snap/db", "quoin/member/snap/db")
	NewWithT(t).Expect(checkEmptyStart(cfg)).To(Succeed())
}

func TestMemberWithDataIgnoresEtcdsDirectory(t *testing.T) {
	root, cfg := machine(t, "quoin", "etcd/member/snap/db", "quoin/member/snap/db")
	t.Setenv("QUOIN_ETCD_DIRS", filepath.Join(root, "etcd"))
	NewWithT(t).Expect(checkEmptyStart(cfg)).To(Succeed())
}

func TestEmptyVolumeAtEtcdsPath(t *testing.T) {
	for name, c := range map[string]struct {
		dataDir, created string
		refused          bool
	}{
		"empty":                  {dataDir: "quoin/default.etcd", created: "etcd", refused: true},
		"a new file system":      {dataDir: "quoin/default.etcd", created: "etcd/lost+found", refused: true},
		"an empty directory":     {dataDir: "quoin/default.etcd", created: "etcd/data", refused: true},
		"used for other things":  {dataDir: "quoin/default.etcd", created: "etcd/pki/ca"},
		"it is the data's":       {dataDir: "etcd", created: "etcd"},
		"it contains the data's": {dataDir: "etcd/default.etcd", created: "etcd"},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			root, cfg := machine(t, c.dataDir)
			g.Expect(os.MkdirAll(filepath.Join(root, c.created), 0o700)).To(Succeed())
			t.Setenv("QUOIN_ETCD_DIRS", filepath.Join(root, "etcd"))
			_, err := Check(vfs.OS(), cfg)
			if !c.refused {
				g.Expect(err).NotTo(HaveOccurred())
				return
			}
			refusal := MatchError(And(HavePrefix("member: refusing to start empty"), ContainSubstring("--data-dir="+filepath.Join(root, "etcd")+" ")))
			g.Expect(err).To(refusal)
			g.Expect(Open(Deps{Config: cfg, Logger: zap.NewNop(), FS: vfs.OS(), WALOptions: wal.Options{FS: vfs.OS()}})).Error().To(refusal)
			g.Expect(cfg.MemberDir()).NotTo(BeADirectory())
		})
	}
}
