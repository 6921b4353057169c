package history

import (
	"sort"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Ends has, for each partition, the offset after the last record of some kind.
type Ends = map[connect.Partition]record.Offset

// Collider is a connect.Bookkeeper whose target responds that it had an id already.
type Collider interface {
	// Collided returns the ends of such records since the last call, and whether the target has dropped them.
	Collided() (_ Ends, dropped bool)
}

// Collisions makes the sink that embeds it a Collider.
type Collisions struct {
	ends    Ends
	dropped bool
}

// Collide notes that the target had the id that was made of a record's offset.
func (c *Collisions) Collide(at connect.Place, dropped bool) {
	if c.ends == nil {
		c.ends = Ends{}
	}
	c.ends[at.Partition], c.dropped = max(c.ends[at.Partition], at.Offset+1), c.dropped || dropped
}

// Collided implements Collider.
func (c *Collisions) Collided() (Ends, bool) {
	was := *c
	*c = Collisions{}
	return was.ends, was.dropped
}

// Boundary returns the first offset, from the given one on, at which a leader epoch or the log ends.
func (l Log) Boundary(from record.Offset) (at record.Offset, err error) {
	at = max(from, l.End)
	sort.Search(int(l.Epoch), func(epoch int) bool {
		if err != nil {
			return true
		}
		var end record.Offset
		if _, end, err = l.EpochEnd(record.Epoch(epoch)); end >= from {
			at = min(at, end)
		}
		return end >= from
	})
	return at, err
}
