package repair

import (
	"testing"

	. "github.com/onsi/gomega"

	"quoin.dev/pkg/damage"

	"quoin.dev/server/config"
)

func TestRejoiningMemberTellsOutvotedDataFromDamage(t *testing.T) {
	w := NewWithT(t)
	w.Expect(WhyForgot(OutvotedDamage(config.Default()).Finding())).To(MatchError(ContainSubstring("outvoted")))
	w.Expect(WhyForgot(damage.Errorf(damage.WAL, "a flipped bit").Finding())).To(MatchError(ContainSubstring("damaged")))
}
