package task

import (
	"slices"
	"time"
)

// earlyTransactionTime is how long a transaction that has begun early waits for records. It is then committed with offsets only.
const earlyTransactionTime = time.Second

// EarlyPorts are Ports that take two steps of a transaction ahead of time, each of which saves the caller of an actor one durable
// write. Both are hints without a response: Commit must work whether they have succeeded or not.
type EarlyPorts interface {
	// BeginEarly begins the next transaction at its coordinator. The Commit that ends it has offsets.
	BeginEarly(ID)
	// AddOffsetsEarly adds the offsets of the next Commit to the transaction, while its batches are still in flight.
	AddOffsetsEarly(ID, Commit)
}

func carryEarly(p Ports, id ID, e Effects) {
	early, ok := p.(EarlyPorts)
	if ok && e.BeginEarly {
		early.BeginEarly(id)
	}
	if ok && e.EarlyOffsets != nil {
		early.AddOffsetsEarly(id, *e.EarlyOffsets)
	}
}

// addOffsetsEarly fixes the offsets of a new snapshot that a caller waits for. Staged rows would still change their notes.
func (c *Core) addOffsetsEarly(s *snapshot) {
	if s.awaited && c.transacts && !slices.ContainsFunc(c.stores.all, (*storeRows).onDiskAlone) {
		s.ending = c.commitOf(s)
		c.effects.EarlyOffsets = s.ending
	}
}

// beginEarly follows the commit of a snapshot that a caller waited for, since another call is likely. The transaction holds up no
// consumer before it has a record.
func (c *Core) beginEarly(ended *snapshot) {
	if ended.awaited && c.phase == phaseRunning {
		c.effects.BeginEarly = true
		c.commits.earlyUntil = c.now.Add(min(earlyTransactionTime, c.cfg.transactionTimeout()/overdueShare))
	}
}

// earlyTransactionDue reports whether a transaction that has begun early must end, even if it is empty.
func (c *Core) earlyTransactionDue() bool {
	until := c.commits.earlyUntil
	return !until.IsZero() && (c.phase != phaseRunning || !c.now.Before(until))
}
