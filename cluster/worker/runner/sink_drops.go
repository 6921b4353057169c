package runner

// A sink commits, with each offset, the count of the records before it that it has dropped. A drop waits until the durable offset has
// passed it, because the next attempt would otherwise read the record again, and count it twice.

import (
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/task"
)

const whyDeadLetter = "dead letter"

// maxPendingDrops bounds the drops that wait in a partition, as they do for a connect.Holder. Further ones join the last.
const maxPendingDrops = 2 * writeRecords

// pendingDrop is counted when the durable offset reaches next.
type pendingDrop struct {
	next  record.Offset
	drops task.Drops
}

// droppedByPartition has the counts of a whole attempt, so that they stay in the status while a topic is missing or held.
type droppedByPartition map[connect.Partition]task.Drops

func (p *part) drop(next record.Offset, d task.Drops) {
	if len(p.pendingDrops) < maxPendingDrops {
		p.pendingDrops = append(p.pendingDrops, pendingDrop{next, d})
		return
	}
	last := &p.pendingDrops[len(p.pendingDrops)-1]
	last.next, last.drops = max(last.next, next), last.drops.Plus(time.UnixMilli(d.AtMs), d)
}

// dropDeadLetter notes that the record at an offset has become a dead letter.
func (p *part) dropDeadLetter(now time.Time, at record.Offset) {
	place := fmt.Sprintf("%s/%d@%d", p.topic.Name, p.number, at)
	p.drop(at+1, task.Drops{Records: 1, AtMs: now.UnixMilli(), Reason: whyDeadLetter, Place: place})
}

// dropEmitted notes the dead letters of the records that the plugin has emitted, up to its write of last.
func (k *sink) dropEmitted(last *fetched) {
	c, ok := k.Task.Cluster.(*cluster)
	if !ok {
		return
	}
	if records := c.deadLetters.Swap(0); records > 0 {
		last.part.drop(last.Offset+1, k.deadLetterDrops(records))
	}
}

// deadLetterDrops describes dead letters that have no offset in an input.
func (s *taskEnv) deadLetterDrops(records int64) task.Drops {
	return task.Drops{Records: records, AtMs: s.Task.Now().UnixMilli(), Reason: whyDeadLetter, Place: "see topic " + s.Errors.Topic}
}

// keepRejected counts the dead letters of a connect.Bookkeeper at once: its target may already be past them, so that the next attempt
// would not meet them. A connect.Holder writes again from its committed offsets. In a flood, the regular commits have the rest.
func (k *sink) keepRejected(rejected connect.Refused, raw []fetched) {
	if _, holds := k.plugin.(connect.Holder); holds {
		return
	}
	for _, r := range rejected {
		f := &raw[r.Index]
		k.keepDrops(f.part, func(next record.Offset) bool { return next == f.Offset+1 })
	}
	if time.Since(k.rejectedAt) >= commitTime {
		k.rejectedAt = time.Now()
		_ = k.commit(k.calls, false) // the next commit repeats it, and reports a lasting error
	}
}

// keepDrops moves the pending drops that are due to the lineage, for the next commit.
func (k *sink) keepDrops(p *part, isDue func(next record.Offset) bool) {
	p.pendingDrops = slices.DeleteFunc(p.pendingDrops, func(d pendingDrop) bool {
		if !isDue(d.next) {
			return false
		}
		p.drops = p.drops.Plus(k.Task.Now(), d.drops)
		k.dropped[p.name()] = p.drops
		return true
	})
}

// resumeDrops starts the status from the committed counts.
func (k *sink) resumeDrops() {
	for _, p := range k.parts {
		k.dropped[p.name()] = p.drops
	}
	var sum task.Drops
	for _, d := range k.dropped {
		sum = sum.Plus(k.Task.Now(), d)
	}
	k.resumeDegraded(sum)
}

// resumeDegraded replaces the count of an earlier attempt on this node, which may have been ahead of its offsets, or behind those of
// another node. If it is the same it stays, since only it has the text of the error.
func (s *taskEnv) resumeDegraded(stored task.Drops) {
	s.Progress.change(func(st *Status) {
		switch was := st.Degraded.AsOf(s.Task.Now()); {
		case stored.Records == 0:
			st.Degraded = app.Degraded{}
		case stored.Records != was.Records:
			st.Degraded = app.NewDegraded(time.UnixMilli(stored.AtMs), stored.Records, stored.Reason, stored.Detail())
		}
	})
}
