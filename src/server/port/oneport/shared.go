package oneport

import (
	"strings"

	"golang.org/x/net/http2"
)

// A load balancer or a general HTTP client may send any request after a gRPC call, but gRPC's transport serves only gRPC and cannot
// give a connection away once it has streams. So the first frames decide whether a connection is shared. A gRPC client that is mistaken
// for such a peer loses gRPC's keepalive settings, and sends only one stream window per round trip. A proxy that shows none of the signs
// below gets status 415 for HTTP after gRPC.

// sharedSettings recognizes the proxies that forward a gRPC client's headers unchanged. HAProxy allows the server to open streams,
// which gRPC has no use for, and nginx disables header compression.
func sharedSettings(f *http2.SettingsFrame) bool {
	streams, _ := f.Value(http2.SettingMaxConcurrentStreams)
	table, hasTable := f.Value(http2.SettingHeaderTableSize)
	return streams > 0 || hasTable && table == 0
}

// sharedHeaders reports whether a request was forwarded, or does not come from a gRPC library.
func sharedHeaders(f *http2.MetaHeadersFrame) bool {
	library := false
	for _, h := range f.RegularFields() {
		switch h.Name {
		case "forwarded", "via", "x-forwarded-for", "x-forwarded-proto":
			return true
		case "user-agent": // the gRPC protocol recommends "grpc-LANGUAGE"; tonic is Rust's library
			library = strings.Contains(h.Value, "grpc-") || strings.Contains(h.Value, "tonic/")
		}
	}
	return !library
}
