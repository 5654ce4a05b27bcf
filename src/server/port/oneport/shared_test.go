package oneport

import (
	"crypto/tls"
	"io"
	"testing"

	. "github.com/onsi/gomega"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// Fault 124.
func TestOnlyGRPCLibrariesKeepTheGRPCTransport(t *testing.T) {
	server, client := certificate(t)
	s := serveBoth(t, tls.NewListener(listenLoopback(t), server))
	library := []string{"user-agent", "app grpc-go/1.0"}
	for name, c := range map[string]struct {
		settings []http2.Setting
		headers  []string
		shared   bool
	}{
		"Go":        {nil, library, false},
		"Python":    {[]http2.Setting{{ID: http2.SettingEnablePush}, {ID: http2.SettingMaxConcurrentStreams}}, []string{"user-agent", "grpc-python/1.0"}, false},
		"HAProxy":   {[]http2.Setting{{ID: http2.SettingMaxConcurrentStreams, Val: 100}}, library, true},
		"nginx":     {[]http2.Setting{{ID: http2.SettingHeaderTableSize}}, library, true},
		"forwarded": {nil, append(library, "x-forwarded-for", "127.0.0.1"), true},
		"unknown":   {nil, nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			w, conn := NewWithT(t), tls.Client(dial(t, s.Addr()), client)
			p := &speaker{t: t, conn: conn, frames: http2.NewFramer(conn, conn)}
			p.frames.ReadMetaHeaders = hpack.NewDecoder(tableBytes, nil)
			p.must(io.WriteString(conn, http2.ClientPreface))
			w.Expect(p.frames.WriteSettings(c.settings...)).To(Succeed())
			block := headers("/", append(c.headers, "content-type", "application/grpc")...)
			w.Expect(p.frames.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: block, EndStream: true, EndHeaders: true})).To(Succeed())
			w.Expect(isGRPC(p.next().(*http2.MetaHeadersFrame))).To(Equal(!c.shared))
		})
	}
}
