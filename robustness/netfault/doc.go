//go:build linux

// Package netfault injects network faults between nodes: packet loss, resets, delay and bandwidth limits, separately for each direction.
//
// A node is a network namespace with an address. A link is one direction: the packets that one node sends to another. A link's condition is
// applied in the receiver's namespace, so that the sender learns no more than it would from a cut cable. (The sender's own kernel would
// report the packets that it drops.) The condition is applied at the sender only if the receiver is not a node, such as the lab with its
// clients.
//
// # Drops and resets
//
// Each namespace has one nftables table with two chains, for incoming and outgoing packets. When a condition changes, all rules of the
// table are rewritten from the desired conditions in one atomic batch. The rules are stateless, so they apply to existing connections as
// well as new ones, and a connection that survives them resumes when they are removed.
//
// A rejected packet gets a TCP reset in response. That closes the sender's end of the connection but not the receiver's, and does not
// affect idle connections. Setting the condition therefore also destroys the link's sockets in the receiver's namespace, which resets both
// ends.
//
// # Delay and bandwidth limits
//
// Not every kernel has netem, and some lack the native queue expression of nftables. An nftables rule can, however, use the NFQUEUE target
// of iptables. It passes packets to the lab through a netlink socket in the namespace, and the kernel holds each packet until the lab
// issues a verdict. The lab sees only addresses and lengths. A lane is the shaping state of one link, and computes when each packet is
// released. The number of held packets, their total size and the backlog of a slow link are bounded; excess packets are dropped. If the lab
// exits, the queue closes and later packets bypass it.
//
// The queue may see packets larger than the MTU, because the kernel segments large TCP sends only if the device requires it, and no device
// here does. A single lost packet can therefore be 64 KiB.
//
// # Verification
//
// Every rule and every lane counts the traffic that it affects. Net.Bit returns the total since the condition was set. If it is zero, the
// fault did not take effect.
//
// # Restarts
//
// A container's namespace is destroyed when its process exits. Calling Net.Attach with the new namespace applies the conditions there, and
// preserves the counts.
package netfault
