package listeners

import "testing"

// Goal: clients of other nodes learn only of a listener that they can reach. Method: a table.
func TestReachableDoors(t *testing.T) {
	for _, c := range []struct{ listener, link, want string }{
		{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:1"}, {"127.0.0.1:1", "localhost:2", "127.0.0.1:1"}, {"127.0.0.1:1", "m1:2", ""},
		{"[::]:1", "m1:2", "m1:1"}, {"192.0.2.1:1", "m1:2", "192.0.2.1:1"}, {"pipe", "m1:2", ""},
	} {
		if got := reachable(c.listener, c.link); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
