package longevity

import (
	"context"
	"fmt"
	"os"
)

// startBackup starts quoin-backup, which then runs to the end.
func (r *run) startBackup(ctx context.Context) (err error) {
	if r.backup, err = r.newProcess(ctx, "backup", r.Backup, "http"); err != nil {
		return err
	}
	if err := os.Mkdir(r.backup.Dir, 0o700); err != nil {
		return err
	}
	r.backup.Command = []string{
		"run", "--to=" + r.backup.Dir, "--temp-dir=" + DataDir(r.Dir), "--metrics-addr=" + r.backup.Endpoint(),
		"--every=2s", "--full-every=30s", "--keep=1m",
		"--endpoints=" + r.member(restarted).ClientURL + "," + r.member(permanent).ClientURL,
		"--cacert=" + r.ca.CA(), "--cert=" + r.rootLeaf.Cert, "--key=" + r.rootLeaf.Key,
	}
	return r.backup.Launch(ctx)
}

// checkBackup waits until the current revision can be restored.
func (r *run) checkBackup(ctx context.Context) error {
	header, err := r.member(permanent).header(ctx)
	if err != nil {
		return err
	}
	return retry(ctx, func(context.Context) error {
		return execute(ctx, r.Backup, "check", "--from="+r.backup.Dir, "--temp-dir="+DataDir(r.Dir), fmt.Sprint("--revision=", header.Revision))
	})
}
