package command

import (
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"quoin.dev/pkg/cli"
	"quoin.dev/pkg/human"
	"quoin.dev/pkg/sleep"
	"quoin.dev/storage/backend"
	"quoin.dev/utl/internal/storefile"
)

func (a *app) defragCommand() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "defrag",
		Short: "Defragment a stopped member's database",
		Long: "Defragment a stopped member's database to return its unused space to the file system. For a running\n" +
			"member, use `quoinctl defrag`.\n\n" +
			"The disk needs free space for a temporary copy of the data. A crash, an interrupt or a full disk\n" +
			"leaves the database unchanged. The member deletes any leftover copy when it starts.",
		Example: cli.Examples(a.Name, "defrag --data-dir /var/lib/etcd", "defrag --data-dir /var/lib/etcd --timeout 1m"),
		Args:    cli.IgnoreArgs,
		RunE: func(*cobra.Command, []string) error {
			if err := a.defrag(dir); err != nil {
				//lint:ignore ST1005 it is etcdutl's sentence
				return cli.Failed(fmt.Errorf("Failed to defragment etcd data[%s] (%w)", dir, err))
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "data-dir", "", "the member's data directory (required)")
	markRequired(cmd, "data-dir")
	return cmd
}

// markRequired marks a flag as required. It panics if the flag does not exist.
func markRequired(cmd *cobra.Command, name string) {
	if err := cmd.MarkFlagRequired(name); err != nil {
		panic(err)
	}
}

func (a *app) defrag(dir string) error {
	db := storefile.InDataDir(dir)
	if _, err := os.Stat(db); err != nil {
		return err
	}
	if err := storefile.CheckFormat(db); err != nil { // bbolt would initialize an empty file as a database without keys
		return err
	}
	temp := backend.ScratchPath(db, "offline")
	start := time.Now()
	stop := func() {}
	before, after, err := backend.DefragmentFile(backend.Options{Path: db, LockWait: a.fileOptions().LockWait}, temp, func(now backend.FileSize) {
		a.logger.Info("defragmenting", zap.String("path", db),
			zap.Int64("current-db-size-bytes", now.Bytes), zap.String("current-db-size", human.Bytes(uint64(now.Bytes))),
			zap.Int64("current-db-size-in-use-bytes", now.InUseBytes), zap.String("current-db-size-in-use", human.Bytes(uint64(now.InUseBytes))))
		report := a.progress("copying", now.InUseBytes)
		stop = sleep.Every(time.Second, func() { report(fileBytes(temp)) })
	})
	stop()
	if err != nil {
		return storefile.Explain(db, err, a.logger)
	}
	a.logger.Info("finished defragmenting directory", zap.String("path", db),
		zap.Int64("current-db-size-bytes-diff", after.Bytes-before.Bytes),
		zap.Int64("current-db-size-bytes", after.Bytes), zap.String("current-db-size", human.Bytes(uint64(after.Bytes))),
		zap.Int64("current-db-size-in-use-bytes-diff", after.InUseBytes-before.InUseBytes),
		zap.Int64("current-db-size-in-use-bytes", after.InUseBytes), zap.String("current-db-size-in-use", human.Bytes(uint64(after.InUseBytes))),
		zap.Duration("took", time.Since(start)))
	return nil
}
