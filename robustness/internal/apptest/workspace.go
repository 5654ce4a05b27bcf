package apptest

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"os"

	"quoin.dev/quoin/robustness/internal/supervisor"
)

// workspace is what the stages of a run share.
type workspace struct {
	*Test
	// dir is temporary, and logDir empty unless the logs are kept.
	dir, logDir string
	// supervisor kills the members and removes dir, even if the lab is killed.
	supervisor *supervisor.Supervisor
	tls        *tls.Config
	tlsEnv     []string
	// abort ends the whole run.
	abort func(error)
}

func (t *Test) newWorkspace(logDir string, abort func(error)) (w *workspace, err error) {
	w = &workspace{Test: t, logDir: logDir, abort: abort}
	if w.dir, err = tempDir("exec"); err != nil {
		return nil, err
	}
	if w.supervisor, err = supervisor.Start(w.dir, nil, nil); err != nil {
		w.close()
		return nil, err
	}
	if t.TLS != "" {
		clientDir := cmp.Or(t.TLSDir, w.dir)
		if w.tls, err = generateTLS(t.TLS, w.dir, clientDir, t.addresses[0]); err != nil {
			w.close()
			return nil, err
		}
		w.tlsEnv = tlsVariables(clientDir)
	}
	return w, nil
}

// close comes after the verdict, which a leftover file does not change.
func (w *workspace) close() {
	if s := w.supervisor; s != nil {
		_, _, _ = s.Close(), s.Stdout.Close(), s.Stderr.Close()
	}
	_ = os.RemoveAll(w.dir) // in case the supervisor cannot
}

func tempDir(purpose string) (string, error) {
	dir, err := os.MkdirTemp("", "quoin-lab-"+purpose+"-")
	if err != nil {
		return "", fmt.Errorf("%w; set TMPDIR to a writable directory", err)
	}
	return dir, nil
}
