package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"quoin.dev/api/etcdserverpb"
	"quoin.dev/quoin/tools/bench/proc"
)

const (
	// The bad member cannot return markerValue as long as a fault is in effect.
	markerKey, markerValue, alteredValue = "marker", "the-right-value", "the-wrong-value"
	// A transfer of the ballast takes 30 s, and so outlasts the load.
	ballastValues, ballastValueBytes = 30, 500_000
	slowBytesPerSecond               = 500_000
)

// fault makes one member unable to serve.
type fault struct {
	name, help string
	disk       bool // needs a loop device
	transfer   bool // the member may download a database
	altered    bool // the member starts with alteredValue
	inject     func(*badMember, context.Context) error
	evidence   string // matches a line of quoin's metrics while the fault lasts
}

const repairEvidence = `quoin_repair_phase{.*} 1`

var faults = []fault{
	{name: "cut", help: "is cut off from its peers", inject: (*badMember).cutOff, evidence: `etcd_server_has_leader 0`},
	{name: "disk", help: "has a hung disk", disk: true, inject: (*badMember).hangDisk, evidence: `quoin_unready{reason="disk_stalled"} 1`},
	{
		name: "rejoin", help: "restarts with an empty volume", transfer: true,
		inject: (*badMember).loseVolume, evidence: `quoin_unready{reason="rejoining"} 1`,
	},
	{
		name: "outvoted", help: "has other data than its peers", transfer: true, altered: true,
		inject: (*badMember).compareHashes, evidence: `quoin_unready{.*} 1|` + repairEvidence,
	},
	{name: "repair", help: "has a damaged database", transfer: true, inject: (*badMember).damageDatabase, evidence: repairEvidence},
}

// badMember is the member of a group that gets a fault.
type badMember struct {
	*node
	fault fault
	group *group
	peers []*node

	cut, slow, alter atomic.Bool // what happens to its peer traffic
}

// tapLinks intercepts the peer connections that the member accepts or dials. Those that are cut hang until ctx is done.
func (b *badMember) tapLinks(ctx context.Context) {
	var dialed sync.Map // whether the member has dialed a net.Conn
	for _, n := range b.group.nodes {
		n.peerLink.SetTap(func(client net.Conn, data []byte) {
			own, known := dialed.Load(client)
			if !known {
				own = proc.Connected(b.PID(), client.RemoteAddr().(*net.TCPAddr).Port, client.LocalAddr().(*net.TCPAddr).Port)
				dialed.Store(client, own)
			}
			switch {
			case n != b.node && !own.(bool):
			case b.cut.Load():
				<-ctx.Done()
			case b.slow.Load():
				time.Sleep(time.Duration(len(data)) * time.Second / slowBytesPerSecond)
			case b.alter.Load():
				copy(data, bytes.ReplaceAll(data, []byte(markerValue), []byte(alteredValue)))
			}
		})
	}
}

// prepare writes the data that the fault needs. The member must be a follower.
func (b *badMember) prepare(ctx context.Context) error {
	b.alter.Store(b.fault.altered)
	puts := []*etcdserverpb.PutRequest{{Key: []byte(markerKey), Value: []byte(markerValue)}}
	for i := 0; b.fault.transfer && i < ballastValues; i++ {
		value := make([]byte, ballastValueBytes)
		rand.Read(value)
		puts = append(puts, &etcdserverpb.PutRequest{Key: fmt.Append(nil, "ballast", i), Value: value})
	}
	for _, put := range puts {
		if _, err := b.peers[0].kv.Put(ctx, put); err != nil {
			return err
		}
	}
	if err := b.group.caughtUp(ctx, b.node); err != nil {
		return err
	}
	b.alter.Store(false)
	value, err := b.marker(ctx)
	if err == nil && (value == alteredValue) != b.fault.altered {
		err = fmt.Errorf("%s has the value %q before the fault", b.Name, value)
	}
	return err
}

// marker reads markerKey with a linearizable get.
func (b *badMember) marker(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	r, err := b.kv.Range(ctx, &etcdserverpb.RangeRequest{Key: []byte(markerKey)})
	if err != nil || len(r.Kvs) == 0 {
		return "", err
	}
	return string(r.Kvs[0].Value), nil
}

// verify fails unless the fault is in effect. etcd may have exited, or serve alteredValue. quoin serves despite a hung disk.
func (b *badMember) verify(ctx context.Context) error {
	mayServe := b.fault.disk && b.group.contender.isQuoin()
	if value, _ := b.marker(ctx); value == markerValue && !mayServe {
		return fmt.Errorf("the fault is not in effect: %s serves the right value", b.Name)
	}
	if !b.group.contender.isQuoin() {
		return nil
	}
	var page strings.Builder
	if _, err := get(ctx, b.ClientURL+"/metrics", &page); err != nil {
		return err
	}
	if !regexp.MustCompile(`(?m)^(` + b.fault.evidence + `)$`).MatchString(page.String()) {
		return fmt.Errorf("the fault is not in effect: no metric of %s matches %s", b.Name, b.fault.evidence)
	}
	return nil
}

func (b *badMember) cutOff(context.Context) error {
	b.cut.Store(true)
	return nil
}

func (b *badMember) hangDisk(context.Context) error { return b.disk.Freeze() }

func (b *badMember) loseVolume(ctx context.Context) error {
	if err := errors.Join(b.Kill(), os.RemoveAll(b.Dir)); err != nil {
		return err
	}
	return b.Launch(ctx)
}

// compareHashes compacts, after which quoin members compare their hashes. It keeps the history that the watches need.
func (b *badMember) compareHashes(ctx context.Context) error {
	_, err := b.peers[0].kv.Compact(ctx, &etcdserverpb.CompactionRequest{Revision: ballastValues})
	return err
}

// damageDatabase overwrites markerValue in the file, and makes the member read it.
func (b *badMember) damageDatabase(ctx context.Context) error {
	data, err := os.ReadFile(b.DB())
	if err != nil {
		return err
	}
	f, err := os.OpenFile(b.DB(), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	// Free pages may have older copies.
	for _, at := range regexp.MustCompile(markerValue).FindAllIndex(data, -1) {
		if _, err := f.WriteAt([]byte(alteredValue), int64(at[0])); err != nil {
			return err
		}
	}
	go b.marker(ctx) // Waiting for the error would extend the grace period.
	return nil
}
