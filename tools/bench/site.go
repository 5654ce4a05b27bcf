package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"quoin.dev/quoin/internal/cgroup"
	"quoin.dev/quoin/internal/launch"
	"quoin.dev/quoin/internal/link"
	"quoin.dev/quoin/internal/loopdisk"
	"quoin.dev/quoin/internal/loopnet"
	"quoin.dev/quoin/internal/slowsync"
	"quoin.dev/quoin/tools/bench/load"
)

// site is the hardware that each member gets. The zero value is this machine as it is.
type site struct {
	Disk        bool          `json:"disk,omitempty"` // a device of its own; a cap implies it
	IOPS        int64         `json:"disk_iops,omitempty"`
	MBPerSecond int64         `json:"disk_mb_per_s,omitempty"`
	SyncDelay   time.Duration `json:"sync_delay_ns,omitempty"` // the mean of a random delay
	PeerRTT     time.Duration `json:"peer_rtt_ns,omitempty"`
	ClientRTT   time.Duration `json:"client_rtt_ns,omitempty"`
	TLS         bool          `json:"tls,omitempty"` // mutual, with clients and peers

	syncFloor   time.Duration // a fixed delay of each sync, in addition to SyncDelay
	logOnDisk   bool          // the server log is on the member's own disk
	throttled   bool          // the row itself limits the disk
	cpuQuota    bool          // the row limits the CPU time; it excludes a cap and a memory limit
	ownAddress  bool          // for peer traffic, so that the row can drop packets; it excludes relays between members
	countPeers  bool          // PeerRTT implies it
	balanced    bool          // clients use a load balancer at their end of the link
	memoryBytes int64
}

func (s site) capped() bool  { return s.IOPS > 0 || s.MBPerSecond > 0 || s.throttled }
func (s site) ownDisk() bool { return s.Disk || s.capped() }

func (s site) syncDelay() slowsync.Delay {
	return slowsync.Delay{Fixed: s.syncFloor, Mean: s.SyncDelay}
}

// with returns s with what the command line overrides.
func (s site) with(flags site) site {
	s.Disk, s.IOPS, s.MBPerSecond = s.Disk || flags.Disk, cmp.Or(flags.IOPS, s.IOPS), cmp.Or(flags.MBPerSecond, s.MBPerSecond)
	s.PeerRTT, s.ClientRTT = cmp.Or(flags.PeerRTT, s.PeerRTT), cmp.Or(flags.ClientRTT, s.ClientRTT)
	s.SyncDelay, s.TLS = cmp.Or(flags.SyncDelay, s.SyncDelay), s.TLS || flags.TLS
	return s
}

// dropUnsupported removes the scenes whose disks or cgroups this machine cannot provide, and returns notes that say why.
func dropUnsupported(o *options, dir string, scenes []scene) (kept []scene, notes []string) {
	tried := map[site]error{}
	for _, s := range scenes {
		if s.site.memoryBytes > 0 && fsyncWarning(dir) != "" {
			notes = append(notes, fmt.Sprintf("skipped %s, because files on tmpfs would count against its memory limit; see -dir", s.name()))
			continue
		}
		needs := s.site.with(o.site)
		if err := needs.trySyncDelay(); err != nil {
			notes = append(notes, fmt.Sprintf("skipped %s, whose sync delay needs seccomp on Linux 5.19 or later: %v", s.name(), err))
			continue
		}
		if _, ok := tried[needs]; !ok {
			tried[needs] = needs.try(filepath.Join(dir, "trial"))
		}
		if err := tried[needs]; err != nil {
			notes = append(notes, fmt.Sprintf("skipped %s, whose disk, cgroup or address needs root on Linux: %v", s.name(), err))
		} else {
			kept = append(kept, s)
		}
	}
	return kept, notes
}

func (s site) try(dir string) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	m := &member{Member: new(launch.Member), dir: dir, site: s}
	err := m.confine()
	if err == nil {
		_, err = readWear([]*member{m})
	}
	return errors.Join(err, removeAll(dir))
}

// equip puts a member that has not started on a site. Its links last until ctx is done, and the rest until removeAll.
func (m *member) equip(ctx context.Context, s site) (err error) {
	m.site = s
	if s.countPeers || s.PeerRTT > 0 {
		m.Flags = append(m.Flags, "--listen-peer-urls="+m.PeerURL)
		scheme, address, _ := strings.Cut(m.PeerURL, "://")
		if m.peerLink, address, err = startLink(ctx, address, s.PeerRTT); err != nil {
			return err
		}
		m.PeerURL = scheme + "://" + address
	}
	if s.ClientRTT > 0 {
		if _, m.address, err = startLink(ctx, m.address, s.ClientRTT); err != nil {
			return err
		}
	}
	if s.balanced {
		if err := m.balance(ctx); err != nil {
			return err
		}
	}
	if err := m.confine(); err != nil {
		return err
	}
	return m.delaySyncs()
}

// delaySyncs wraps the member's command, outside its cgroup.
func (m *member) delaySyncs() error {
	if m.site.syncDelay() == (slowsync.Delay{}) {
		return nil
	}
	wrapper, err := slowsync.Wrapper(m.syncDelayFile())
	m.Wrapper = append(wrapper, m.Wrapper...)
	return errors.Join(err, m.site.syncDelay().Write(m.syncDelayFile()))
}

func (m *member) syncDelayFile() string { return filepath.Join(m.dir, "sync-delay.json") }

func (s site) trySyncDelay() error {
	if s.syncDelay() == (slowsync.Delay{}) {
		return nil
	}
	wrapper, err := slowsync.Wrapper(os.DevNull) // The command never syncs.
	if err != nil {
		return err
	}
	return exec.Command(wrapper[0], append(wrapper[1:], "true")...).Run()
}

func startLink(ctx context.Context, to string, roundTrip time.Duration) (_ *link.Link, address string, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, "", err
	}
	l := &link.Link{RoundTrip: roundTrip, Dial: func() (net.Conn, error) { return net.DialTimeout("tcp", to, probeTimeout) }}
	go l.Serve(ctx, listener)
	return l, listener.Addr().String(), nil
}

func (m *member) balance(ctx context.Context) (err error) {
	if m.access, err = issueCertificate(m.dir); err != nil {
		return err
	}
	m.ClientURL = "https://" + m.Endpoint()
	m.Extra = append(launch.TLSFlags("", m.access.Cert, m.access.Key, m.access.CA), "--client-cert-auth")
	secure, err := m.access.TLS()
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	go link.Balance(ctx, listener, m.address, secure)
	m.address, m.access = listener.Addr().String(), load.Access{}
	return nil
}

// confined has a key for each *member that may have a disk, a cgroup or an address.
var confined sync.Map

// confine creates the member's address, disk and cgroup.
func (m *member) confine() (err error) {
	confined.Store(m, nil)
	if m.site.ownAddress {
		if err := m.assignAddress(); err != nil {
			return err
		}
	}
	if m.site.ownDisk() {
		if m.disk, err = loopdisk.Mount(filepath.Join(m.dir, "disk")); err != nil {
			return err
		}
		m.Dir = filepath.Join(m.disk.Dir, m.Name)
		if m.site.logOnDisk {
			m.LogFile = m.Dir + ".log"
		}
	}
	switch {
	case m.site.cpuQuota && m.site.capped():
		return errors.New("a CPU quota cannot be combined with a capped disk")
	case m.site.cpuQuota:
		if m.cgroup, err = cgroup.NewForCPU(0); err != nil {
			return err
		}
	case m.site.capped():
		if m.throttle, err = m.disk.NewThrottle(m.site.memoryBytes); err != nil {
			return err
		}
		m.cgroup = m.throttle.Group
	case m.site.memoryBytes > 0:
		if m.cgroup, err = cgroup.New(m.site.memoryBytes); err != nil {
			return err
		}
	default:
		return nil
	}
	m.Wrapper = m.cgroup.Command(0)
	return m.capDisk(m.site)
}

// assignAddress makes the member accept and open its peer connections on an address of its own.
func (m *member) assignAddress() (err error) {
	if m.site.PeerRTT > 0 {
		return errors.New("packet loss cannot be combined with -peer-rtt")
	}
	if m.host, err = loopnet.NewHost(); err != nil {
		return err
	}
	m.PeerURL = strings.Replace(m.PeerURL, "127.0.0.1", m.host.IP, 1)
	m.Flags = append(m.Flags, "--feature-gates=SetMemberLocalAddr=true")
	return nil
}

// capDisk changes the caps of a capped disk to those of s.
func (m *member) capDisk(s site) error {
	if m.throttle == nil {
		return nil
	}
	each := cgroup.IO{Bytes: s.MBPerSecond * 1e6, Operations: s.IOPS}
	return m.throttle.LimitIO(cgroup.IOLimit{Read: each, Write: each})
}

// removeAll deletes a directory, and first the processes, cgroups, disks and addresses of the members in it.
func removeAll(dir string) (err error) {
	for key := range confined.Range {
		m := key.(*member)
		if !strings.HasPrefix(m.dir+"/", filepath.Clean(dir)+"/") {
			continue
		}
		confined.Delete(m)
		err = errors.Join(err, m.Kill())
		if m.cgroup != nil {
			err = errors.Join(err, m.cgroup.Remove())
		}
		if m.disk != nil {
			err = errors.Join(err, m.disk.Unmount())
		}
		if m.host != nil {
			err = errors.Join(err, m.host.Remove())
		}
	}
	return errors.Join(err, os.RemoveAll(dir))
}
