package archive

import (
	"context"
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"quoin.dev/backup/internal/catalog"
	"quoin.dev/backup/internal/keyring"
)

// busy yields the names of a backup with an increment every 10 s and a verified copy every hour. It holds none of them.
type busy struct {
	bucket
	increments int64
}

func (b *busy) Scan(ctx context.Context, _ string, fn func(string) string) error {
	for i := int64(1); i <= b.increments && ctx.Err() == nil; i++ {
		e := catalog.Entry{UnixMilli: i * 10_000, First: i, Last: i}
		fn(manifestName{timeline, kindIncrement, e}.String())
		if i%360 == 1 {
			fn(manifestName{timeline, kindFull, e}.String())
			fn(manifestName{timeline, kindVerification, e}.String())
		}
	}
	return ctx.Err()
}

func (b *busy) String() string { return "busy" }

func TestLoadStopsAtItsLimit(t *testing.T) {
	const limit = 300 + 2*documentWeight
	for increments, want := range map[int64]error{300: nil, 301: ErrTooMany, math.MaxInt64: ErrTooMany} {
		a := &Archive{Store: &busy{increments: increments}, Keyring: new(keyring.Keyring), MaxManifests: limit}
		if _, err := a.Load(t.Context()); !errors.Is(err, want) {
			t.Errorf("%d increments: got %v, want %v", increments, err, want)
		}
	}
}

// BenchmarkCatalog shows how the work that depends on the size of the catalog grows.
func BenchmarkCatalog(b *testing.B) {
	for _, weeks := range []int64{1, 10, 100} {
		a := &Archive{Store: &busy{increments: weeks * 7 * 8640}, Keyring: new(keyring.Keyring)}
		b.Run(fmt.Sprintf("weeks=%d", weeks), func(b *testing.B) {
			var cat catalog.Catalog
			step := func(name string, do func() error) {
				b.Run(name, func(b *testing.B) {
					b.ReportAllocs()
					for b.Loop() {
						if err := do(); err != nil {
							b.Fatal(err)
						}
					}
				})
			}
			step("load", func() (err error) {
				cat, err = a.Load(b.Context())
				return err
			})
			step("restore", func() error {
				_, err := cat.Plan(catalog.Selection{})
				return err
			})
			step("check-all", func() error {
				for _, c := range cat[0].Copies {
					if _, err := cat[0].Plan(c, c.Last+359); err != nil {
						return err
					}
				}
				return nil
			})
			step("prune", func() error {
				clock := cat.Clock(timeline.Cluster, cat[0].Head().Time())
				catalog.Policy{{Age: 24 * time.Hour}}.Expired(cat, cat[0], clock)
				return nil
			})
		})
	}
}
