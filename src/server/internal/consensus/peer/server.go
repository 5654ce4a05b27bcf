package peer

import (
	"net/http"
	"time"
)

// NewServer returns a server for a member's peer listener. h combines Transport.Handler with the member's other peer endpoints.
// Slow headers and idle connections time out (etcd#22143). The transport's handlers replace the request timeout with a deadline
// per read, so streams and large snapshots are not cut off.
func NewServer(h http.Handler) *http.Server {
	return &http.Server{
		Handler:           h,
		ConnContext:       withConn,
		ReadHeaderTimeout: 10 * time.Second,
		ReadTimeout:       5 * time.Minute,
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    64 << 10,
	}
}
