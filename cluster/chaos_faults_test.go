//go:build node || integration

package cluster

import (
	"time"

	"github.com/millstream-io/millstream/actors/link/mem"
	"github.com/millstream-io/millstream/actors/replica"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/proto/record"
)

// disturb injects faults for a while, and then removes all of them.
func (c *chaos) disturb(long time.Duration) {
	for end := time.Now().Add(long); time.Now().Before(end); {
		one := record.MemberID(c.rng.IntN(c.size) + 1)
		lasts := time.Duration(300+c.rng.IntN(3000)) * time.Millisecond
		switch c.rng.IntN(7) {
		case 0:
			c.between(one, mem.Faults{Cut: true}, mem.Faults{Cut: true})
		case 1:
			c.between(one, mem.Faults{Cut: true}, mem.Faults{})
		case 2:
			bad := mem.Faults{
				Drop: 0.1, Duplicate: 0.1, Reorder: 0.2, OrderlyLetters: true, Delay: time.Millisecond, Jitter: 20 * time.Millisecond,
			}
			c.between(one, bad, bad)
		case 3:
			c.restart(int(one), lasts)
		case 4: // the connections stay, so only heartbeats detect it
			c.between(one, mem.Faults{Drop: 1}, mem.Faults{})
		case 5:
			c.between(one, mem.Faults{}, mem.Faults{Drop: 1})
		case 6:
			c.stopReplicas(c.member(int(one)), lasts)
		}
		<-time.After(lasts)
		c.between(one, mem.Faults{}, mem.Faults{})
	}
}

// between sets the faults of messages from a node to the others, and back.
func (c *chaos) between(one record.MemberID, out, in mem.Faults) {
	for other := record.MemberID(1); other <= record.MemberID(c.size); other++ {
		if other != one {
			c.net.Set(one, other, out)
			c.net.Set(other, one, in)
		}
	}
}

// stopReplicas ends the replicas of the topic on a node that keeps running, and starts them again.
func (c *chaos) stopReplicas(m *Member, after time.Duration) {
	var stopped []*directory.Replica
	for p := range m.directory.Residents().Replicas() {
		if p.Topic() != nil && p.Topic().Name == "t" {
			<-m.system.Stop(replica.KindName, replica.Name(p.ID()))
			stopped = append(stopped, p)
		}
	}
	<-time.After(after)
	for _, p := range stopped {
		if err := m.directory.Activate(p); err != nil {
			c.t.Error(err)
		}
	}
}

func (c *chaos) restart(n int, after time.Duration) {
	if err := c.member(n).Close(); err != nil {
		c.t.Error(err)
	}
	<-time.After(after)
	c.start(n)
}
