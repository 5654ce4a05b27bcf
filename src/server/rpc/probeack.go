package rpc

import (
	"bytes"
	"io"
	"sync"
	"time"
)

// A gRPC-Go client sizes its flow-control window by pinging the server after each response, unless its last ping is still
// unacknowledged. For small requests, that is a second round trip on each side. The window grows only if 43 kB arrive during one
// ping, so the acknowledgement can wait while much less is sent. Other pings, such as keepalives, are not affected.
const (
	probeHoldBytes = 16 << 10
	probeHoldTime  = time.Second
)

// probeAck is the PING frame that acknowledges such a ping. A test pins its payload.
var probeAck = []byte{0, 0, 8, 6, 1, 0, 0, 0, 0, 2, 4, 16, 16, 9, 14, 7, 7}

// probeDelayer writes HTTP/2 frames, and delays probeAck if that begins a write. It can insert further frames.
type probeDelayer struct {
	to io.Writer

	mu        sync.Mutex // guards what follows; deliberately held while writing
	frames    frameBoundary
	held      bool
	leftBytes int // until the held frame is due
	timer     *time.Timer
	begun     bool   // the server's preface has been written
	inserted  []byte // frames that wait for the end of another
}

// Write implements io.Writer.
func (d *probeDelayer) Write(p []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	taken := 0
	if !d.held && len(p) < probeHoldBytes && d.frames.between() && bytes.HasPrefix(p, probeAck) {
		d.hold()
		if taken, p = len(probeAck), p[len(probeAck):]; len(p) == 0 {
			return taken, nil
		}
	}
	n, err := d.to.Write(p)
	d.frames.pass(p[:n])
	d.begun = true
	if d.leftBytes -= n; err == nil {
		err = d.releaseIfDue()
	}
	return taken + n, err
}

func (d *probeDelayer) hold() {
	d.held, d.leftBytes = true, probeHoldBytes
	if d.timer != nil {
		d.timer.Reset(probeHoldTime)
		return
	}
	d.timer = time.AfterFunc(probeHoldTime, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.leftBytes = 0
		_ = d.releaseIfDue() // gRPC notices a broken connection itself
	})
}

// insert writes a frame as soon as it interrupts no other. Nothing is inserted after gRPC's own GOAWAY, which ours would contradict.
func (d *probeDelayer) insert(frame []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.inserted = append(d.inserted, frame...)
	_ = d.releaseIfDue() // gRPC notices a broken connection itself
}

func (d *probeDelayer) releaseIfDue() error {
	if d.held && d.leftBytes <= 0 && d.frames.between() {
		d.held = false
		if _, err := d.to.Write(probeAck); err != nil {
			return err
		}
	}
	if d.inserted == nil || !d.begun || d.frames.goneAway || !d.frames.between() {
		return nil
	}
	_, err := d.to.Write(d.inserted)
	d.inserted = nil
	return err
}
