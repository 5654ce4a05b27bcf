package console_test

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/heapprofiler"
	"github.com/chromedp/cdproto/memory"
	cdpruntime "github.com/chromedp/cdproto/runtime"

	"quoin.dev/client"
	"quoin.dev/quoin/internal/chromium"
)

// The million keys and their values have 114 MB, so nothing that keeps them fits these bounds.
const (
	maxNodes     = 10_000
	maxHeapBytes = 16 << 20
	maxRSSBytes  = 128 << 20
)

// manyKey is flat with the separator "/", and nested three levels deep with ".".
func manyKey(i int) string { return fmt.Sprintf("/many/%02d.%02d.%02d", i/10_000, i/100%100, i%100) }

func (f *fixture) putMany(n int) {
	ops, value := make([]client.Op, 1000), strings.Repeat("v", 100)
	for first := 0; first < n; first += len(ops) {
		for i := range ops {
			ops[i] = client.OpPut(manyKey(first+i), value)
		}
		must(f.client.Txn(f.ctx()).Then(ops...).Commit())(f.T)
	}
}

// checkMemory bounds what the tab retains, including detached nodes, and the peak of quoinctl.
func (f *fixture) checkMemory() {
	f.T.Helper()
	chromium.Call(f.Browser, heapprofiler.CollectGarbage, cdp.Empty{})
	nodes := chromium.Call(f.Browser, memory.GetDOMCounters, cdp.Empty{}).Nodes
	heapBytes := int(chromium.Call(f.Browser, cdpruntime.GetHeapUsage, cdp.Empty{}).UsedSize)
	rssKiB := 0
	if runtime.GOOS == "linux" && os.Getenv("QUOIN_E2E_RACE") == "" {
		_, peak, _ := strings.Cut(string(must(os.ReadFile(fmt.Sprintf("/proc/%d/status", f.pid)))(f.T)), "VmHWM:")
		must(fmt.Sscan(peak, &rssKiB))(f.T)
	}
	f.T.Logf("%d DOM nodes, %d KiB of JavaScript heap, %d MiB peak RSS of quoinctl", nodes, heapBytes>>10, rssKiB>>10)
	if nodes > maxNodes || heapBytes > maxHeapBytes || rssKiB<<10 > maxRSSBytes {
		f.T.Error("that is too much memory")
	}
}

func TestMillionKeys(t *testing.T) {
	f := newFixture(t, 1, "--max-txn-ops=1000")
	f.putMany(1_000_000)
	f.put(manyKey(999_999), "needle")
	f.openConsole()
	f.run("flat", func(*testing.T) {
		f.within(time.Second, "tree", func() { f.visit("keys"); f.see("#tree a", "00.00.99") })
		f.see("summary", "many/ 1,000,000 keys")
		for page := 1; page <= 30; page++ {
			f.click("#tree button", "Next page")
			f.see("#tree a", fmt.Sprintf("00.%02d.99", page))
		}
		f.wantCount("#tree li > a", 100)
		f.checkMemory()
	})
	f.run("search", func(*testing.T) {
		f.visit("search?text=many")
		f.click("main a", "Next page")
		f.see("#matches", manyKey(199))
		f.wantCount("#matches li", 100)
		f.visit("search?text=needle&values=on")
		f.see("#matches", manyKey(999_999))
		f.checkMemory()
	})
	f.run("sizes", func(*testing.T) {
		f.visit("sizes?prefix=/many/")
		f.see("#progress", "in 1,000,000 keys")
		f.checkMemory()
	})
	f.run("watch", func(*testing.T) {
		f.visit("watch?start=1")
		f.see("#watching", "live")
		for round := 1; round <= 4; round++ {
			f.putMany(25_000)
			f.see("#watching", fmt.Sprint(25*round, ",000 events"))
		}
		f.see("#events tr:first-child", manyKey(24_999))
		f.wantCount("#events tr", 200)
		f.checkMemory()
		f.audit("flood")
	})
	f.run("nested", func(*testing.T) {
		f.openConsole("--separator=.")
		f.within(time.Second, "tree", func() { f.visit("keys"); f.see("summary", "/many/99. 10,000 keys") })
		f.click("summary", "/many/50.")
		f.click("details details summary", "99. 100 keys")
		f.click("#tree a", "99")
		f.see("h1", manyKey(509_999))
		f.checkMemory()
	})
}
