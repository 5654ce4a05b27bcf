package apptest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	pb "quoin.dev/api/etcdserverpb"
	"quoin.dev/api/rpctypes"

	"quoin.dev/pkg/sleep"
	"quoin.dev/quoin/internal/launch"
	"quoin.dev/quoin/robustness/internal/binaries"
	"quoin.dev/quoin/robustness/internal/relay"
	"quoin.dev/quoin/robustness/internal/supervisor"
)

const (
	clusterSize  = 3
	pollInterval = 50 * time.Millisecond
	// callTimeout bounds one attempt to reach a state, and settleTimeout all attempts.
	callTimeout, settleTimeout = 5 * time.Second, time.Minute
	// lockoutTimeout bounds the wait for a command that has enabled authentication, and may soon disable it again.
	lockoutTimeout = 15 * time.Second
)

// member is a server behind relays. Its ClientURL and PeerURL are those of the relays; the lab's own calls bypass them.
type member struct {
	*launch.Member
	pb.KVClient
	pb.LeaseClient
	pb.MaintenanceClient
	pb.WatchClient
	pb.AuthClient

	login    *login
	id       uint64
	clients  []*relay.Port
	peers    *relay.Port
	stopping atomic.Bool
	exit     sync.WaitGroup // waits until the exit of the process has been handled
}

// cluster is the members of a stage and their network.
type cluster struct {
	members    []*member
	net        *relay.Network
	supervisor *supervisor.Supervisor
	// user is the application's, or nil without authentication.
	user *User
	// abort ends the stage as inconclusive.
	abort func(error)
}

// create adds the members, stopped. They advertise the ports of one client. Their resources are released when ctx is done.
func (c *cluster) create(ctx context.Context, server server, dataDir, logDir string, a addresses, advertised int) error {
	token, password := rand.Text(), rand.Text()
	for i := range clusterSize {
		m, err := launch.New(ctx, memberName(i), server.Path, dataDir, "http")
		if err != nil {
			return err
		}
		peerAddress, err := launch.Address(ctx)
		if err != nil {
			return err
		}
		login := new(login)
		conn, err := grpc.NewClient("passthrough:///"+m.Endpoint(), grpc.WithNoProxy(), grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithUnaryInterceptor(login.unary), grpc.WithStreamInterceptor(login.stream),
			grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: pollInterval, Multiplier: 1, MaxDelay: pollInterval}, MinConnectTimeout: callTimeout}))
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		var clients []*relay.Port
		for client, ports := range a.ports {
			clients = append(clients, c.net.ClientPort(client, m.Name, a.local(ports[i]), m.Endpoint()))
		}
		c.members = append(c.members, &member{
			Member: m, KVClient: pb.NewKVClient(conn), LeaseClient: pb.NewLeaseClient(conn), MaintenanceClient: pb.NewMaintenanceClient(conn),
			WatchClient: pb.NewWatchClient(conn), AuthClient: pb.NewAuthClient(conn), login: login,
			clients: clients, peers: c.net.PeerPort(m.Name, peerAddress, strings.TrimPrefix(m.PeerURL, "http://")),
		})
		m.Extra = []string{"--listen-client-urls=" + m.ClientURL, "--listen-peer-urls=" + m.PeerURL}
		m.Flags = slices.Clone(server.flags)
		if c.user != nil {
			login.password, m.Flags = password, append(m.Flags, "--bcrypt-cost=4")
		}
		m.ClientURL, m.PeerURL = a.url(a.ports[advertised][i]), "http://"+peerAddress
		m.State, m.Token, m.LogFile = "new", token, filepath.Join(logDir, m.Name+".log")
		m.Node, m.Env = &launch.Child{Attr: supervisor.ChildAttr()}, binaries.Env() // On a Node, it inherits no variables.
	}
	launch.Bootstrap(c.members...)
	return nil
}

func memberName(i int) string { return fmt.Sprint("m", i) }

// recover makes all members serve clients.
func (c *cluster) recover(ctx context.Context) error {
	if err := c.start(ctx); err != nil {
		return err
	}
	return c.admitClients()
}

func (c *cluster) admitClients() (err error) {
	for _, m := range c.members {
		for _, port := range m.clients {
			err = errors.Join(err, port.Open())
		}
	}
	return err
}

// start starts the members that are down, and waits until all serve the lab's linearizable reads.
func (c *cluster) start(ctx context.Context) error {
	for _, m := range c.members {
		if !m.Running() {
			if err := c.launch(ctx, m); err != nil {
				return err
			}
		}
	}
	for _, m := range c.members {
		ready, cancel := context.WithTimeout(ctx, settleTimeout)
		defer cancel()
		if err := m.WaitReady(ready); err != nil {
			return err
		}
		err := retry(ctx, "read from "+m.Name, func(ctx context.Context) error {
			header, err := m.header(ctx)
			m.id = header.GetMemberId()
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) launch(ctx context.Context, m *member) error {
	m.exit.Wait()
	m.stopping.Store(false)
	m.login.token.Store(nil)
	if err := m.Launch(ctx); err != nil {
		return err
	}
	ended, forget := m.Ended(), c.supervisor.Add(m.PID())
	m.exit.Go(func() {
		<-ended
		forget()
		if !m.stopping.Load() {
			c.abort(fmt.Errorf("member %s exited unexpectedly with code %d, so the run says nothing about the command. Its log ends with:\n%s", m.Name, m.ExitCode(), m.Tail()))
		}
	})
	return m.peers.Open()
}

// stop signals the member and waits for its exit. It kills the member when ctx is done.
func (m *member) stop(ctx context.Context, s syscall.Signal) error {
	m.stopping.Store(true)
	for _, port := range m.clients {
		port.Refuse()
	}
	if s != syscall.SIGKILL {
		ctx, cancel := context.WithTimeout(ctx, settleTimeout)
		defer cancel()
		_ = m.End(ctx, s) // SIGKILL follows, as under a service manager.
	}
	m.peers.Refuse()
	if err := m.Kill(); err != nil {
		return err
	}
	m.exit.Wait()
	return nil
}

func (c *cluster) kill() (err error) {
	for _, m := range c.members {
		err = errors.Join(err, m.stop(context.Background(), syscall.SIGKILL))
	}
	return err
}

// header returns the header of a linearizable read.
func (m *member) header(ctx context.Context) (*pb.ResponseHeader, error) {
	r, err := m.Range(ctx, &pb.RangeRequest{Key: []byte(labKey)})
	return r.GetHeader(), err
}

// leader waits until one of the members is the leader.
func leader(ctx context.Context, members []*member) (found *member, err error) {
	err = retry(ctx, "find the leader", func(ctx context.Context) error {
		for _, found = range members {
			if s, err := found.Status(ctx, &pb.StatusRequest{}); s.GetLeader() == found.id || is(err, rpctypes.ErrUserEmpty) {
				return err
			}
		}
		return errors.New("none is elected")
	})
	return found, err
}

// retry calls try until it succeeds, for at most settleTimeout.
func retry(ctx context.Context, what string, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for began := time.Now(); ; {
		attempt, cancel := context.WithTimeout(ctx, callTimeout)
		err := try(attempt)
		cancel()
		if err == nil {
			return nil
		}
		if is(err, rpctypes.ErrUserEmpty) && time.Since(began) > lockoutTimeout {
			return errOwnAuth
		}
		if sleep.For(ctx, pollInterval) != nil {
			return fmt.Errorf("cannot %s: %w", what, err)
		}
	}
}

// await reports whether a condition became true within the timeout.
func await(ctx context.Context, timeout time.Duration, condition func() bool) bool {
	for deadline := time.Now().Add(timeout); !condition(); {
		if time.Now().After(deadline) || sleep.For(ctx, pollInterval) != nil {
			return false
		}
	}
	return true
}
