package preflight

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"quoin.dev/pkg/input"
	"quoin.dev/pkg/vfs"

	"quoin.dev/server/audit"
	"quoin.dev/server/internal/data/datadir"
	"quoin.dev/server/internal/request/access"
	"quoin.dev/server/logging"
	"quoin.dev/server/token"
	"quoin.dev/storage/state/legacy"
)

// directories checks the data and WAL directories.
func (r *report) directories() {
	r.directory("data-dir", r.cfg.DataDir)
	if r.cfg.WALDir != "" {
		r.directory("wal-dir", r.cfg.WALDir)
	}
	if slices.ContainsFunc(r.findings, func(f Finding) bool { return f.Level == Problem && strings.HasSuffix(f.Subject, "-dir") }) {
		r.hasData = true // unknown, so the initial members may not matter
		return
	}
	r.contents()
}

// contents checks the member's files as a start does.
func (r *report) contents() {
	const flag = "data-dir"
	status, err := datadir.Check(vfs.OS(), r.cfg)
	r.hasData = status.HasLog
	if err != nil {
		r.add(Problem, flag, "", "%v", err)
		return
	}
	for _, dir := range []string{r.cfg.MemberDir(), r.cfg.SnapDir(), r.cfg.WALPath()} {
		if err := writable(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			r.add(Problem, flag, "", "%s is not writable: %v", dir, vfs.ExplainAccess(err))
		}
	}
	switch {
	case r.cfg.Cluster.InitialClusterState == "auto" && status.HasLog:
		r.add(OK, flag, "", "contains member data")
	case r.cfg.Cluster.InitialClusterState == "auto":
		r.noData("ask its peers whether to bootstrap or join")
	case status.HasLog:
		r.add(OK, flag, "", "contains member data: the bootstrap flags, such as --initial-cluster, are ignored")
	case r.cfg.Cluster.InitialClusterState == "existing":
		r.noData("join an existing cluster, which requires a prior `quoinctl member add`")
	default:
		r.noData("bootstrap a new cluster")
	}
	r.warnings(r.cfg.NewerThan(status.ClusterVersion))
	if legacy.Is(status.ClusterVersion) {
		r.add(Warning, flag, "when you no longer need a rollback, run `quoinctl migrate finalize`",
			"the cluster version is %s; quoin keeps the data readable by that etcd version", status.ClusterVersion)
	}
	if status.AuthAmongEtcd && legacy.CheckPermissions(status.ClusterVersion) != nil {
		r.add(Warning, flag, legacy.PermissionsStep(status.ClusterVersion),
			"authentication is enabled, so the member does not start while a peer runs an etcd release that lacks permission checks")
	}
	if status.V2Auth {
		r.add(Warning, flag, legacy.V2AuthStep, "%s", legacy.V2AuthLoss)
	}
	switch {
	case status.InUse:
		r.add(OK, flag, "", "the database is locked by a running process, so the files were not checked")
	case status.Repairable != nil:
		r.add(Warning, flag, "the next start tries to repair it; check the disk", "%s", status.Repairable.Finding())
	case status.Copied:
		r.add(Warning, flag, "take backups with `quoinctl snapshot save`", "copied while the member was running: its last writes may be missing")
	case status.SnapshotLost:
		r.add(Warning, flag, "the next start recreates it; check the disk", "the snapshot file in %s is missing or damaged", r.cfg.SnapDir())
	case len(status.Nearby) > 0:
		r.add(Warning, flag, "if it belongs to this member, correct --data-dir or move the data to "+r.cfg.MemberDir(),
			"the member would start without data, but there is data nearby: %s", strings.Join(status.Nearby, ", "))
	}
}

// noData warns about a missing or empty directory, since the check may have run without the service's settings or working directory.
func (r *report) noData(consequence string) {
	path, err := filepath.Abs(r.cfg.DataDir)
	if err != nil {
		path = r.cfg.DataDir
	}
	r.add(Warning, "data-dir", "if the member has run before, set --data-dir as its service does (see `systemctl cat`)",
		"no member data in %s, so none was checked: the member will %s", path, consequence)
}

// directory checks one directory or, if it does not exist, whether it can be created.
func (r *report) directory(flag, path string) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		above := nearestExisting(path)
		if err := writable(above); err != nil {
			r.add(Problem, flag, "", "%s does not exist and cannot be created in %s: %v", path, above, vfs.ExplainAccess(err))
			return
		}
		r.add(OK, flag, "", "%s will be created in %s", path, above)
	case err != nil:
		r.add(Problem, flag, "", "%v", vfs.ExplainAccess(err))
		return
	case !info.IsDir():
		r.add(Problem, flag, "specify a directory", "%s is a file", path)
		return
	default:
		if err := writable(path); err != nil {
			r.add(Problem, flag, "", "%s is not writable: %v", path, vfs.ExplainAccess(err))
			return
		}
		if extra := info.Mode().Perm() & 0o077; extra != 0 && hasModes {
			r.add(Warning, flag, "chmod 0700 "+path, "%s is accessible to other users (mode %04o)", path, info.Mode().Perm())
		} else {
			r.add(OK, flag, "", "%s is writable", path)
		}
	}
	r.space(flag, nearestExisting(path))
}

// nearestExisting returns path if it exists, and otherwise its nearest existing ancestor.
func nearestExisting(path string) string {
	path, err := filepath.Abs(path)
	if err != nil {
		return "."
	}
	for {
		if _, err := os.Stat(path); err == nil || filepath.Dir(path) == path {
			return path
		}
		path = filepath.Dir(path)
	}
}

// space compares the free disk space with the backend quota. A defragmentation temporarily needs twice the quota.
func (r *report) space(flag, dir string) {
	free, err := vfs.FreeBytes(dir)
	quota := r.cfg.Storage.Quota()
	if err != nil || quota == 0 || flag != "data-dir" {
		return
	}
	const mebibyte = 1 << 20
	if free < quota {
		r.add(Warning, flag, "free up disk space, or lower --quota-backend-bytes", "only %d MiB of disk space is free, but the database can grow to %d MiB", free/mebibyte, quota/mebibyte)
	}
}

// logFiles checks the log outputs and the audit log.
func (r *report) logFiles() {
	for _, out := range r.cfg.Logging.Outputs {
		if !slices.Contains([]string{logging.OutputDefault, logging.OutputStderr, logging.OutputStdout, logging.OutputJournal}, out) {
			r.logFile("log-outputs", out)
		}
	}
	if out := r.cfg.Audit.Path; out != "" && out != audit.Stderr {
		r.logFile("audit-log", out)
	}
}

func (r *report) logFile(flag, out string) {
	dir := filepath.Dir(out)
	if info, err := os.Stat(out); err == nil && info.IsDir() {
		r.add(Problem, flag, "specify a file", "%s is a directory", out)
	} else if err := writable(dir); errors.Is(err, fs.ErrNotExist) {
		r.add(Problem, flag, "create the directory, owned by the user that runs quoin", "%s is not writable: %v", out, err)
	} else if err != nil {
		r.add(Problem, flag, "", "%s is not writable: %v", out, vfs.ExplainAccess(err))
	} else {
		r.add(OK, flag, "", "%s is writable", out)
	}
}

// tokens checks the keys of --auth-token.
func (r *report) tokens() {
	if path := r.cfg.Security.RootPasswordFile; path != "" {
		if password, err := access.ReadRootPassword(path); err != nil {
			r.add(Problem, "root-password-file", "", "%v", err)
		} else if input.IsPadded(password) {
			r.add(Warning, "root-password-file", "remove them if that is not intended", "%s", input.PaddedCredential)
		}
	}
	o, err := token.Parse(r.cfg.Security.AuthToken)
	if err == nil {
		err = o.CheckFiles()
	}
	if err != nil {
		r.add(Problem, "auth-token", "see quoin --help", "%v", err)
	} else if weak := o.Weakness(); weak != nil {
		r.add(Warning, "auth-token", "use a longer secret", "%v", weak)
	} else {
		r.add(OK, "auth-token", "", "tokens can be verified")
	}
}
