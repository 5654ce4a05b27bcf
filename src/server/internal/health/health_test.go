package health

import (
	"errors"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"go.uber.org/zap"
)

// The reasons come and go one by one.
func TestReasonsOfHealth(t *testing.T) {
	w := NewWithT(t)
	h := New(zap.NewNop())
	one, two := errors.New("one"), errors.New("two")
	_, changed := h.Reasons()
	w.Expect(h.Set(one, false)).To(BeFalse())
	w.Expect(changed).NotTo(BeClosed())
	w.Expect(h.Set(one, true)).To(BeTrue())
	w.Expect(changed).To(BeClosed())
	w.Expect(h.Set(one, true)).To(BeFalse())
	w.Expect(h.Set(two, true)).To(BeTrue())
	w.Expect(h.Set(one, false)).To(BeTrue())
	reasons, changed := h.Reasons()
	w.Expect(reasons).To(Equal([]error{two}))
	w.Consistently(changed, 10*time.Millisecond).ShouldNot(BeClosed())
}
