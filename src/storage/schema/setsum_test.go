package schema

import "testing"

// TestOfIsStable: members of different releases compare sums.
func TestOfIsStable(t *testing.T) {
	if got, want := SumOf('u', 7, []byte("root"), nil), SetSum(0xca5b42454820c1d4); got != want {
		t.Errorf("got %#x, want %#x", got, want)
	}
}

func TestElementsDiffer(t *testing.T) {
	a, b, ab := []byte("a"), []byte("b"), []byte("ab")
	seen := map[SetSum]bool{0: true}
	for i, s := range []SetSum{SumOf(0, 0), SumOf(1, 0), SumOf(0, 1), SumOf(0, 0, nil), SumOf(0, 0, a, b), SumOf(0, 0, b, a), SumOf(0, 0, ab), SumOf(0, 0, ab, nil), SumOf(0, 0, nil, ab)} {
		if seen[s] {
			t.Errorf("element %d repeats a sum", i)
		}
		seen[s] = true
	}
}
