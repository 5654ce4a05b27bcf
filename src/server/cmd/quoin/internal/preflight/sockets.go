package preflight

import (
	"context"
	"errors"
	"net"
	"net/url"
	"path/filepath"
	"strings"
	"syscall"
)

// sockets briefly binds each listen address.
func (r *report) sockets(ctx context.Context) {
	for _, list := range []struct {
		flag string
		urls []url.URL
	}{
		{"listen-peer-urls", r.cfg.ListenPeerURLs},
		{"listen-client-urls", r.cfg.ListenClientURLs},
		{"listen-client-http-urls", r.cfg.ListenClientHTTPURLs},
		{"listen-metrics-urls", r.cfg.ListenMetricsURLs},
	} {
		for _, u := range list.urls {
			r.socket(ctx, list.flag, u)
		}
	}
}

func (r *report) socket(ctx context.Context, flag string, u url.URL) {
	if strings.HasPrefix(u.Scheme, "unix") {
		dir := filepath.Dir(u.Host + u.Path)
		if err := writable(dir); err != nil {
			r.add(Problem, flag, "create the directory, owned by the user that runs quoin", "cannot create socket %s: %v", u.String(), err)
			return
		}
		r.add(OK, flag, "", "%s can be created", u.String())
		return
	}
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", u.Host)
	switch {
	case err == nil:
		_ = l.Close()
		r.add(OK, flag, "", "%s is available", u.String())
	case errors.Is(err, syscall.EADDRINUSE):
		r.add(Warning, flag, "stop the process that listens on it, unless it is this member", "%s is in use", u.String())
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		r.add(Problem, flag, "use a local IP address, or 0.0.0.0 for all interfaces", "%s is not an address of this machine", u.String())
	case errors.Is(err, syscall.EACCES):
		r.add(Problem, flag, "use port 1024 or higher, or grant quoin CAP_NET_BIND_SERVICE", "cannot listen on %s: permission denied", u.String())
	default:
		r.add(Problem, flag, "", "%s: %v", u.String(), err)
	}
}
