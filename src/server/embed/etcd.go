package embed

import (
	"net"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"quoin.dev/server/logging"
)

// Etcd is a running member that was started with a Config.
type Etcd struct {
	// Peers and Clients are the peer and client listeners, in configuration order. Their Addr reports the actual port.
	Peers   []net.Listener
	Clients []net.Listener
	Server  *EtcdServer

	cfg  Config
	log  *logging.Log // nil if the program has its own logger
	errs chan error
}

// StartEtcd starts a member and returns when it runs; Etcd.Server.ReadyNotify tells when it serves clients. The settings are copied. After
// an error nothing is left running.
func StartEtcd(inCfg *Config) (e *Etcd, err error) {
	cfg := *inCfg
	c, err := cfg.complete()
	if err != nil {
		return nil, err
	}
	log, err := cfg.openLog(c.Logging)
	if err != nil {
		return nil, err
	}
	for _, w := range c.Warnings {
		cfg.logger.Warn(w.Message, w.LogFields()...)
	}
	server, err := StartWith(c, Options{
		Logger: cfg.logger, Handlers: cfg.UserHandlers, GRPCOptions: cfg.GRPCAdditionalServerOptions, Services: cfg.ServiceRegister,
		Metrics: prometheus.DefaultGatherer,
	})
	if err != nil {
		closeLog(log)
		return nil, err
	}
	inCfg.logger = cfg.logger
	e = &Etcd{
		Peers:   server.peers,
		Clients: append(server.clients.grpc[:len(server.clients.grpc):len(server.clients.grpc)], server.clients.http...),
		Server:  newEtcdServer(server),
		cfg:     cfg,
		log:     log,
		errs:    make(chan error, 1),
	}
	e.cfg.read(c)
	if err := e.setSelfCertPaths(); err != nil {
		e.Close()
		return nil, err
	}
	go e.watch()
	return e, nil
}

// setSelfCertPaths records the paths of the generated certificates in the Config, where programs expect them.
func (e *Etcd) setSelfCertPaths() error {
	if err := e.cfg.ClientSelfCert(); err != nil {
		return err
	}
	return e.cfg.PeerSelfCert()
}

// watch stops a member that fails or is removed. It reports the reason first, because programs select on all channels at once.
func (e *Etcd) watch() {
	defer close(e.errs)
	select {
	case err := <-e.Server.server.Failed():
		e.errs <- err
		e.Server.errs <- err
		e.Server.Stop()
	case <-e.Server.server.Removed():
		e.Server.errs <- ErrMemberRemoved
		e.Server.Stop()
	case <-e.Server.StopNotify():
	}
}

// Close stops the member. It lets calls finish as Server.Stop does, transfers leadership, and closes ports and files. Further
// calls do nothing.
func (e *Etcd) Close() {
	e.Server.Stop()
	closeLog(e.log)
}

// Err delivers the member's fatal error, after which the program must call Close. The channel is closed when the member has
// stopped, which it does after such an error. If damage.As finds disk damage in the error, the next StartEtcd repairs it.
// After ErrStartOver, the next StartEtcd rejoins the cluster.
func (e *Etcd) Err() <-chan error { return e.errs }

// Config returns the member's effective settings, including derived ones.
func (e *Etcd) Config() Config { return e.cfg }

// GetLogger returns the logger of the member.
func (e *Etcd) GetLogger() *zap.Logger { return e.cfg.logger }

func closeLog(log *logging.Log) {
	if log != nil {
		log.Close()
	}
}
