package console_test

import (
	"encoding/binary"
	"flag"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"quoin.dev/api/version"
	"quoin.dev/client"
	"quoin.dev/pkg/testkit"
)

var update = flag.Bool("update", false, "write the screenshots of docs/console.md")

// A page is complete when an element that matches selector contains text.
type page struct{ name, address, selector, text string }

const (
	configKey = "/shop/config/checkout"
	// namespace is a Kubernetes object as the API server stores it.
	namespace = "k8s\x00\x0a\x0f\x0a\x02v1\x12\x09Namespace\x12\x12\x0a\x06\x0a\x04shop\x1a\x08\x0a\x06Active"
)

func config(replicas int, timeout string) string {
	return fmt.Sprintf(`{"currency":"EUR","replicas":%d,"timeout":%q}`, replicas, timeout)
}

// seed fills the cluster, and returns every page.
func (f *fixture) seed() []page {
	lease := f.grant()
	f.put(configKey, config(3, "5s"))
	f.put(configKey, config(5, "5s"))
	f.put(configKey, config(5, "30s"))
	f.put("/shop/config/banner", "Closed on Sunday")
	f.deletePrefix("/shop/config/banner")
	f.put("/shop/config/search", "shards: 4\n")
	f.put("/registry/namespaces/shop", namespace)
	for i := range 3 {
		f.put(fmt.Sprint("/shop/services/web-", i), fmt.Sprintf("192.0.2.%d:8080", 10+i), client.WithLease(lease))
	}
	f.addUser("root", "/")
	f.addUser("shop", "/shop/")
	return []page{
		{"overview", "overview", "#members .badge", "leader"},
		{"top", "top", "#load", "Members"},
		{"keys", "keys", "#tree summary", "shop/ 5 keys"},
		{"json", "key?key=" + configKey, "#value", `"replicas": 5`},
		{"kubernetes", "key?key=/registry/namespaces/shop", "#value", "phase: Active"},
		{"missing", "key?key=/shop/config/banner", "main", "does not exist"},
		{"edit", "edit?key=" + configKey, "textarea", config(5, "30s")},
		{"history", "history?key=" + configKey, "section:nth-child(3) ins", `"replicas": 3`},
		{"deleted", "history?key=/shop/config/banner", "del", "Closed on Sunday"},
		{"search", "search?prefix=/shop/&text=8080&values=on", "#progress", "Found 3 keys"},
		{"sizes", "sizes?prefix=/shop/", "#progress", "in 5 keys"},
		{"watch", "watch?prefix=/shop/&start=1", "#watching", "live"},
		{"leases", "leases", "#lease-rows", "/shop/services/web-0"},
		{"lease", fmt.Sprintf("lease?id=%x", lease), "#lease-detail", "/shop/services/web-2"},
		{"users", "users", "td", "read and write keys that begin with /shop/"},
		{"cluster", "cluster", "#maintenance .badge", "leader"},
	}
}

func (f *fixture) show(p page) {
	f.T.Helper()
	f.visit(p.address)
	f.see(p.selector, p.text)
	f.wantCount(".error", 0)
}

func TestThreeMembers(t *testing.T) {
	f := newFixture(t, 3)
	pages := f.seed()
	f.openConsole("--write")
	f.checkQuiet()
	f.run("charts", func(*testing.T) {
		testkit.WaitFor(f.T, "a rate above zero", func() bool {
			f.put("load", "")
			return f.Text(`/[1-9]/.test(document.querySelector("figure .legend")?.textContent)`) == "true"
		})
		if *update {
			f.fillCharts()
		}
		f.illustrate("overview", 830, "light")
		f.deletePrefix("load")
	})
	for _, p := range pages {
		f.run(p.name, func(*testing.T) { f.show(p); f.audit(p.name) })
	}
	f.run("formats", func(*testing.T) {
		f.visit("key?key=" + configKey)
		for format, want := range map[string]string{"yaml": "replicas: 5", "hex": "7b 22 63 75", "text": config(5, "30s")} {
			f.click("main .tabs a", format)
			f.see("#value", want)
		}
	})
	f.run("preview", func(*testing.T) {
		f.visit("history?key=" + configKey)
		f.see("#tree [aria-current]", "checkout")
		f.see("main h2", "Created")
		f.illustrate("history", 620, "dark")
		f.click("main button", "Undo")
		f.see("dialog ins", "5s")
		f.audit("preview")
		f.illustrate("preview", 620, "light")
	})
	f.run("verdict", func(t *testing.T) {
		f.visit("overview")
		f.see(".stamp", "healthy")
		implementation := "quoin "
		if os.Getenv("QUOIN_E2E_ETCD") != "" {
			implementation = "etcd "
		}
		f.see("#members [data-label=Implementation]", implementation)
		leader := must(f.cluster.Leader(f.ctx()))(t)
		f.within(3*time.Second, "verdict after the leader is killed", func() {
			f.check(leader.Kill())
			f.see(".verdict:not(.level-0) li", leader.Name)
		})
		f.see(".stamp", "at risk")
		f.see(".verdict", "systemctl status quoin")
		f.audit("at-risk")
		f.check(leader.Start())
		f.see(".stamp", "healthy")
		f.within(3*time.Second, "verdict after the quorum is lost", func() {
			f.check(f.cluster.Members[0].Kill())
			f.check(f.cluster.Members[1].Kill())
			f.see(".verdict.level-3", "")
		})
	})
}

func (f *fixture) illustrate(name string, height int, scheme string) {
	if *update {
		f.Screen(1100, int64(height), false, scheme)
		path := "../../docs/console-" + name + ".png"
		f.Save(path, chromedp.CaptureScreenshot())
		f.check(os.WriteFile(path, withVersion(must(os.ReadFile(path))(f.T)), 0o644))
	}
}

// withVersion adds a text chunk to a PNG file, by which tools/policy recognizes a screenshot of an older release.
func withVersion(png []byte) []byte {
	const kind, endChunkBytes = "tEXt", 12
	content := []byte(kind + "Software\x00quoin " + version.Product)
	length := binary.BigEndian.AppendUint32(nil, uint32(len(content)-len(kind)))
	checksum := binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(content))
	return slices.Insert(png, len(png)-endChunkBytes, slices.Concat(length, content, checksum)...)
}

// fillCharts sends a varying load, for the screenshot.
func (f *fixture) fillCharts() {
	for start := time.Now(); time.Since(start) < 50*time.Second; {
		f.put("load", "")
		for range 3 {
			f.contents()
		}
		time.Sleep(time.Duration(25+10*math.Sin(time.Since(start).Seconds()/6)) * time.Millisecond)
	}
}

// TestLatency has many leases, users and folders, so that a round trip for each would show.
func TestLatency(t *testing.T) {
	f := newFixture(t, 1)
	pages := f.seed()
	for i := range 40 {
		f.put(fmt.Sprintf("/folder-%d/key", i), "", client.WithLease(f.grant()))
		f.addUser(fmt.Sprint("user-", i), "/")
	}
	m := f.cluster.Members[0]
	proxy := delayed(t, m.ClientURL, 200*time.Millisecond)
	m.Extra = []string{"--advertise-client-urls=" + proxy}
	f.check(m.Stop())
	f.check(m.Start())
	f.openConsoleAt([]string{proxy})
	f.see(".stamp", "healthy")
	f.wait("parseInt(" + element("#members td", " ms") + ".textContent) >= 200")
	f.see("#banner", "read-only")
	for _, p := range pages {
		if p.name == "edit" {
			continue
		}
		f.within(3*time.Second, p.name, func() { f.show(p) })
		f.wantCount(`[data-change], [action^="#/change"], [href^="#/edit"]`, 0)
	}
	f.checkQuiet()
}
