package space

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
)

func TestPeriodicCompactionOutlastsRestarts(t *testing.T) {
	const retention, uptime = 8 * time.Hour, 50 * time.Minute
	for _, first := range []string{"", "{torn", `[{"ageNanoseconds":99000000000000,"revision":400}]`} {
		synctest.Test(t, func(t *testing.T) {
			g, w := NewWithT(t), new(world)
			s := w.store()
			s.Saved, s.Save = []byte(first), func(data []byte) error {
				s.Saved = data
				return nil
			}
			for range 40 {
				ctx, cancel := context.WithTimeout(t.Context(), uptime)
				CompactPeriodically(ctx, s, retention)
				cancel()
				if time.Since(w.begun) < retention {
					g.Expect(w.at).To(BeEmpty())
					continue
				}
				g.Expect(w.at).NotTo(BeEmpty())
				kept := time.Duration(w.revision()-w.at[len(w.at)-1]) * time.Second
				g.Expect(kept).To(And(BeNumerically(">=", retention), BeNumerically("<", retention+2*uptime)))
			}
		})
	}
}
