package operator

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/internal/grouptable"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Batched writes each change of a group to the store at once, but with Defer emits nothing for it. At a group's first
// change after a commit it remembers the output that the group had, which is what later operators have seen. Flush
// compares that with the output that the group has then, and emits the difference.
//
// Example: a group's count is 3, and three rows arrive before the next commit. The store gets 4, 5 and 6. The output is
// one update from 3 to 6. A row that comes and goes within a commit emits nothing.
//
// Special cases:
//   - Without room to remember a group, its change is emitted at once. Groups that are pending already stay so.
//   - A rollback restores the store, so what earlier records have remembered stays true. Only the groups that the failed
//     record has made pending are forgotten; see Settle.
//   - A pending group does not expire, because Flush would then retract its output.

// Grouped is an operator whose output for each group is a function of that group's stored state.
type Grouped interface {
	// Update applies a change that stays within the group.
	Update(t *Task, group []byte, c Change)
	// Results returns the group's output.
	Results(t *Task, group []byte) []row.Row
}

// maxPendingBytes bounds what a Batched remembers. Beyond it, further groups emit each change at once. It equals the default of
// task.Config.MaxDirtyBytes, so that a task that catches up reaches it not long before its changed rows force a commit.
//
// Emitting each change is slow for groups with largeGroupBytes of output, so these may use MaxChangeBytes. Both limits yield to the task's.
const (
	maxPendingBytes = 16 << 20
	largeGroupBytes = 16 << 10
)

// Batched runs a Grouped, and emits the difference in each group's output. With Defer it does so only in Flush, so that a hot group
// emits once for each commit.
type Batched struct {
	Grouped
	Key   Key
	Defer bool

	budget
	index     grouptable.Table // into pending
	pending   []pendingGroup
	unsettled []int // the groups that the current record has made pending
	group     []byte
}

// pendingGroup is a group that may have changed, with the output that it had before.
type pendingGroup struct {
	emitted []row.Row
	timeMs  int64
	bytes   int // 0 after a rollback
}

// Apply implements Operator.
func (b *Batched) Apply(t *Task, c Change) { b.Key.Split(t, c, b.apply) }

func (b *Batched) apply(t *Task, c Change) {
	b.group = b.Key.Append(b.group[:0], c.Row())
	at, known := b.index.Find(grouptable.NewKey(b.group))
	if isPending := known && b.pending[at].bytes > 0; isPending {
		b.Update(t, b.group, c)
		b.pending[at].timeMs = max(b.pending[at].timeMs, t.TimeMs)
		return
	}
	before := b.resultsThenUpdate(t, c)
	size := len(b.group) + 4*valueBytes // an estimate for its places in index and pending
	for _, r := range before {
		size += textBytes(r) + valueBytes*len(r)
	}
	if canWait := b.Defer && b.hasRoomFor(size) && t.Err == nil; !canWait {
		emitDifference(t, before, b.Results(t, b.group))
		return
	}
	if !known {
		if len(b.pending) == cap(b.pending) { // append would copy a long list many times
			b.pending = slices.Grow(b.pending, len(b.pending))
		}
		at = b.index.Insert(grouptable.NewKey(b.group))
		b.pending = append(b.pending, pendingGroup{})
	}
	b.pending[at] = pendingGroup{emitted: before, timeMs: t.TimeMs, bytes: size}
	b.unsettled = append(b.unsettled, at)
	b.bytes += size
}

// hasRoomFor keeps a part of what the task allows for large groups.
func (b *Batched) hasRoomFor(groupBytes int) bool {
	if groupBytes >= largeGroupBytes {
		return !b.exceeds(MaxChangeBytes)
	}
	taskHasRoom := b.allowed == 0 || b.bytes <= b.allowed/4*3
	return taskHasRoom && b.bytes <= maxPendingBytes
}

// resultsThenUpdate applies a change, and returns the output from before it. An Aggregate does both with one read.
func (b *Batched) resultsThenUpdate(t *Task, c Change) []row.Row {
	if a, ok := b.Grouped.(*Aggregate); ok {
		return a.resultsThenUpdate(t, b.group, c)
	}
	before := b.Results(t, b.group)
	b.Update(t, b.group, c)
	return before
}

// Flush implements Flusher.
func (b *Batched) Flush(t *Task) {
	for i, p := range b.pending {
		if p.bytes == 0 {
			continue
		}
		b.group = append(b.group[:0], b.index.Key(i)...)
		t.TimeMs = p.timeMs
		emitDifference(t, p.emitted, b.Results(t, b.group))
	}
	b.index.Reset()
	b.pending = nil
	b.unsettled = nil
	b.bytes = 0
}

// Settle implements Buffer. It forgets the earlier output of the groups that a failed record has made pending, since that may include
// changes which the record had emitted at once.
func (b *Batched) Settle(succeeded bool) {
	if !succeeded {
		for _, at := range b.unsettled {
			b.bytes -= b.pending[at].bytes
			b.pending[at] = pendingGroup{}
		}
	}
	b.unsettled = b.unsettled[:0]
}

// Start implements Starter.
func (b *Batched) Start(t *Task) {
	if s, ok := b.Grouped.(Starter); ok {
		s.Start(t)
	}
}

func (b *Batched) expire(t *Task, group []byte, keys [][]byte, beforeMs int64) {
	if _, pending := b.index.Find(grouptable.NewKey(group)); !pending {
		expireIdle(t, keys, beforeMs)
	}
}
