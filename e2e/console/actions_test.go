package console_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/dom"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/internal/chromium"
)

// literal returns a JavaScript string.
func literal(text string) string {
	quoted, _ := json.Marshal(text) // a string always encodes
	return string(quoted)
}

// element returns an expression for the first visible element that matches selector and contains text.
func element(selector, text string) string {
	return fmt.Sprintf(`[...document.querySelectorAll(%s)].find(e => e.textContent.includes(%s) && e.checkVisibility())`, literal(selector), literal(text))
}

// wait polls until an expression is truthy. It ignores errors until the timeout, because the page may be loading.
func (f *fixture) wait(expression string) {
	f.T.Helper()
	var ok bool
	var err error
	defer func() {
		if !ok {
			f.T.Logf("last error: %v. The page reads:\n%.1500s", err, f.Text("document.body.innerText"))
		}
	}()
	testkit.WaitFor(f.T, fmt.Sprintf("%.500s", expression), func() bool {
		ok, err = chromedp.Run(f.Tab, chromedp.Evaluate[bool]("!!("+expression+")"))
		return ok
	})
}

func (f *fixture) see(selector, text string) {
	f.T.Helper()
	f.wait(element(selector, text))
}

func (f *fixture) number(expression string) int { return must(strconv.Atoi(f.Text(expression)))(f.T) }

func (f *fixture) count(selector string) int {
	return f.number("document.querySelectorAll(" + literal(selector) + ").length")
}

func (f *fixture) wantCount(selector string, want int) {
	f.T.Helper()
	if got := f.count(selector); got != want {
		f.T.Errorf("%d elements match %s, want %d", got, selector, want)
	}
}

// visit goes to an address like key?key=a. It first empties the page, so that no later step can act on the previous one.
func (f *fixture) visit(address string) {
	f.T.Helper()
	f.Text(`(history.pushState(null, "", ` + literal("#/"+address) + `), document.querySelector("main").replaceChildren(),
		dispatchEvent(new HashChangeEvent("hashchange")))`)
	f.see("main > *", "")
}

// click finds and clicks in one step, because a live page may replace the element at any time.
func (f *fixture) click(selector, text string) {
	f.T.Helper()
	f.wait("(e => !e.disabled && !e.closest('[data-state=loading]') && (e.click(), true))(" + element(selector, text) + ")")
}

func (f *fixture) fill(name, value string) {
	f.T.Helper()
	f.wait("(" + element("main [name="+name+"]", "") + ".value = " + literal(value) + ", true)")
}

func (f *fixture) confirm() {
	f.T.Helper()
	f.click("dialog button", "Confirm")
	f.see("#notice", "Done")
	f.see("main:not([data-state=loading])", "")
}

// download clicks a button and returns the file that the browser saves.
func (f *fixture) download(button, name string) string {
	dir := f.T.TempDir()
	var done atomic.Bool
	f.check(chromedp.Listen(f.Tab, func(event any) {
		if progress, ok := event.(*browser.EventDownloadProgress); ok && progress.State == "completed" {
			done.Store(true)
		}
	}))
	chromium.Call(f.Browser, browser.SetDownloadBehavior, browser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: dir, EventsEnabled: new(true)})
	f.click("main button", button)
	testkit.WaitFor(f.T, "the download", func() bool { return f.count("main .error") > 0 || done.Load() })
	return string(must(os.ReadFile(filepath.Join(dir, name)))(f.T))
}

// previewImport submits a file on the page of all keys.
func (f *fixture) previewImport(content string) {
	path := filepath.Join(f.T.TempDir(), "keys.jsonl")
	f.check(os.WriteFile(path, []byte(content), 0o600))
	f.visit("keys")
	input := chromium.Call(f.Browser, runtime.Evaluate, runtime.EvaluateParams{Expression: element("[type=file]", "")})
	chromium.Call(f.Browser, dom.SetFileInputFiles, dom.SetFileInputFilesParams{ObjectID: input.Result.ObjectID, Files: []string{path}})
	f.click("main button", "Import")
}

// previewEdit submits a new value for the key that the page shows.
func (f *fixture) previewEdit(value string) {
	f.click("main .button", "Edit")
	f.fill("value", value)
	f.click("main button", "Review")
}
