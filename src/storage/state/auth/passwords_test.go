package auth

import (
	"context"
	"encoding/base64"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	"golang.org/x/crypto/bcrypt"
)

func TestPasswordsAreHeldAgainstTheirHash(t *testing.T) {
	w := NewWithT(t)
	p := NewPasswords(4)
	text, err := p.Hash(t.Context(), "right")
	w.Expect(err).NotTo(HaveOccurred())
	hash, err := base64.StdEncoding.DecodeString(text)
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(p.Check(t.Context(), hash, "right")).To(Succeed())
	w.Expect(p.Check(t.Context(), hash, "wrong")).To(MatchError(ErrAuthFailed))
	w.Expect(p.Check(t.Context(), nil, "")).To(MatchError(ErrAuthFailed), "a user without a hash")
}

func TestVerifiedPasswordNeedsNoBcryptButWaitsItsTurn(t *testing.T) {
	w, p := NewWithT(t), NewPasswords(4)
	hash, err := bcrypt.GenerateFromPassword([]byte("right"), 4)
	w.Expect(err).NotTo(HaveOccurred())
	w.Expect(p.Check(t.Context(), hash, "right")).To(Succeed())
	w.Expect(p.Check(t.Context(), hash, "wrong")).To(MatchError(ErrAuthFailed))
	w.Expect([]bool{p.verified.has(hash, "right"), p.verified.has(hash, "wrong")}).To(Equal([]bool{true, false}))

	p.verified.add([]byte("no bcrypt hash"), "right")
	w.Expect(p.Check(t.Context(), []byte("no bcrypt hash"), "right")).To(Succeed())
	w.Expect(p.Check(t.Context(), []byte("a changed hash"), "right")).To(MatchError(ErrAuthFailed))

	for range cap(p.slots) {
		p.slots <- struct{}{}
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	w.Expect(p.Check(gone, hash, "right")).To(MatchError(context.Canceled), "a guess gets no verdict for free")
}

func TestVerifiedPasswordsAreBounded(t *testing.T) {
	v := newVerified()
	for i := range 2 * maxVerified {
		hash := []byte(strconv.Itoa(i))
		if v.add(hash, "p"); !v.has(hash, "p") || len(v.macs) > maxVerified {
			t.Fatalf("after %d passwords: %d records", i, len(v.macs))
		}
	}
	NewWithT(t).Expect(len(v.macs)).To(Equal(maxVerified), "records are replaced only at capacity")
}

// After an outage all clients log in at once. They wait for a slot, until their own deadline.
func TestPasswordsWaitForASlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients = 2000
		w, p := NewWithT(t), NewPasswords(4)
		release, results := make(chan struct{}), make(chan error, clients)
		for range clients {
			go func() { results <- p.run(t.Context(), func() error { <-release; return nil }) }()
		}
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		w.Expect(p.Check(ctx, nil, "x")).To(MatchError(context.DeadlineExceeded))
		close(release)
		for range clients {
			w.Expect(<-results).To(Succeed())
		}
	})
}

// Otherwise the records would reveal which users share a password.
func TestEqualPasswordsHaveDifferentRecords(t *testing.T) {
	v := newVerified()
	NewWithT(t).Expect(v.mac([]byte("one hash"), "p")).NotTo(Equal(v.mac([]byte("another hash"), "p")))
}

// The time of a failure must not reveal whether the user exists. Allocations show the work of bcrypt without a clock.
func TestUnknownUserCostsAsMuchAsAWrongPassword(t *testing.T) {
	p := NewPasswords(4)
	check := func(hash []byte) float64 {
		return testing.AllocsPerRun(5, func() { _ = p.Check(t.Context(), hash, "wrong") })
	}
	hashing := testing.AllocsPerRun(5, func() { _, _ = bcrypt.GenerateFromPassword(nil, 4) })
	NewWithT(t).Expect(check(nil) - check([]byte("too short for bcrypt"))).To(BeNumerically(">", hashing/2))
}
