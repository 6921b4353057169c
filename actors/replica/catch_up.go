package replica

import (
	"maps"
	"sync"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// MaxCatchUps is how many leaders of a node read old entries for their followers at a time. Each holds megabytes, and after a node's
// absence thousands have a follower that lags. The others are asked again by raft.
const MaxCatchUps = 16

// catchUpLasts is how long after its last read a replica loses its turn: it may have crashed.
const catchUpLasts = 10 * time.Second

// catchUps is who has a turn, and when it has read last. The zero value is ready, and safe for concurrent use.
type catchUps struct {
	mu   sync.Mutex
	read map[record.ReplicaID]time.Time
}

// enter reports whether a replica may read now.
func (c *catchUps) enter(id record.ReplicaID, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.read == nil {
		c.read = map[record.ReplicaID]time.Time{}
	}
	maps.DeleteFunc(c.read, func(other record.ReplicaID, at time.Time) bool { return other == id || now.Sub(at) >= catchUpLasts })
	if len(c.read) >= MaxCatchUps {
		return false
	}
	c.read[id] = now
	return true
}

func (c *catchUps) leave(id record.ReplicaID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.read, id)
}
