//go:build linux

package cluster

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// PodLogs keeps the log files of a namespace's containers open, because the kubelet deletes them with their pod.
type PodLogs struct {
	namespace  *Namespace
	files      map[string]*os.File // by NODE/NAMESPACE_POD_UID/CONTAINER/RESTART.log
	stop, done chan struct{}
}

// CollectLogs starts to collect the logs of all containers that run in the namespace from now on.
func (ns *Namespace) CollectLogs() *PodLogs {
	l := &PodLogs{namespace: ns, files: map[string]*os.File{}, stop: make(chan struct{}), done: make(chan struct{})}
	go func() {
		defer close(l.done)
		for {
			select {
			case <-l.stop:
				l.openNew()
				return
			case <-time.After(time.Second):
				l.openNew()
			}
		}
	}()
	return l
}

func (l *PodLogs) openNew() {
	for _, n := range l.namespace.cluster.Nodes {
		dir := n.Path("var/log/pods")
		paths, _ := filepath.Glob(filepath.Join(dir, l.namespace.Name+"_*", "*", "*.log"))
		for _, path := range paths {
			name := n.Name + strings.TrimPrefix(path, dir)
			if l.files[name] != nil {
				continue
			}
			if file, err := os.Open(path); err == nil {
				l.files[name] = file
			}
		}
	}
}

// Stop returns the last lines of each container's log, including those of deleted pods.
func (l *PodLogs) Stop() string {
	close(l.stop)
	<-l.done
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(l.files)) {
		content, _ := io.ReadAll(l.files[name])
		_ = l.files[name].Close()
		fmt.Fprintf(&text, "==> %s\n%s\n", name, tail(string(content), 150))
	}
	return text.String()
}
