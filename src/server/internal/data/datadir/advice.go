package datadir

import (
	"fmt"
	"path/filepath"
	"strings"

	"quoin.dev/pkg/clusterurl"
	"quoin.dev/pkg/human"

	"quoin.dev/server/config"
	"quoin.dev/storage/wal"
)

// No advice deletes anything: these files may be the only copy.
const keepSoleCopy = "This is the only voting member, so keep its files: they may be the only copy."

// afterDamage says how to get a member with damaged files back.
func (s *survey) afterDamage() string {
	if s.alone() {
		return keepSoleCopy + " " + s.salvageSteps()
	}
	return s.replaceSteps() + ". " + s.salvageSteps()
}

// afterMismatch says how to get a member back whose files are intact but do not fit. incomplete means that one may have lost its end.
func (s *survey) afterMismatch(incomplete bool) string {
	dbUsable := s.DB.Index > 0
	if !s.alone() {
		if dbUsable {
			return s.replaceSteps() + ", and `quoinutl snapshot restore --skip-hash-check` creates a new cluster from the database"
		}
		return s.replaceSteps()
	}
	text := keepSoleCopy
	rebuilds := s.logIsComplete()
	if rebuilds {
		text += fmt.Sprintf(" To rebuild the database from the WAL, move %s aside and restart the member.", s.cfg.SnapDir())
	}
	if incomplete {
		text += " " + s.salvageSteps() + "."
	}
	if dbUsable {
		return text + " To keep the keys in the database and lose any later writes, " + s.restoreSteps()
	}
	if rebuilds {
		return strings.TrimSuffix(text, ".")
	}
	return text + fmt.Sprintf(" Move %s aside and restore the latest backup with `quoinutl snapshot restore`", s.directories())
}

// replaceSteps says how a member with peers gets their data.
func (s *survey) replaceSteps() string {
	return fmt.Sprintf("If the other members have a quorum, move %s aside and start this member with the same flags: it rejoins by "+
		"itself (with etcd members or --auto-rejoin=false, run `quoinctl member remove` and `quoinctl member add` first). "+
		"Without a quorum, keep the files: they may be the only copy", s.directories())
}

func (s *survey) salvageSteps() string {
	command := "quoinutl salvage --data-dir " + human.ShellPath(s.cfg.DataDir, "")
	if s.cfg.WALDir != "" {
		command += fmt.Sprintf(" --wal-dir %s --output-wal-dir %s", human.ShellPath(s.cfg.WALDir, ""), human.ShellPath(s.cfg.WALDir, ".salvaged"))
	}
	return fmt.Sprintf("To copy what is intact into a new data directory and list what is lost, run `%s --output-dir %s`; "+
		"add --snapshot FILE if you have a backup", command, human.ShellPath(s.cfg.DataDir, ".salvaged"))
}

// logIsComplete reports whether the log holds the whole history, as far as the other files can tell.
func (s *survey) logIsComplete() bool {
	s.ReadOlderMarks()
	if s.Log == nil || len(s.Marks) == 0 || s.Marks[0].Index > 0 {
		return false
	}
	all, err := wal.Read(s.cfg.WALPath(), wal.Mark{}, s.WALOptions())
	committed := uint64(1)
	if s.stored != nil {
		committed = max(committed, s.stored.History.Commit)
	}
	return err == nil && uint64(len(all.Entries)) >= max(s.DB.Index, committed)
}

// restoreSteps says how to create a new data directory from the database.
func (s *survey) restoreSteps() string {
	c := s.cfg
	db, _ := filepath.Rel(c.DataDir, s.DB.Path) // it is below that directory
	command := fmt.Sprintf("quoinutl snapshot restore %s --skip-hash-check --data-dir %s",
		human.ShellPath(c.DataDir, filepath.Join(".old", db)), human.ShellPath(c.DataDir, ""))
	move := fmt.Sprintf("move %s to %s.old", c.DataDir, filepath.Clean(c.DataDir))
	if c.WALDir != "" {
		command += " --wal-dir " + human.ShellPath(c.WALDir, "")
		move += fmt.Sprintf(", move %s aside", c.WALDir)
	}
	urls := config.Strings(c.Cluster.InitialAdvertisePeerURLs)
	cluster := c.Cluster.InitialCluster
	if s.alone() || cluster == "" {
		cluster = c.Name + "=" + strings.Join(urls, ","+c.Name+"=")
	}
	return fmt.Sprintf("%s and run `%s --name %s --initial-cluster %s --initial-advertise-peer-urls %s --bump-revision 1000000000 --mark-compacted`",
		move, command, human.ShellWord(c.Name), human.ShellWord(cluster), human.ShellWord(strings.Join(urls, ",")))
}

// directories names the directories that hold the member's files.
func (s *survey) directories() string {
	if s.cfg.WALDir != "" {
		return s.cfg.DataDir + " and " + s.cfg.WALDir
	}
	return s.cfg.DataDir
}

// alone reports whether the cluster has a single voting member, according to the first of the log, the other files and the flags
// that lists any.
func (s *survey) alone() bool {
	if voters := s.VotersInLog(); len(voters) > 0 {
		return len(voters) == 1
	}
	voters := 0
	for _, m := range s.listedMembers() {
		if !m.IsLearner {
			voters++
		}
	}
	if voters > 0 {
		return voters == 1
	}
	founders, _ := clusterurl.ParseFounders(s.cfg.Cluster.InitialCluster)
	return len(founders) == 1
}
