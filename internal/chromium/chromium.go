// Package chromium starts a headless Chromium for a test, and turns chromedp's errors into test failures.
package chromium

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// Browser is one Chromium process.
type Browser struct {
	// T is the test that errors fail. Subtests that share the browser set it.
	T *testing.T
	// Tab is the chromedp context of the current tab.
	Tab context.Context

	mu                 sync.Mutex // guards requests and messages
	requests, messages []string
}

// Start opens a browser that runs until the test ends or the timeout expires. It skips the test if Chromium is not installed.
func Start(t *testing.T, timeout time.Duration) *Browser {
	t.Helper()
	names := []string{"chromium", "chromium-browser", "google-chrome"}
	i := slices.IndexFunc(names, func(name string) bool { _, err := exec.LookPath(name); return err == nil })
	if i < 0 {
		t.Skip("there is no Chromium here (Debian: apt-get install chromium)")
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	t.Cleanup(cancel)
	b := &Browser{T: t}
	b.Tab, cancel = chromedp.NewContext(ctx, chromedp.WithListener(b.record), chromedp.WithErrorf(b.recordError),
		chromedp.WithAllocatorOptions(chromedp.ExecPath(names[i]), chromedp.NoSandbox, chromedp.DisableGPU,
			// Chromium contacts its vendor on its own, and tests must stay on loopback.
			chromedp.Flag("no-proxy-server", true), chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")))
	t.Cleanup(cancel)
	b.Do()
	return b
}

// NewTab opens a tab, which is the current one until b.T ends.
func (b *Browser) NewTab() {
	previous := b.Tab
	tab, cancel := chromedp.NewContext(previous, chromedp.WithListener(b.record))
	b.Tab = tab
	b.T.Cleanup(func() { cancel(); b.Tab = previous })
}

func (b *Browser) record(event any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch event := event.(type) {
	case *network.EventRequestWillBeSent:
		b.requests = append(b.requests, event.Request.URL)
	case *runtime.EventExceptionThrown, *runtime.EventConsoleAPICalled, *log.EventEntryAdded:
		text, _ := json.Marshal(event) // it was decoded from JSON
		b.messages = append(b.messages, string(text))
	}
}

// recordError records an event that chromedp dropped as a message, because it may have been a request or an exception.
func (b *Browser) recordError(format string, args ...any) {
	if strings.Contains(format, "unmarshal") {
		b.record(&log.EventEntryAdded{Entry: &log.Entry{Text: fmt.Sprintf(format, args...)}})
	}
}

// Requests returns the URLs that were requested since Open or Reset.
func (b *Browser) Requests() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.requests)
}

// TakeMessages returns and clears the console messages and exceptions since Open or Reset.
func (b *Browser) TakeMessages() (messages []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	messages, b.messages = b.messages, nil
	return messages
}

// Reset clears the recorded requests and messages.
func (b *Browser) Reset() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests, b.messages = nil, nil
}

// Do runs actions in the current tab.
func (b *Browser) Do(actions ...chromedp.Action[chromedp.Void]) {
	b.T.Helper()
	b.check("chromedp", chromedp.Do(b.Tab, actions...))
}

// Call sends a DevTools command to the current tab.
func Call[P, R any](b *Browser, command cdp.Command[P, R], params P) R {
	b.T.Helper()
	result, err := chromedp.Call(b.Tab, command, params)
	b.check(command.Method, err)
	return result
}

// Open loads a URL and waits for its load event.
func (b *Browser) Open(url string) {
	b.T.Helper()
	b.Reset()
	b.Do(chromedp.Navigate(url))
}

// Text evaluates a JavaScript expression and returns its value as a string.
func (b *Browser) Text(expression string) string {
	b.T.Helper()
	text, err := chromedp.Run(b.Tab, chromedp.Evaluate[string]("String("+expression+")"))
	b.check(expression, err)
	return text
}

// Screen sets the viewport size and the color scheme, light or dark.
func (b *Browser) Screen(width, height int64, phone bool, scheme string) {
	b.T.Helper()
	Call(b, emulation.SetDeviceMetricsOverride, emulation.SetDeviceMetricsOverrideParams{Width: width, Height: height, DeviceScaleFactor: 1, Mobile: phone})
	Call(b, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
}

// Save writes a screenshot to a file.
func (b *Browser) Save(path string, screenshot chromedp.Action[[]byte]) {
	b.T.Helper()
	image, err := chromedp.Run(b.Tab, screenshot)
	b.check(path, err)
	b.check(path, os.MkdirAll(filepath.Dir(path), 0o755))
	b.check(path, os.WriteFile(path, image, 0o644))
}

func (b *Browser) check(what string, err error) {
	b.T.Helper()
	if err != nil {
		b.T.Fatalf("%.500s: %v", what, err)
	}
}
