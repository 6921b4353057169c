package topologytest

import (
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// transaction is what a task has written since its last commit.
type transaction struct {
	parts   []*partitionLog
	offsets task.Commit
	flushed bool // the task was told to commit, and has sent nothing since
}

// openBatch is a batch whose transaction has not ended.
type openBatch struct {
	of   *transaction
	base record.Offset
}

// transactionOf returns the open transaction of a task, and starts one if needed.
func (l *memoryLog) transactionOf(id task.ID) *transaction {
	if l.open[id] == nil {
		l.open[id] = &transaction{}
	}
	return l.open[id]
}

// add notes the batch that is appended next to a partition.
func (t *transaction) add(part *partitionLog) {
	if !slices.Contains(t.parts, part) {
		t.parts = append(t.parts, part)
	}
	part.open, t.flushed = append(part.open, openBatch{t, part.end}), false
}

// end commits or aborts the transaction of a task, if it has one. Readers get only the headers of aborted batches, as from a real
// node.
func (l *memoryLog) end(id task.ID, commit bool) error {
	t := l.open[id]
	if t == nil {
		return nil
	}
	delete(l.open, id)
	l.changes++
	for _, part := range t.parts {
		for i, b := range part.batches {
			if !commit && !l.options.keepAborted && slices.Contains(part.open, openBatch{t, b.BaseOffset()}) {
				part.batches[i] = b.AppendEmptied(nil)
			}
		}
		part.open = slices.DeleteFunc(part.open, func(b openBatch) bool { return b.of == t })
		part.add(record.Marker{Commit: commit}.Frame(0, 0))
	}
	if !commit {
		return nil
	}
	return l.commit(t.offsets)
}

// stable is the last stable offset of a partition.
func (p *partitionLog) stable() record.Offset {
	if len(p.open) > 0 {
		return p.open[0].base
	}
	return p.end
}

// flush makes tasks commit whose outputs or watermarks would otherwise stay invisible, and reports whether there were any. So a
// test need not advance the clock to see them.
func (d *Driver) flush() bool {
	uncommitted := func(r *running) bool { return r.feeds && !r.over && r.core.Uncommitted() }
	if len(d.topo.Graph().Mailboxes) > 0 && d.instant >= maxInstantCommits && slices.ContainsFunc(d.tasks, uncommitted) {
		return false
	}
	for _, r := range d.tasks {
		if t := d.log.open[r.id]; t != nil && !t.flushed && !r.over {
			t.flushed = true
			d.deliver(r, task.Flush{})
		} else if !r.flushed && uncommitted(r) {
			d.deliver(r, task.Flush{})
		}
	}
	if d.instant++; len(d.events) == 0 {
		d.instant = 0
	}
	return len(d.events) > 0
}
