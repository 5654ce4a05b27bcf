package aging

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

const (
	// MinSamples is the number of rounds from which growth is checked. Most caches and retention limits then fill in the first quarter.
	MinSamples = 20
	maxGrowth  = 0.10
	// standardErrors keeps the scatter of a short run from counting as growth.
	standardErrors = 3
)

// trend compares the last quarter of a series with the second. The first is the warm-up.
type trend struct {
	second, last float64
	// noise is the standard error of their difference.
	noise float64
}

// quarters returns the second and the last quarter.
func quarters[T any](all []T) (second, last []T) {
	return all[len(all)/4 : len(all)/2], all[len(all)*3/4:]
}

// trendOf needs MinSamples values.
func trendOf(values []float64) trend {
	second, last := quarters(values)
	return trend{level(second), level(last), scatter(values[len(values)/4:]) * math.Sqrt(2/float64(len(second)))}
}

func (t trend) grows(slack float64) bool {
	return t.last-t.second > max(maxGrowth*t.second, slack, standardErrors*t.noise)
}

func (t trend) change() string { return fmt.Sprintf("%+.1f%%", 100*(t.last/t.second-1)) }

// level is the mean without the lowest and the highest fifth. A median would jump between the levels of a sawtooth.
func level(values []float64) (mean float64) {
	trim := len(values) / 5
	kept := slices.Sorted(slices.Values(values))[trim : len(values)-trim]
	for _, v := range kept {
		mean += v / float64(len(kept))
	}
	return mean
}

// scatter estimates the standard deviation from the steps between values, so that neither steady growth nor a few jumps add to it.
func scatter(values []float64) float64 {
	var steps []float64
	for i, v := range values[1:] {
		steps = append(steps, v-values[i])
	}
	usual := level(steps)
	for i, step := range steps {
		steps[i] = math.Abs(step - usual)
	}
	return level(steps) // For normal noise, this is about the standard deviation.
}

// Median returns the lower median of at least one value.
func Median[T cmp.Ordered](values []T) T {
	return slices.Sorted(slices.Values(values))[(len(values)-1)/2]
}
