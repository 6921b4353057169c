package spelling

import (
	"strings"
	"testing"
)

// Goal: the edit distance is one, and a swap costs 1. Method: known pairs.
func TestDistance(t *testing.T) {
	for pair, want := range map[[2]string]int{{"", "abc"}: 3, {"abc", ""}: 3, {"kitten", "sitting"}: 3, {"same", "same"}: 0, {"ab", "ba"}: 1} {
		if got := distance(pair[0], pair[1]); got != want {
			t.Errorf("%q: %d, want %d", pair, got, want)
		}
	}
}

// Goal: Nearest always answers, Close only for a slip. Method: a swap, a word that is far from all, and a very long one.
func TestNearestAndClose(t *testing.T) {
	known, long := []string{"from", "where"}, strings.Repeat("e", 1<<20)
	for word, want := range map[string][2]string{"form": {"from", "from"}, "were on": {"where", ""}, long: {"where", ""}} {
		if got := [2]string{Nearest(word, known), Close(word, known)}; got != want {
			t.Errorf("%.10s: %q, want %q", word, got, want)
		}
	}
}
