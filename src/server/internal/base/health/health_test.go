package health

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"quoin.dev/server/errs"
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

func TestStreamOutlastsHarmlessConditionsUntilItIsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, h := NewWithT(t), New(zap.NewNop())
		stream, stop := h.WhileServing(t.Context())
		defer stop()
		finished, cancel := h.WhileServing(t.Context())
		cancel()
		w.Expect(finished.Err()).To(MatchError(context.Canceled))

		h.Set(DiskHung, ErrDiskStalled)
		h.SetDamaged()
		synctest.Wait()
		w.Expect(context.Cause(stream)).To(MatchError(errs.ErrDamaged))
	})
}

func TestStartAndEndOfAConditionAreLoggedOnce(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	h, differs := New(zap.New(core)), errors.New("differs")
	for _, reason := range []error{nil, differs, differs, nil, nil} {
		h.SetDiffers(reason)
	}
	NewWithT(t).Expect(logs.All()).To(HaveExactElements(
		HaveField("Message", "readiness check failed"), HaveField("Message", "readiness check recovered")))
}

func TestOnlyTheFirstComparisonIsReported(t *testing.T) {
	h := New(zap.NewNop())
	NewWithT(t).Expect([]bool{h.SetCompared(), h.SetCompared()}).To(Equal([]bool{true, false}))
}

func TestPinnedConditionOverridesTheDetectors(t *testing.T) {
	w, h, pinned := NewWithT(t), New(zap.NewNop()), errors.New("pinned")
	h.SetDamaged()
	h.Pin(Stopped, pinned, Vote)
	w.Expect(h.Set(Stopped, nil)).To(BeFalse())
	w.Expect([]error{h.Check(Ready), h.Check(Vote), h.Check(ServeKeys)}).To(Equal([]error{pinned, pinned, nil}))
}
