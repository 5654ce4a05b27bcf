// Package loopnet gives processes their own addresses on the loopback interface, and drops packets between those.
//
// Unlike a relay, it leaves retransmission to the kernel's TCP. It needs Linux, root, ip and nft. Its changes are reverted when this process
// exits, even if it is killed.
package loopnet

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"strconv"
	"strings"

	"quoin.dev/quoin/internal/undo"
)

// Host is an address that only this machine can reach.
type Host struct {
	// IP is in 198.18.0.0/16, which RFC 2544 reserves for benchmarks. etcd does not bind its peer connections to an address in 127.0.0.0/8.
	IP     string
	remove func() error
}

// NewHost adds a random address. The caller must remove it.
func NewHost() (*Host, error) {
	if _, err := run("nft", "list", "tables"); err != nil {
		return nil, err
	}
	h := &Host{IP: fmt.Sprintf("198.18.%d.%d", rand.IntN(256), 1+rand.IntN(254))}
	_, err := run("ip", "address", "add", h.IP+"/32", "dev", "lo", "scope", "host")
	if err != nil {
		return nil, err
	}
	h.remove, err = undo.AtExit(`ip address delete "$1/32" dev lo`, h.IP)
	return h, err
}

// Remove deletes the address.
func (h *Host) Remove() error { return h.remove() }

// Packets are dropped on arrival, because the sender's kernel would otherwise know of the loss.
const lossRules = `table ip %[1]s {
	chain arriving {
		type filter hook input priority 0
		ip saddr %[2]s ip daddr { %[3]s } numgen random mod 100 <= %[4]d counter drop
		ip daddr %[2]s ip saddr { %[3]s } numgen random mod 100 <= %[4]d counter drop
	}
}`

var counter = regexp.MustCompile(`counter packets (\d+)`)

// Drop drops 1 to 100 percent of the packets between h and its peers, in both directions. heal ends that, and fails unless packets were
// dropped in each direction.
func (h *Host) Drop(percent int, peers ...*Host) (heal func() error, err error) {
	var addresses []string
	for _, peer := range peers {
		addresses = append(addresses, peer.IP)
	}
	table := fmt.Sprintf("quoin_%x", rand.Uint64())
	remove, err := undo.AtExit(`nft delete table ip "$1"`, table)
	if err != nil {
		return nil, err
	}
	if _, err := run("nft", fmt.Sprintf(lossRules, table, h.IP, strings.Join(addresses, ", "), percent-1)); err != nil {
		_ = remove() // There is no table, so this only ends the shell.
		return nil, err
	}
	return func() error { return errors.Join(verifyDrops(table), remove()) }, nil
}

func verifyDrops(table string) error {
	rules, err := run("nft", "list", "table", "ip", table)
	if err != nil {
		return err
	}
	directions := 0
	for _, match := range counter.FindAllStringSubmatch(rules, -1) {
		if packets, _ := strconv.Atoi(match[1]); packets > 0 {
			directions++
		}
	}
	if directions < 2 {
		return fmt.Errorf("packets were dropped in %d of 2 directions", directions)
	}
	return nil
}

func run(name string, args ...string) (string, error) {
	output, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", name, err, strings.TrimSpace(string(output)))
	}
	return string(output), nil
}
