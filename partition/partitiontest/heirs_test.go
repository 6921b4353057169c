package partitiontest

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition"
)

// Goal: followers that ask for votes at the same ticks get a leader all the same. Method: they hear one tick apart that the old one
// is gone, in either order, and are so far apart that each has voted for itself before it hears of the other.
func TestHeirsInStep(t *testing.T) {
	for first := range 2 {
		c := quietCluster(t, Options{Seed: 1})
		old, began := c.leader(), c.now
		c.net.isolated[old.id], c.net.distance = true, 30*time.Millisecond
		for n := range 2 {
			heir := c.hosts[(int(old.id)+(first+n)%2)%3]
			c.after(time.Duration(n)*100*time.Millisecond, func() { heir.step(partition.LeaderGone{Leader: old.id}) })
		}
		c.await(t, "another leader", func() bool { return c.leader() != nil && c.leader() != old })
		if took := c.now.Sub(began); took > 5*time.Second {
			t.Errorf("another leader came after %v", took)
		}
	}
}
