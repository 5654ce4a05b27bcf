//go:build linux

package netfault

import (
	"encoding/binary"
	"net/netip"

	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"
	"golang.org/x/sys/unix"
)

// rule applies to the packets from a peer or, if leaving is set, to the packets sent to it.
type rule struct {
	link    Link
	peer    netip.Addr
	leaving bool
	// exprs are the rule's further matches, followed by its counter and action.
	exprs []expr.Any
}

const (
	register       = 1
	ipv4From       = 12
	ipv4To         = 16
	tcpFlags       = 13
	tcpFlagReset   = 0x04
	bypassQueue    = 1 // accept packets while no process reads the queue
	targetRevision = 3
)

// expressions returns the whole rule: the address match, followed by exprs.
func (r rule) expressions() []expr.Any {
	offset := uint32(ipv4From)
	if r.leaving {
		offset = ipv4To
	}
	peer := r.peer.As4()
	return append([]expr.Any{
		&expr.Payload{DestRegister: register, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: 4},
		&expr.Cmp{Op: expr.CmpOpEq, Register: register, Data: peer[:]},
	}, r.exprs...)
}

// effects returns the expressions of each rule that implements the condition, in rule order.
func (c Condition) effects() [][]expr.Any {
	drop := []expr.Any{&expr.Counter{}, &expr.Verdict{Kind: expr.VerdictDrop}}
	var effects [][]expr.Any
	add := func(enabled bool, exprs ...expr.Any) {
		if enabled {
			effects = append(effects, exprs)
		}
	}
	add(c.Drop, drop...)
	add(c.Reset, append(tcpExceptReset(), &expr.Counter{}, &expr.Reject{Type: unix.NFT_REJECT_TCP_RST})...)
	add(c.DropOverBytes > 0, append(longerThan(c.DropOverBytes), drop...)...)
	add(c.LossPercent > 0, append(withProbability(c.LossPercent), drop...)...)
	add(c.shaped(), toQueue())
	return effects
}

// tcpExceptReset matches all TCP packets except resets, which must reach the other end.
func tcpExceptReset() []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: register},
		&expr.Cmp{Op: expr.CmpOpEq, Register: register, Data: []byte{unix.IPPROTO_TCP}},
		&expr.Payload{DestRegister: register, Base: expr.PayloadBaseTransportHeader, Offset: tcpFlags, Len: 1},
		&expr.Bitwise{SourceRegister: register, DestRegister: register, Len: 1, Mask: []byte{tcpFlagReset}, Xor: []byte{0}},
		&expr.Cmp{Op: expr.CmpOpEq, Register: register, Data: []byte{0}},
	}
}

func longerThan(limitBytes int) []expr.Any {
	return append([]expr.Any{&expr.Meta{Key: expr.MetaKeyLEN, Register: register}}, compare(expr.CmpOpGt, limitBytes)...)
}

func withProbability(percent int) []expr.Any {
	return append([]expr.Any{&expr.Numgen{Register: register, Modulus: 100, Type: unix.NFT_NG_RANDOM}}, compare(expr.CmpOpLt, percent)...)
}

// compare compares a host-order number in the register with a constant. The kernel compares bytewise, so both must be big-endian.
func compare(op expr.CmpOp, with int) []expr.Any {
	return []expr.Any{
		&expr.Byteorder{SourceRegister: register, DestRegister: register, Op: expr.ByteorderHton, Len: 4, Size: 4},
		&expr.Cmp{Op: op, Register: register, Data: binaryutil.BigEndian.PutUint32(uint32(with))},
	}
}

// toQueue returns the iptables NFQUEUE target. Its data is the first queue number, the number of queues and the flags, padded to 8 bytes.
func toQueue() expr.Any {
	info := binary.NativeEndian.AppendUint16(nil, queueNumber)
	info = binary.NativeEndian.AppendUint16(info, 1)
	info = binary.NativeEndian.AppendUint16(info, bypassQueue)
	unknown := xt.Unknown(append(info, 0, 0))
	return &expr.Target{Name: "NFQUEUE", Rev: targetRevision, Info: &unknown}
}
