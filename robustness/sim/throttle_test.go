package sim

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"quoin.dev/pkg/vfs/vfstest"
)

func TestThrottledSyncsShareTheBandwidth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{}
		segment, err := throttled{vfstest.NewMem(), d}.OpenFile("/segment", os.O_CREATE|os.O_RDWR, 0o600)
		must(err)
		expectSync := func(what string, bytes int, want time.Duration) {
			t.Helper()
			began := time.Now()
			_, err := segment.Write(make([]byte, bytes))
			must(err)
			must(segment.Datasync())
			if took := time.Since(began); took != want {
				t.Errorf("a sync %s took %v, want %v", what, took, want)
			}
		}
		expectSync("before the throttle", 5000, 0)
		end := d.throttle(1000)
		expectSync("on an idle disk", 2000, 2*time.Second)
		expectSync("of nothing", 0, 0)
		go d.transfer(3000)
		synctest.Wait()
		expectSync("behind another file", 1000, 4*time.Second)
		time.AfterFunc(time.Second, end)
		expectSync("during which the throttle ends", 9000, time.Second)
	})
}
