package setsum

import "testing"

// TestOfIsStable: members of different releases compare sums.
func TestOfIsStable(t *testing.T) {
	if got, want := Of('u', 7, []byte("root"), nil), Sum(0xca5b42454820c1d4); got != want {
		t.Errorf("got %#x, want %#x", got, want)
	}
}

func TestElementsDiffer(t *testing.T) {
	a, b, ab := []byte("a"), []byte("b"), []byte("ab")
	seen := map[Sum]bool{0: true}
	for i, s := range []Sum{Of(0, 0), Of(1, 0), Of(0, 1), Of(0, 0, nil), Of(0, 0, a, b), Of(0, 0, b, a), Of(0, 0, ab), Of(0, 0, ab, nil), Of(0, 0, nil, ab)} {
		if seen[s] {
			t.Errorf("element %d repeats a sum", i)
		}
		seen[s] = true
	}
}
