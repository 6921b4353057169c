package replica

import (
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// MaxCatchUps is how many leaders on a node may read old entries for lagging followers at the same time. Each read holds
// megabytes, and after a node's outage thousands of partitions have a lagging follower. Raft retries the others.
const MaxCatchUps = 16

// catchUpLasts is how long after its last read a replica loses its slot, in case it has crashed.
const catchUpLasts = 10 * time.Second

// catchUps holds the catch-up slots. The zero value is ready, and safe for concurrent use.
type catchUps [MaxCatchUps]atomic.Pointer[catchUp]

// catchUp is a replica with the time of its last read. It is immutable.
type catchUp struct {
	id   record.ReplicaID
	read time.Time
}

// enter reports whether a replica may read now.
func (c *catchUps) enter(id record.ReplicaID, now time.Time) bool {
	mine := &catchUp{id, now}
	return c.replace(mine, func(is *catchUp) bool { return is != nil && is.id == id }) ||
		c.replace(mine, func(is *catchUp) bool { return is == nil || now.Sub(is.read) >= catchUpLasts })
}

func (c *catchUps) leave(id record.ReplicaID) {
	c.replace(nil, func(is *catchUp) bool { return is != nil && is.id == id })
}

// replace swaps the first matching slot, and reports whether there was one.
func (c *catchUps) replace(by *catchUp, fits func(*catchUp) bool) bool {
	for i := range c {
		if is := c[i].Load(); fits(is) && c[i].CompareAndSwap(is, by) {
			return true
		}
	}
	return false
}
