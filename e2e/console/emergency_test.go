package console_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/emulation"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/client"
	"quoin.dev/pkg/testkit"
	"quoin.dev/quoin/internal/chromium"
)

func (f *fixture) raise(alarm pb.AlarmType, id uint64) {
	raise := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: id, Alarm: alarm}
	must(pb.NewMaintenanceClient(f.client.ActiveConnection()).Alarm(f.ctx(), raise))(f.T)
}

func TestAlarmAndLostQuorum(t *testing.T) {
	f := newFixture(t, 2)
	pages := f.seed()
	f.openConsole("--write")
	f.run("an alarm appears on an open page", func(t *testing.T) {
		f.visit("users")
		f.wantCount("#alerts p", 0)
		f.raise(pb.AlarmType_NOSPACE, must(f.client.Status(f.ctx(), f.cluster.Members[0].ClientURL))(t).Header.MemberId)
		testkit.WaitFor(f.T, "m0 to apply the alarm", func() bool { return len(must(f.client.Status(f.ctx(), f.cluster.Members[0].ClientURL))(t).Errors) > 0 })
		f.check(f.cluster.Members[1].Kill()) // now the alarm does not clear on its own
		f.see("#alerts", "NOSPACE alarm on m0")
	})
	for _, p := range pages {
		if !slices.Contains([]string{"keys", "json", "missing", "history", "deleted", "search", "sizes"}, p.name) {
			continue
		}
		f.run(p.name, func(*testing.T) {
			f.Text(`document.querySelector("#alerts").replaceChildren()`)
			f.show(p)
			f.see(map[bool]string{true: "#tree .stale", false: "main .stale"}[p.name == "keys"], "Possibly stale")
			f.see("#alerts", "NOSPACE")
		})
	}
	f.run("export", func(t *testing.T) {
		f.visit("keys?prefix=/shop/")
		if file := f.download("Export", "keys.jsonl"); !strings.Contains(file, configKey) {
			t.Errorf("the export has %q", file)
		}
		f.see("main .stale", "Possibly stale")
		f.see("#alerts", "No leader")
		f.audit("no-quorum")
	})
	f.run("a change is not based on stale data", func(*testing.T) {
		f.visit("key?key=" + configKey)
		f.click("main button", "Delete")
		f.see("dialog .error", "Changes need a quorum")
	})
	f.run("the quorum returns", func(*testing.T) {
		f.check(f.cluster.Members[1].Start())
		f.visit("key?key=" + configKey)
		f.see("#value", "replicas")
		f.wantCount("main .stale", 0)
	})
}

func TestWarningsAndCopyButtons(t *testing.T) {
	f := newFixture(t, 1)
	lease := f.grant()
	const pod = "/registry/pods/a"
	f.put(pod, "x", client.WithLease(lease))
	f.put("/registry-of-cars", "x")
	f.put(configKey, config(3, "5s"))
	f.openConsole("--write")
	button := func(address, text string) func() {
		return func() { f.visit(address); f.click("main button", text) }
	}
	edit := func(key, value string) func() {
		return func() { f.visit("key?key=" + key); f.previewEdit(value) }
	}
	for _, c := range []struct {
		name, warning string
		preview       func()
	}{
		{"valid JSON", "", edit(configKey, config(4, "5s"))},
		{"a similar prefix", "", button("keys?prefix=/registry-", "Delete all")},
		{"broken JSON", "valid JSON, but the new one is not", edit(configKey, `{"replicas":}`)},
		{"import of broken JSON", configKey + ": The current value", func() { f.previewImport(`{"key":"` + configKey + `","value":"{"}`) }},
		{"edit", "Kubernetes", edit(pod, "y")},
		{"delete", "Kubernetes", button("key?key="+pod, "Delete")},
		{"delete a prefix below", "Kubernetes", button("keys?prefix=/registry/pods/", "Delete all")},
		{"delete a prefix above", "Kubernetes", button("keys?prefix=/", "Delete all")},
		{"revoke", "Kubernetes", button(fmt.Sprintf("lease?id=%x", lease), "Revoke")},
		{"import", "Kubernetes", func() { f.previewImport(`{"key":"/registry/new","value":""}`) }},
	} {
		f.run(c.name, func(*testing.T) {
			c.preview()
			f.see("dialog button", "Confirm")
			if c.warning == "" {
				f.wantCount("dialog .warning", 0)
			} else {
				f.see("dialog .warning", c.warning)
			}
		})
	}
	f.run("looks", func(*testing.T) { f.audit("warning") })

	for _, name := range []string{"clipboard-read", "clipboard-write"} {
		chromium.Call(f.Browser, browser.SetPermission, browser.SetPermissionParams{
			Origin: f.origin, Permission: &browser.PermissionDescriptor{Name: name}, Setting: "granted",
		})
	}
	chromium.Call(f.Browser, emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true})
	copies := func(selector, text, want string) {
		f.T.Helper()
		f.click(selector, text)
		f.wait("(navigator.clipboard.readText().then(text => window.pasted = text), window.pasted === " + want + ")")
	}
	f.run("copy", func(*testing.T) {
		f.visit("key?key=" + configKey)
		copies("main button", "Copy key", literal(configKey))
		copies("main button", "Copy value", literal(config(3, "5s")))
		copies("main button", "Copy as shown", `document.querySelector("#value").textContent`)
		f.click("main button", "Delete")
		copies("dialog button", "Copy command", `document.querySelector(".command").textContent`)
		f.raise(pb.AlarmType_CORRUPT, 0x99)
		f.visit("overview")
		f.see(".verdict code", "quoinctl alarm disarm")
		copies(".verdict button", "Copy", `document.querySelector(".verdict code").textContent`)
		f.audit("alarm")
	})
}
