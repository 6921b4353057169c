package replica

import (
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// MaxCatchUps is how many leaders of a node read old entries for their followers at a time. Each holds megabytes, and after a node's
// absence thousands have a follower that lags. The others are asked again by raft.
const MaxCatchUps = 16

// catchUpLasts is how long after its last read a replica loses its turn: it may have crashed.
const catchUpLasts = 10 * time.Second

// catchUps is who has a turn. The zero value is ready, and safe for concurrent use.
type catchUps [MaxCatchUps]atomic.Pointer[catchUp]

// catchUp is a replica, and when it has read last. It is immutable.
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

// replace changes the first turn that fits, and reports whether there is one.
func (c *catchUps) replace(by *catchUp, fits func(*catchUp) bool) bool {
	for i := range c {
		if is := c[i].Load(); fits(is) && c[i].CompareAndSwap(is, by) {
			return true
		}
	}
	return false
}
