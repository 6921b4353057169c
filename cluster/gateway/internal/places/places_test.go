package places

import "testing"

// Goal: one client cannot take all places for calls. Method: it takes what it can, and then another client does.
func TestPlacesAreShared(t *testing.T) {
	p, got := New(16), map[string]int{}
	for _, client := range []string{"a", "b"} {
		for p.Take(client) == nil {
			got[client]++
		}
	}
	if p.Give("a"); got["a"] != 14 || got["b"] != 2 || p.Take("c") != nil {
		t.Errorf("%v", got)
	}
}
