package embed

import (
	"net/http"
	"slices"

	"quoin.dev/server/port/webguard"
)

// guardClientPort applies --cors and --host-whitelist. Without --cors it refuses foreign web pages. Other clients then get the same
// responses as from etcd, whose default is to allow every origin.
func (s *Server) guardClientPort(next http.Handler) (http.Handler, error) {
	o := webguard.Options{Origins: s.cfg.HTTP.CORS, Hosts: s.cfg.HTTP.HostWhitelist}
	if len(o.Origins) > 0 {
		return webguard.New(o, next)
	}
	o.Origins = []string{"*"}
	guarded, err := webguard.New(o, next)
	if err != nil {
		return nil, err
	}
	return s.refuseForeignPages(guarded), nil
}

// refuseForeignPages guards a port to which --cors does not apply.
func (s *Server) refuseForeignPages(next http.Handler) http.Handler {
	hosts := slices.Clone(s.cfg.HTTP.HostWhitelist)
	for _, u := range slices.Concat(s.cfg.Cluster.AdvertiseClientURLs, s.cfg.Cluster.InitialAdvertisePeerURLs) {
		hosts = append(hosts, u.Host)
	}
	return webguard.RefuseForeignPages(hosts, next)
}
