package main

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"quoin.dev/api/etcdserverpb"
	"quoin.dev/quoin/tools/bench/proc"
)

// fault makes one member unable to serve.
type fault struct {
	name, help string
	disk       bool                                    // needs a loop device
	before     func(*badMember, context.Context) error // precedes the measurement of atEndpoint; may be nil
	inject     func(*badMember, context.Context) error
	series     string  // of quoin's metrics
	during     float64 // its value while the fault lasts
}

var faults = []fault{
	{name: "cut", help: "is cut off from its peers", inject: (*badMember).cutOff, series: "etcd_server_has_leader"},
	{name: "disk", help: "has a hung disk", disk: true, inject: (*badMember).hangDisk, series: `quoin_unready{reason="disk_stalled"}`, during: 1},
}

// badMember is the member of a group that gets a fault.
type badMember struct {
	*node
	fault fault
	group *group
	peers []*node
	cut   atomic.Bool
}

// tapLinks intercepts the peer connections that the member accepts or dials. Those that are cut hang until ctx is done.
func (b *badMember) tapLinks(ctx context.Context) {
	var dialed sync.Map // whether the member has dialed a net.Conn
	for _, n := range b.group.nodes {
		n.peerLink.SetTap(func(client net.Conn, _ []byte) {
			own, known := dialed.Load(client)
			if !known {
				own = proc.Connected(b.PID(), client.RemoteAddr().(*net.TCPAddr).Port, client.LocalAddr().(*net.TCPAddr).Port)
				dialed.Store(client, own)
			}
			if (n == b.node || own.(bool)) && b.cut.Load() {
				<-ctx.Done()
			}
		})
	}
}

// verify fails unless the fault is in effect. quoin serves despite a hung disk.
func (b *badMember) verify(ctx context.Context) error {
	isQuoin := b.group.contender.isQuoin()
	reading, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	if err := b.get(reading, &etcdserverpb.RangeRequest{Key: []byte("k")}); err == nil && !(b.fault.disk && isQuoin) {
		return fmt.Errorf("the fault is not in effect: %s serves a linearizable get", b.Name)
	}
	if !isQuoin {
		return nil
	}
	got, err := readMetric(ctx, b.ClientURL, b.fault.series)
	if err == nil && got != b.fault.during {
		err = fmt.Errorf("the fault is not in effect: %s of %s is %v", b.fault.series, b.Name, got)
	}
	return err
}

func (b *badMember) cutOff(context.Context) error {
	b.cut.Store(true)
	return nil
}

func (b *badMember) hangDisk(context.Context) error { return b.disk.Freeze() }
