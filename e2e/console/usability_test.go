package console_test

import (
	_ "embed"
	"encoding/json"
	"flag"
	"path/filepath"
	"testing"

	"github.com/chromedp/cdproto/accessibility"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/internal/chromium"
)

var screenshots = flag.String("screenshots", "", "write a screenshot of every page to this directory")

//go:embed testdata/contrast.js
var faintTexts string

// audit checks the page's accessible names, and its contrast and width on three screens.
func (f *fixture) audit(name string) {
	f.T.Helper()
	f.wantCount("h1", 1)
	f.checkNames()
	for _, s := range []struct {
		name, scheme string
		width        int64
	}{{"narrow", "light", 380}, {"dark", "dark", 1200}, {"light", "light", 1200}} {
		f.Screen(s.width, 800, false, s.scheme)
		f.checkWidth()
		if faint := f.Text(faintTexts); faint != "" {
			f.T.Errorf("%s, %s: low contrast: %s", name, s.name, faint)
		}
		if *screenshots != "" {
			f.Save(filepath.Join(*screenshots, name+"-"+s.name+".png"), chromedp.CaptureScreenshot())
		}
	}
}

func (f *fixture) checkWidth() {
	f.T.Helper()
	if f.Text(`[...document.querySelectorAll("html, dialog, .scroll")].some(e => e.scrollWidth > e.clientWidth)`) == "true" {
		f.T.Errorf("%.80s scrolls horizontally at %s px", f.Text("location.hash"), f.Text("innerWidth"))
	}
}

// checkNames reads the accessibility tree, as a screen reader does.
func (f *fixture) checkNames() {
	f.T.Helper()
	tree := chromium.Call(f.Browser, accessibility.GetFullAXTree, accessibility.GetFullAXTreeParams{})
	text := func(v *accessibility.Value) (s string) {
		if v != nil && len(v.Value) > 0 {
			f.check(json.Unmarshal(v.Value, &s))
		}
		return s
	}
	checked := 0
	for _, n := range tree.Nodes {
		switch text(n.Role) {
		case "button", "link", "textbox", "checkbox", "combobox", "spinbutton", "meter", "progressbar", "image", "heading",
			"columnheader", "navigation", "dialog", "DisclosureTriangle":
			if checked++; text(n.Name) == "" {
				f.T.Errorf("a %s has no accessible name", text(n.Role))
			}
		}
	}
	if checked == 0 {
		f.T.Error("the accessibility tree has no controls")
	}
}

// tabTo presses Tab until an element has the focus, which must be visible.
func (f *fixture) tabTo(selector, text string) {
	f.T.Helper()
	f.see(selector, text)
	testkit.WaitFor(f.T, "the focus on "+selector+" "+text, func() bool {
		f.Do(chromedp.KeyEvent(kb.Tab))
		return f.Text("document.activeElement === "+element(selector, text)) == "true"
	})
	if f.Text("getComputedStyle(document.activeElement).outlineStyle") == "none" {
		f.T.Errorf("the focus on %s %s is invisible", selector, text)
	}
}

func TestKeyboard(t *testing.T) {
	f := newFixture(t, 1)
	f.put("a/key", "")
	f.put("b/key", "")
	f.openConsole("--write")
	activate := func(selector, text string) { t.Helper(); f.tabTo(selector, text); f.Do(chromedp.KeyEvent(kb.Enter)) }

	f.see(".stamp", "")
	activate("main button", "Pause")
	f.see("main[data-state=paused] :focus", "Restart")
	activate("header a", "Keys")
	f.see("main:focus h1", "Keys")
	f.see("summary", "b/")
	f.tabTo("summary", "a/")
	f.Do(chromedp.KeyEvent(kb.ArrowDown))
	f.Do(chromedp.KeyEvent(kb.ArrowRight))
	activate("#tree a", "key")
	f.see("main:focus h1", "b/key")
	activate("main a", "Edit")
	f.tabTo("textarea", "")
	f.Do(chromedp.KeyEvent("x"))
	activate("main button", "Review")
	f.see("dialog ins", "x")
	f.Do(chromedp.KeyEvent(kb.Enter)) // one too many must not confirm
	f.see("main button:focus", "Review")
	if f.contents()["b/key"] != "" {
		t.Fatal("the key has changed without a confirmation")
	}
	f.Do(chromedp.KeyEvent(kb.Enter))
	activate("dialog button", "Confirm")
	f.see("main:focus #value", "x")
	f.see("[role=status]", "Done")
	f.checkQuiet()
}
