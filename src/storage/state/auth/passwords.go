package auth

import (
	"context"
	"encoding/base64"
	"runtime"

	"golang.org/x/crypto/bcrypt"
)

// Passwords hashes and checks passwords. bcrypt is slow by design, so at most half of the processors run it at a time. A flood of
// login attempts then cannot starve other requests.
type Passwords struct {
	cost     int
	slots    chan struct{}
	verified *verified
}

// NewPasswords returns a Passwords with the given bcrypt cost, 4 to 31.
func NewPasswords(cost int) *Passwords {
	return &Passwords{cost: cost, slots: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)), verified: newVerified()}
}

// Hash returns the hash of a password in base64, as log entries carry it. Errors: a password of more than 72 bytes,
// and ctx.Err().
func (p *Passwords) Hash(ctx context.Context, password string) (string, error) {
	var hash []byte
	err := p.run(ctx, func() (err error) {
		hash, err = bcrypt.GenerateFromPassword([]byte(password), p.cost)
		return err
	})
	return base64.StdEncoding.EncodeToString(hash), err
}

// Check compares a password with a hash. An empty hash stands for an unknown user. Check then takes the usual time to fail, so
// that timing does not reveal which users exist. A password that has matched before waits its turn, but needs no bcrypt.
// Errors: ErrAuthFailed and ctx.Err().
func (p *Passwords) Check(ctx context.Context, hash []byte, password string) error {
	return p.run(ctx, func() error {
		// Not before the queue: a wrong guess could leave that without paying for bcrypt, and so be told from a right one for free.
		if p.verified.has(hash, password) {
			return nil
		}
		if len(hash) == 0 {
			_, _ = bcrypt.GenerateFromPassword(nil, p.cost)
			return ErrAuthFailed
		}
		if bcrypt.CompareHashAndPassword(hash, []byte(password)) != nil {
			return ErrAuthFailed
		}
		p.verified.add(hash, password)
		return nil
	})
}

// Forget makes the next Check of a hash run bcrypt again. It reports whether that would have been skipped.
func (p *Passwords) Forget(hash []byte) bool {
	p.verified.mu.Lock()
	defer p.verified.mu.Unlock()
	_, known := p.verified.macs[string(hash)]
	delete(p.verified.macs, string(hash))
	return known
}

// run waits for a slot, in the order of arrival.
func (p *Passwords) run(ctx context.Context, f func() error) error {
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}
