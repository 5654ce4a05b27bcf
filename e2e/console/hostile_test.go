package console_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"quoin.dev/client"
)

// hostile are texts, with what a page shows of them.
var hostile = []struct{ name, text, shown string }{
	{"html", `"'></textarea></pre><img id=injected src=x onerror=injected=1>`, `></textarea></pre><img id=injected src=x onerror=injected=1>`},
	{"script", `<script id=injected>injected=1</script>`, `<script id=injected>injected=1</script>`},
	{"svg", `<svg id=injected onload=injected=1>&amp;`, `<svg id=injected onload=injected=1>&amp;`},
	{"url", `javascript:injected=1//%41+#?&key={{.}}`, `javascript:injected=1//%41+#?&key={{.}}`},
	{"binary", "bin\x00\xff\xfe", `bin\x00\xff\xfe`},
	{"right-to-left", "שלום\u202egpj.exe", `שלום\u202egpj.exe`},
	{"control", "\nesc\x1b[2J\r\n\b", `esc\x1b[2J`},
	{"huge", strings.Repeat("W", 100_000), strings.Repeat("W", 100)},
}

// seeText waits for text, and checks that nothing on the page became markup, hides characters, or widens the page.
func (f *fixture) seeText(selector, text string) {
	f.T.Helper()
	f.see(selector, text)
	f.wantCount(`#injected, body script, a:not([href^="#/"]), main .error`, 0)
	if f.Text(`"injected" in window || /[\0-\x08\x0b-\x1f\u202e\ufffd]/.test(document.documentElement.textContent)`) == "true" {
		f.T.Errorf("%s: a script ran, or the page has raw control characters", selector)
	}
	f.checkWidth()
}

func TestHostileText(t *testing.T) {
	f := newFixture(t, 1)
	f.openConsole("--write", "--separator=|") // a slash would split the closing tags
	f.Screen(380, 800, false, "light")
	lease := f.grant()
	for _, h := range hostile {
		f.run(h.name, func(t *testing.T) {
			f.deletePrefix("")
			f.visit("watch?start=1")
			f.see("#watching", "live")
			f.put(h.text, h.text, client.WithLease(lease))
			f.put(h.text+"|child", "")
			f.seeText("#events .name", h.shown)
			f.seeText("#events .excerpt", h.shown)
			for _, address := range []string{"leases", fmt.Sprintf("lease?id=%x", lease), "sizes", "search?values=on"} {
				f.visit(address)
				f.seeText("main .name", h.shown)
			}
			f.seeText("#matches .excerpt", h.shown)
			f.click("#tree summary", h.shown)
			f.seeText("#tree a", "child")
			f.click("#tree a", h.shown)
			f.seeText("h1", h.shown)
			f.click("main .tabs a", "text")
			f.seeText("#value", h.shown)
			f.click("main .button", "History")
			f.seeText("#versions ins", "")
			f.click("main button", "Undo")
			f.seeText("dialog h2", h.shown)
			f.click("#close", "")
			f.click("h1 a", "")
			f.click("main .button", "Edit")
			f.seeText("textarea", h.shown)
			f.click("main button", "Review")
			f.see("dialog .error", "already has this value") // so the form preserves every byte
			f.click("#close", "")
			if h.name != "binary" { // names are UTF-8
				f.addUser(h.text[:min(len(h.text), 1000)], h.text)
				f.visit("users")
				f.seeText("main th", h.shown)
				f.seeText("main td", h.shown)
			}
		})
	}
	f.run("1 MB", func(t *testing.T) {
		value := strings.Repeat("<b id=injected>.", 1<<16) + "the end"
		f.put("large", value)
		f.visit("history?key=large")
		f.seeText("ins", "<b id=injected>")
		f.visit("key?key=large")
		f.click("main a", "Show all")
		f.seeText("#value", ">.the end")
		if f.download("Download", "value.bin") != value {
			t.Error("the download differs from the value")
		}
		f.click("main button", "Delete")
		f.seeText("dialog del", "<b id=injected>")
	})
	f.run("export and import", func(t *testing.T) {
		for _, h := range hostile {
			f.put(h.text, h.text)
		}
		want := f.contents()
		f.visit("keys")
		file := f.download("Export", "keys.jsonl")
		f.deletePrefix("")
		f.previewImport(file)
		for _, h := range hostile {
			f.seeText("dialog .diff", h.shown)
		}
		f.confirm()
		if got := f.contents(); !maps.Equal(got, want) {
			t.Errorf("imported %.40q, want %.40q", got, want)
		}
	})
}
