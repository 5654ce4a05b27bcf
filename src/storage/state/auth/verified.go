package auth

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"sync"
)

// maxVerified bounds the passwords that are remembered. Each takes less than 200 bytes.
const maxVerified = 4096

// verified remembers which password has matched which bcrypt hash. etcd's client logs in before each stream that it opens, so after a
// restart or an outage its lease renewals would wait in line with the logins of all other clients.
//
// It holds only MACs, under a key that never leaves the process. A changed password has another hash, and so no record.
type verified struct {
	key string

	mu   sync.Mutex // guards macs
	macs map[string][]byte
}

func newVerified() *verified { return &verified{key: rand.Text(), macs: map[string][]byte{}} }

func (v *verified) mac(hash []byte, password string) []byte {
	h := hmac.New(sha256.New, []byte(v.key))
	h.Write(hash)
	h.Write([]byte(password))
	return h.Sum(nil)
}

func (v *verified) has(hash []byte, password string) bool {
	mac := v.mac(hash, password)
	v.mu.Lock()
	defer v.mu.Unlock()
	return hmac.Equal(v.macs[string(hash)], mac)
}

// add replaces a random record if there is no capacity.
func (v *verified) add(hash []byte, password string) {
	mac := v.mac(hash, password)
	v.mu.Lock()
	defer v.mu.Unlock()
	for other := range v.macs {
		if len(v.macs) < maxVerified {
			break
		}
		delete(v.macs, other)
	}
	v.macs[string(hash)] = mac
}
