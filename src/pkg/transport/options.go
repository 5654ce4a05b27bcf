package transport

import (
	"net"
	"syscall"
	"time"
)

// ListenerOptions configure NewListenerWithOpts. A custom ListenerOption may set the exported fields.
type ListenerOptions struct {
	// Listener, if set, is used instead of listening on the address.
	Listener net.Listener
	// ListenConfig opens the socket.
	ListenConfig net.ListenConfig

	socketOpts                *SocketOpts
	tlsInfo                   *TLSInfo
	skipTLSInfoCheck          bool
	readTimeout, writeTimeout time.Duration
}

// IsTimeout reports whether a read or write timeout is set.
func (lo *ListenerOptions) IsTimeout() bool { return lo.readTimeout != 0 || lo.writeTimeout != 0 }

// IsSocketOpts reports whether options of the socket were given.
func (lo *ListenerOptions) IsSocketOpts() bool { return lo.socketOpts != nil && !lo.socketOpts.Empty() }

// IsTLS reports whether there is a certificate.
func (lo *ListenerOptions) IsTLS() bool { return lo.tlsInfo != nil && !lo.tlsInfo.Empty() }

// ListenerOption changes how NewListenerWithOpts listens.
type ListenerOption func(*ListenerOptions)

// WithTimeout limits how long each read and each write may take. 0: no limit.
func WithTimeout(read, write time.Duration) ListenerOption {
	return func(lo *ListenerOptions) { lo.readTimeout, lo.writeTimeout = read, write }
}

// WithSocketOpts sets options of the socket.
func WithSocketOpts(s *SocketOpts) ListenerOption {
	return func(lo *ListenerOptions) { lo.socketOpts = s }
}

// WithTLSInfo gives the certificates for the schemes https and unixs.
func WithTLSInfo(t *TLSInfo) ListenerOption { return func(lo *ListenerOptions) { lo.tlsInfo = t } }

// WithSkipTLSInfoCheck lets https and unixs be used without certificates, for a caller that puts TLS on top by itself.
func WithSkipTLSInfoCheck(skip bool) ListenerOption {
	return func(lo *ListenerOptions) { lo.skipTLSInfoCheck = skip }
}

// Controls are functions of the type net.ListenConfig.Control.
type Controls []func(network, addr string, conn syscall.RawConn) error

// Control calls them in order, until one fails.
func (ctls Controls) Control(network, addr string, conn syscall.RawConn) error {
	for _, control := range ctls {
		if err := control(network, addr, conn); err != nil {
			return err
		}
	}
	return nil
}
