package embed

import (
	"io"
	"io/fs"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/pkg/meter"
	"quoin.dev/pkg/testkit"
	"quoin.dev/pkg/vfs"
)

// heldFS delays a start until release is closed. The first listing passes: it is the check of the locks, which precedes the ports.
type heldFS struct {
	vfs.FS
	release <-chan struct{}
	listed  *atomic.Bool
}

func (f heldFS) ReadDir(dir string) ([]fs.DirEntry, error) {
	if f.listed.Swap(true) {
		<-f.release
	}
	return f.FS.ReadDir(dir)
}

func TestProbesPassAndClientsWaitDuringALongLoad(t *testing.T) {
	t.Parallel()
	w := NewWithT(t)
	cfg, clients, probes := settings(t), testkit.UnusedAddr(t), "http://"+testkit.UnusedAddr(t)
	cfg.ListenClientURLs, cfg.ListenMetricsURLs = urls("http://"+clients), urls(probes)
	tasks, held := meter.NewTasks(zap.NewNop()), make(chan struct{})
	release := sync.OnceFunc(func() { close(held) })
	defer release()
	defer tasks.Begin("database load", meter.Bytes, func() (int64, int64) { return 8e9, 32e9 }).End()
	started := make(chan *Server, 1)
	go func() {
		s, err := StartWith(cfg, Options{Tasks: tasks, FS: heldFS{vfs.OS(), held, new(atomic.Bool)}})
		if err != nil {
			t.Error(err)
		}
		started <- s
	}()
	get := func(path string) (string, error) {
		response, err := (&http.Client{Timeout: time.Second}).Get(probes + path)
		if err != nil {
			return "", err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		return response.Status + " " + string(body), err
	}
	w.Eventually(get, "30s").WithArguments("/livez").Should(HavePrefix("200"))
	w.Expect(get("/readyz")).To(And(HavePrefix("503"), ContainSubstring("database load: 8.0 GB of 32 GB (25%)")))

	kv, put := pb.NewKVClient(connect(t, clients)), make(chan error, 1)
	go func() {
		_, err := kv.Put(t.Context(), &pb.PutRequest{Key: []byte("k")})
		put <- err
	}()
	w.Consistently(put, "200ms").ShouldNot(Receive())
	release()
	s := <-started
	w.Expect(s).NotTo(BeNil())
	defer s.Stop()
	w.Eventually(put, "30s").Should(Receive(BeNil()))
	w.Eventually(get, "30s").WithArguments("/readyz").Should(HavePrefix("200"))
	w.Expect(string(s.Member.StatusDetails(true))).To(ContainSubstring(`"tasks":["database load: 8.0 GB of 32 GB`))
	w.Expect(string(s.Member.StatusDetails(false))).NotTo(ContainSubstring("tasks"))
}

func TestOnlyALoadWithoutProgressIsStalled(t *testing.T) {
	w := NewWithT(t)
	var load stallDetector
	now := time.Now()
	for done := range int64(100) {
		now = now.Add(loadStallTimeout)
		w.Expect(load.stalled([]meter.Progress{{Done: done / 2}}, now)).To(BeFalse())
	}
	w.Expect(load.stalled([]meter.Progress{{Done: 49}}, now.Add(time.Second))).To(BeTrue())
	w.Expect(load.stalled(nil, now.Add(time.Minute))).To(BeFalse(), "the load has finished")
}
