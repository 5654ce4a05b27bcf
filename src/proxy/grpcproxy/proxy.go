// Package grpcproxy serves the gRPC API of a cluster at one address, for any number of clients over few connections.
//
// Calls go on as the bytes that came, over the connections of one client of the cluster, which spreads them over the members. Only what
// the proxy has to understand is decoded: reads and watches, which packages reads and watches share among clients, the list of members, and,
// with a namespace, whatever names a key. Who a call comes from is for the cluster to judge; the proxy passes the token on (identity.go).
package grpcproxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/v3electionpb"
	"quoin.dev/api/v3lockpb"
	"quoin.dev/client/naming/endpoints"

	"quoin.dev/proxy/reads"
	"quoin.dev/proxy/watches"
	"quoin.dev/server/gateway"
	"quoin.dev/server/oneport"
)

// Limits and sizes, as a member has them.
const (
	// overheadBytes is how much larger than the largest request a message may be: room for the envelope.
	overheadBytes = 512 << 10
	// jsonRoom is how many times larger than a message of gRPC one in JSON may be.
	jsonRoom         = 2
	writeBufferBytes = 64 << 10
	readBufferBytes  = 16 << 10
	headerListBytes  = 64 << 10
	greetingTimeout  = 10 * time.Second
	// streamWorkers serve requests on goroutines that are kept, whose stacks have grown already. They wait for the cluster, so there are more
	// than a member has.
	streamWorkers = 512
)

// Flow control windows for clients. Fixed windows turn off gRPC's bandwidth estimation, which answers most requests of a lightly used
// connection with a ping and a window update. Both are within the 16 MiB to which the estimation may raise them.
const (
	streamWindowBytes = 2 << 20 // holds the largest request with default limits
	connWindowBytes   = 16 << 20
)

// Proxy is a running proxy.
type Proxy struct {
	o       Options
	log     *zap.Logger
	cluster *cluster
	members *memberServer
	health  *health.Server
	calls   *calls
	metrics *prometheus.Registry

	grpc    *grpc.Server
	gateway *gateway.Gateway
	client  *port
	extra   *port // nil without Options.MetricsAddr

	stopping context.Context
	stop     context.CancelFunc
	loops    sync.WaitGroup
	closers  []func() // in the order of their opening
	failed   chan error
}

// Start opens the ports and serves. It does not wait for the cluster: until a member is reached, calls wait for a moment and then fail with
// the reason. After an error nothing is left running.
func Start(o Options) (*Proxy, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	if o.Logger == nil {
		o.Logger = zap.NewNop()
	}
	p := &Proxy{o: o, log: o.Logger, health: health.NewServer(), metrics: newRegistry(), failed: make(chan error, 1)}
	p.stopping, p.stop = context.WithCancel(context.Background())
	if err := p.start(); err != nil {
		p.release()
		return nil, fmt.Errorf("grpc-proxy: %w", err)
	}
	return p, nil
}

func (p *Proxy) start() error {
	secure, err := openTLS(p.o.TLS, p.o.ListenAddr, p.log)
	if err != nil {
		return err
	}
	if p.client, err = listen(p.o.ListenAddr, secure, oneport.Options{Logger: p.log}); err != nil {
		return err
	}
	p.closers = append(p.closers, p.client.close)
	if p.o.MetricsAddr != "" {
		if p.extra, err = listenURL(p.o.MetricsAddr, secure, p.log); err != nil {
			return err
		}
		p.closers = append(p.closers, p.extra.close)
	}
	if p.cluster, err = openCluster(p.o.Cluster, p.log); err != nil {
		return err
	}
	p.closers = append(p.closers, func() { _ = p.cluster.Close() })
	end, err := p.cluster.wrap(&p.o)
	if err != nil {
		return err
	}
	p.closers = append(p.closers, end)
	p.members = newMemberServer(p.cluster, cmp.Or(p.o.AdvertiseURL, p.client.Addr().String()))
	p.serveGRPC()
	if p.gateway, err = gateway.New(p.grpc, gateway.Options{MaxMessageBytes: jsonRoom * (p.o.Cluster.MaxSendBytes + overheadBytes)}); err != nil {
		return err
	}
	return p.run()
}

// serveGRPC makes the server with all services.
func (p *Proxy) serveGRPC() {
	var log *zap.Logger
	if p.o.LogCalls {
		log = p.log
	}
	p.calls = newCalls(p.metrics, log)
	p.grpc = grpc.NewServer(
		grpc.Creds(newCredentials()),
		grpc.ForceServerCodecV2(codec{}),
		grpc.ChainUnaryInterceptor(p.calls.unary, identifyUnary),
		grpc.ChainStreamInterceptor(p.calls.stream, identifyStream, drain{p.stopping}.stream),
		grpc.ConnectionTimeout(greetingTimeout),
		grpc.MaxRecvMsgSize(p.o.Cluster.MaxSendBytes+overheadBytes),
		grpc.MaxSendMsgSize(1<<31-1),
		grpc.MaxHeaderListSize(headerListBytes),
		grpc.MaxConcurrentStreams(p.o.MaxConcurrentStreams),
		grpc.WriteBufferSize(writeBufferBytes),
		grpc.ReadBufferSize(readBufferBytes),
		grpc.StaticStreamWindowSize(streamWindowBytes),
		grpc.StaticConnWindowSize(connWindowBytes),
		grpc.NumStreamWorkers(streamWorkers),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: p.o.KeepAliveMinTime}),
		grpc.KeepaliveParams(p.o.pings()),
	)
	p.registerServices()
	healthpb.RegisterHealthServer(p.grpc, p.health)
	p.setHealth(false)
	p.calls.know(p.grpc.GetServiceInfo())
}

// registerServices registers the API of the cluster.
func (p *Proxy) registerServices() {
	keys, watch := p.cluster.kvClient(&p.o), p.cluster.watchClient(p.o.Namespace)
	var shared sharing
	sharedReads := reads.New(reads.Options{KV: countedKV{keys, &shared}, Watch: watch, Logger: p.log})
	sharedWatches := watches.New(watches.Options{KV: keys, Watch: watch, Logger: p.log})
	p.closers = append(p.closers, sharedReads.Close, sharedWatches.Close)
	shared.register(p.metrics, sharedReads, sharedWatches)
	own := p.ownMethods(countedReads{sharedReads, &shared}, sharedWatches)
	f := &forwarder{
		cluster: p.cluster, maxRequestBytes: p.o.Cluster.MaxSendBytes, saw: sharedReads.Saw, rewrites: namespaceRewrites(p.o.Namespace),
	}
	for _, desc := range []*grpc.ServiceDesc{
		&pb.KV_ServiceDesc, &pb.Watch_ServiceDesc, &pb.Lease_ServiceDesc, &pb.Cluster_ServiceDesc, &pb.Maintenance_ServiceDesc,
		&pb.Auth_ServiceDesc, &v3electionpb.Election_ServiceDesc, &v3lockpb.Lock_ServiceDesc,
	} {
		p.grpc.RegisterService(f.service(desc, own[desc.ServiceName]), struct{}{})
	}
}

// setHealth tells clients with several proxies whether to ask this one.
func (p *Proxy) setHealth(reached bool) {
	status := healthpb.HealthCheckResponse_NOT_SERVING
	if reached {
		status = healthpb.HealthCheckResponse_SERVING
	}
	p.health.SetServingStatus("", status)
}

// run starts what goes on beside the calls.
func (p *Proxy) run() error {
	if p.o.ResolverPrefix != "" {
		manager, err := endpoints.NewManager(p.cluster.Client, p.o.ResolverPrefix)
		if err != nil {
			return err
		}
		p.loops.Go(func() { p.members.follow(p.stopping, manager, p.log) })
		p.loops.Go(func() {
			p.members.register(p.stopping, p.cluster.Client, manager, p.o.ResolverPrefix, p.o.ResolverTTL, p.log)
		})
	}
	p.loops.Go(func() { p.cluster.watchState(p.stopping, p.setHealth) })
	if p.o.Cluster.SRV != "" {
		p.loops.Go(func() { p.cluster.followSRV(p.stopping, p.o.Cluster) })
	}
	handler, err := p.handler()
	if err != nil {
		return err
	}
	p.serve(p.client, orGRPC(p.grpc, handler))
	p.log.Info("serving clients", zap.Stringer("address", p.client.Addr()), zap.Bool("tls", p.client.secure))
	if p.extra != nil {
		p.serve(p.extra, p.metricsHandler())
		p.log.Info("serving metrics", zap.Stringer("address", p.extra.Addr()))
	}
	return nil
}

func (p *Proxy) serve(at *port, handler http.Handler) {
	at.http = oneport.NewHTTPServer(handler, p.o.MaxConcurrentStreams)
	at.http.ErrorLog = zap.NewStdLog(p.log)
	for l, serve := range map[net.Listener]func(net.Listener) error{at.GRPC: p.grpc.Serve, at.HTTP: at.http.Serve} {
		p.loops.Go(func() {
			if err := serve(l); err != nil && !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
				select {
				case p.failed <- err:
				default:
				}
			}
		})
	}
}

// Addr is where clients are served.
func (p *Proxy) Addr() net.Addr { return p.client.Addr() }

// MetricsAddr is the address of the further port; nil without one.
func (p *Proxy) MetricsAddr() net.Addr {
	if p.extra == nil {
		return nil
	}
	return p.extra.Addr()
}

// Failed yields the reason, once, when the proxy can not go on.
func (p *Proxy) Failed() <-chan error { return p.failed }

// Stop ends the proxy in order: no new connections, watches and renewals go to other proxies, calls finish until ctx ends. It returns when
// nothing runs any more.
func (p *Proxy) Stop(ctx context.Context) {
	p.health.Shutdown()
	p.stop()
	ports := []*port{p.client}
	if p.extra != nil {
		ports = append(ports, p.extra)
	}
	for _, at := range ports {
		at.close()
	}
	var ending sync.WaitGroup
	ending.Go(func() { p.stopGRPC(ctx) })
	for _, at := range ports {
		ending.Go(func() {
			if at.http.Shutdown(ctx) != nil {
				_ = at.http.Close()
			}
		})
	}
	ending.Wait()
	p.release()
}

func (p *Proxy) stopGRPC(ctx context.Context) {
	stopped := make(chan struct{})
	go func() {
		p.grpc.GracefulStop()
		close(stopped)
	}()
	select {
	case <-stopped:
	case <-ctx.Done():
		p.client.GRPC.Cut() // a client in the middle of its greeting would hold up gRPC
		p.grpc.Stop()
		<-stopped
	}
}

// release gives back what was opened, the last first.
func (p *Proxy) release() {
	p.stop()
	if p.gateway != nil {
		p.gateway.Close()
	}
	if p.grpc != nil {
		p.grpc.Stop()
	}
	p.loops.Wait()
	for i := len(p.closers) - 1; i >= 0; i-- {
		p.closers[i]()
	}
	p.closers = nil
}
