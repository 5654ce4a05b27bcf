package browsertest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/internal/chromium"
	"quoin.dev/quoin/robustness/report"
	"quoin.dev/quoin/robustness/report/internal/sample"
)

// TestInABrowser groups all browser tests, because a browser is slow to start.
func TestInABrowser(t *testing.T) {
	b := chromium.Start(t, 10*time.Minute)
	path := filepath.Join(sample.WriteReport(t, sample.WithFindings(sample.Record(7, 5000))), report.PageName)
	evil := filepath.Join(sample.WriteReport(t, sample.HostileRecordWithLogs()), report.PageName)
	for name, test := range map[string]func(*chromium.Browser, string){
		"it shows the page": showsThePage, "keys and dragging zoom": zooms, "the filter keeps lines that match": filters, "pictures come when they are wanted": showsPictures,
	} {
		t.Run(name, func(t *testing.T) { b.T = t; test(b, path) })
	}
	t.Run("hostile values do nothing", func(t *testing.T) { b.T = t; runsNothing(b, evil) })
	t.Run("no page is wider than its screen", func(t *testing.T) { b.T = t; fits(b) })
	b.T = t
}

func showsThePage(b *chromium.Browser, path string) {
	t := b.T
	b.Screen(1280, 900, false, "light")
	b.Open("file://" + path)
	expectSelfContained(b, path)
	if got := b.Text(`document.querySelector(".stamp").textContent`); !strings.Contains(got, "FAILED") {
		t.Errorf("the verdict is %q", got)
	}
	for _, name := range []string{"m0", "m1", "m2"} {
		if b.Text(fmt.Sprintf(`!!document.querySelector("svg[aria-label=%s] .leader")`, name)) != "true" {
			t.Errorf("the lane of %s does not show that it led", name)
		}
	}
	if got := b.Text(`document.querySelectorAll(".pins a").length`); got != "2" {
		t.Errorf("%s pins", got)
	}
}

func zooms(b *chromium.Browser, path string) {
	t := b.T
	b.Screen(1280, 900, false, "light")
	b.Open("file://" + path)
	shown := `document.getElementById("range").textContent`
	whole := b.Text(shown)
	b.Text(`document.getElementById("board").focus()`)
	b.Do(chromedp.KeyEvent("n"))
	if got := b.Text(`document.getElementById("told").textContent`); !strings.Contains(got, "8.000 s") || !strings.Contains(got, "kill m0") {
		t.Errorf("the first event reads %q", got)
	}
	b.Do(chromedp.KeyEvent("+"))
	b.Do(chromedp.KeyEvent("+"))
	zoomed := b.Text(shown)
	if zoomed == whole {
		t.Errorf("after two times plus it still shows %s", zoomed)
	}
	b.Do(chromedp.KeyEvent("0"))
	if got := b.Text(shown); got != whole {
		t.Errorf("after 0 it shows %s instead of %s", got, whole)
	}
	// Drag from one third to two thirds of the timeline.
	b.Text(`document.getElementById("board").scrollIntoView()`)
	var r struct{ Left, Width, Top float64 }
	if err := json.Unmarshal([]byte(b.Text(`(() => { const r = document.querySelector(".rate .track").getBoundingClientRect(); return JSON.stringify({ left: r.left, width: r.width, top: r.top + 20 }) })()`)), &r); err != nil {
		t.Fatal(err)
	}
	b.Do(chromedp.DragAndDropXY(r.Left+r.Width/3, r.Top, r.Left+r.Width*2/3, r.Top, 2))
	if got := b.Text(shown); !strings.HasPrefix(got, "10.3") {
		t.Errorf("after dragging it shows %s", got)
	}
	expectSelfContained(b, path)
}

func showsPictures(b *chromium.Browser, path string) {
	b.Open("file://" + path)
	expectSelfContained(b, path)
	b.Text(`document.querySelector("details.picture summary").click()`)
	testkit.WaitFor(b.T, "the picture is requested", func() bool { return len(b.Requests()) >= 2 })
	if want := "linearizable-k3.html"; !strings.HasSuffix(b.Requests()[1], want) {
		b.T.Errorf("the picture is %s instead of %s", b.Requests()[1], want)
	}
}

func filters(b *chromium.Browser, path string) {
	t := b.T
	b.Open("file://" + path)
	b.Text(`(() => { const f = document.getElementById("filter"); f.value = "LOST connection"; f.dispatchEvent(new Event("input")) })()`)
	lines := b.Text(`[...document.querySelectorAll("tr.line")].filter((r) => r.checkVisibility()).length`)
	others := b.Text(`[...document.querySelectorAll("tr.line")].filter((r) => r.checkVisibility() && !r.textContent.includes("lost connection")).length`)
	if lines == "0" || others != "0" {
		t.Errorf("%s lines are shown, %s of them do not match", lines, others)
	}
}

func runsNothing(b *chromium.Browser, path string) {
	t := b.T
	b.Open("file://" + path)
	expectSelfContained(b, path)
	if got := b.Text(`document.title`); strings.HasPrefix(got, "owned") {
		t.Error("a value of the record ran as a script")
	}
	b.Text(`document.getElementById("board").focus()`)
	b.Do(chromedp.KeyEvent("n"))
	if got := b.Text(`document.getElementById("readout").children.length > 3`); got != "true" {
		t.Error("the script of the page does not run")
	}
}

// fits checks on several screen sizes that no page is wider than the screen. If QUOIN_LAB_SCREENSHOTS is set, it saves screenshots in that
// directory.
func fits(b *chromium.Browser) {
	pictures := os.Getenv("QUOIN_LAB_SCREENSHOTS")
	screenshot := func(name string, capture chromedp.Action[[]byte]) {
		if pictures != "" {
			b.Save(filepath.Join(pictures, name+".png"), capture)
		}
	}
	passed, failed := sample.Record(7, 5000), sample.WithFindings(sample.Record(7, 5000))
	for name, path := range map[string]string{
		"passed": filepath.Join(sample.WriteReport(b.T, passed), report.PageName), "failed": filepath.Join(sample.WriteReport(b.T, failed), report.PageName),
		"index": filepath.Join(sample.WriteIndex(b.T), report.IndexName),
	} {
		for _, screen := range []struct {
			name          string
			width, height int64
			phone         bool
			scheme        string
		}{{"desktop", 1280, 900, false, "light"}, {"dark", 1280, 900, false, "dark"}, {"phone", 390, 844, true, "light"}, {"wall", 2560, 1440, false, "dark"}} {
			picture := name + "-" + screen.name
			b.Screen(screen.width, screen.height, screen.phone, screen.scheme)
			b.Open("file://" + path)
			screenshot(picture, chromedp.FullScreenshot(100))
			if name != "index" {
				b.Text(`document.getElementById("board").focus({ preventScroll: true })`)
				b.Do(chromedp.KeyEvent("n"))
				screenshot(picture+"-top", chromedp.CaptureScreenshot())
				b.Text(`document.getElementById("findings").scrollIntoView()`)
				screenshot(picture+"-findings", chromedp.CaptureScreenshot())
				b.Text(`document.querySelectorAll(".log").forEach((l) => l.open = true) || document.getElementById("logs").scrollIntoView()`)
				screenshot(picture+"-logs", chromedp.CaptureScreenshot())
			}
			if wide := b.Text(`document.documentElement.scrollWidth > innerWidth`); wide == "true" {
				b.T.Errorf("%s on a %s is wider than the screen", name, screen.name)
			}
		}
	}
}

// expectSelfContained checks that the page requested nothing but itself and logged no console errors.
func expectSelfContained(b *chromium.Browser, path string) {
	b.T.Helper()
	if want := []string{"file://" + path}; !slices.Equal(b.Requests(), want) {
		b.T.Errorf("it loaded %q instead of %q", b.Requests(), want)
	}
	if messages := b.TakeMessages(); len(messages) > 0 {
		b.T.Errorf("the console logged %s", messages)
	}
}
