package partition_test

import (
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// trio is three replicas of one partition whose writes are durable at once. Messages to and from the one that is away
// are lost.
type trio struct {
	now      time.Time
	replicas map[record.ReplicaID]*partition.Replica
	away     record.ReplicaID
	replies  []partition.Reply
	leader   record.ReplicaID
	stored   map[uint64]state.Entry // by index; the logs do not diverge here
	read     int                    // bytes that leaders have read from stored
}

func newTrio(t *testing.T, s partition.Settings) *trio {
	c := &trio{now: time.UnixMilli(1), replicas: map[record.ReplicaID]*partition.Replica{}, stored: map[uint64]state.Entry{}}
	for id := record.ReplicaID(1); id <= 3; id++ {
		c.start(t, partition.Config{ID: id, Voters: []record.ReplicaID{1, 2, 3}, Settings: s})
	}
	for c.leader == 0 {
		c.tick()
	}
	return c
}

func (c *trio) start(t *testing.T, config partition.Config) {
	r, err := partition.New(config)
	if err != nil {
		t.Fatal(err)
	}
	c.replicas[config.ID] = r
}

func (c *trio) tick() {
	c.now = c.now.Add(100 * time.Millisecond)
	for id := record.ReplicaID(1); c.replicas[id] != nil; id++ {
		c.step(id, partition.Tick{})
	}
}

func (c *trio) step(id record.ReplicaID, in partition.Input) {
	e := c.replicas[id].Step(c.now, in)
	c.replies = append(c.replies, e.Replies...)
	if e.View != nil && e.View.Ready {
		c.leader = id
	}
	for _, p := range e.Persist {
		for _, entry := range p.Write.Entries {
			c.stored[entry.Index] = entry
		}
		c.step(id, partition.Persisted{Token: p.Token})
	}
	for _, m := range slices.Concat(e.Send, e.Bulk) {
		if to := record.ReplicaID(m.To); to != c.away && id != c.away {
			c.step(to, partition.Received{Message: m})
		}
	}
	if e.Read != nil {
		loaded := partition.Loaded{Lo: e.Read.Lo, Hi: e.Read.Hi}
		for i, limit := loaded.Lo, c.read+e.Read.MaxBytes; i < loaded.Hi && c.read < limit; i++ {
			loaded.Entries = append(loaded.Entries, c.stored[i])
			c.read += len(c.stored[i].Frame)
		}
		c.step(id, loaded)
	}
}

// Goal: acks=all is answered when as many replicas hold the batch as min.insync.replicas says, and all of them where
// there are fewer. Method: three replicas, one of them away; then it comes back, or the
// topic asks for less.
func TestMinInsync(t *testing.T) {
	for _, c := range []struct {
		insync int
		waits  bool
	}{{0, false}, {1, false}, {2, false}, {3, true}, {9, true}} {
		settings := partition.Settings{Class: state.ClassLong, MinInsync: c.insync}
		for _, configure := range []bool{false, true} {
			r := newTrio(t, settings)
			r.away = r.leader%3 + 1
			a, _ := appendOf(t, 10)
			r.step(r.leader, a)
			if got := len(r.replies) == 0; got != c.waits {
				t.Errorf("min.insync.replicas=%d with two of three: waits %v", c.insync, got)
			}
			if configure {
				r.step(r.leader, partition.Configure{Settings: partition.Settings{Class: state.ClassLong, MinInsync: 2}})
			} else {
				r.away = 0
				for range 5 {
					r.tick()
				}
			}
			if len(r.replies) != 1 || r.replies[0].Err != nil {
				t.Errorf("min.insync.replicas=%d in the end: %+v", c.insync, r.replies)
			}
		}
	}
}
