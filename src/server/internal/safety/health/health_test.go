package health

import (
	"context"
	"errors"
	"testing"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
)

func TestConditionsStartAndEndSeparately(t *testing.T) {
	w := NewWithT(t)
	h := New(zap.NewNop())
	stalled, lost, diverged := errors.New("stalled"), errors.New("lost"), errors.New("diverged")
	_, changed := h.Reasons()
	w.Expect(h.Set(DiskStalled, nil)).To(BeFalse())
	w.Expect(changed).NotTo(BeClosed())

	w.Expect(h.Set(DiskStalled, stalled)).To(BeTrue())
	w.Expect(changed).To(BeClosed())
	w.Expect(h.Set(DiskStalled, errors.New("stalled"))).To(BeFalse(), "the evidence is the same")
	w.Expect(h.Check(ServeKeys)).To(Succeed())

	h.Set(Rejoining, lost)
	w.Expect(h.Check(Ready)).To(MatchError(lost))
	h.Set(Diverged, diverged, Rejoining, Diverged)
	reasons, _ := h.Reasons()
	w.Expect(reasons).To(Equal([]error{diverged, stalled}))
	w.Expect(h.Codes()).To(And(HaveKeyWithValue("diverged", true), HaveKeyWithValue("rejoining", false)))
}

func TestStreamsEndWhenKeysAreDenied(t *testing.T) {
	w := NewWithT(t)
	h := New(zap.NewNop())
	for c := range Conditions {
		ctx, cancel := h.WhileServing(t.Context())
		reason := errors.New(c.String())
		h.Set(c, reason)
		if c.Allows(ServeKeys) {
			w.Consistently(ctx.Done(), "10ms").ShouldNot(BeClosed())
		} else {
			w.Eventually(ctx.Done(), "30s").Should(BeClosed())
			w.Expect(context.Cause(ctx)).To(MatchError(reason))
		}
		h.Set(c, nil)
		cancel()
	}
}
