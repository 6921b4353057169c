package stream

// The copy of a stream has only the records that the stream has not removed. A removed one may have advanced or ended a schedule, which
// would then fire again. So a backup lists when those schedules are due, and a restore stores that as the rows of schedule_rows.go.
// A mirror cannot ask its source for those times, so at the promotion it lists the overdue schedules, and works them out.

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// Due is when a schedule fires next.
type Due struct {
	Schedule record.Offset `json:"schedule"`
	Ms       int64         `json:"ms"` // since 1970; the highest number if it has ended
}

// MaxDue bounds Description.Due.
const MaxDue = 50_000

// listDue returns the first of the schedules from an offset on that have fired or ended.
func (c *Core) listDue(from record.Offset) (list []Due) {
	changes := c.scheduling.changes
	offsets := slices.AppendSeq(slices.Collect(maps.Keys(changes)), maps.Keys(c.saver.due))
	offsets = slices.DeleteFunc(offsets, func(o record.Offset) bool { return o < from || !c.index.Has(o) })
	slices.Sort(offsets)
	offsets = slices.Compact(offsets)
	for _, o := range offsets[:min(len(offsets), MaxDue)] {
		list = append(list, Due{o, max(changes[o].dueMs, c.saver.due[o])})
	}
	return list
}

// listOverdue returns the first of the pending schedules from an offset on that are due by a time.
func (c *Core) listOverdue(from record.Offset, byMs int64) (list []Due) {
	for _, o := range c.scheduling.bySubject {
		if o.offset >= from && o.dueMs <= byMs && c.index.Has(o.offset) {
			list = append(list, Due{o.offset, o.dueMs})
		}
	}
	slices.SortFunc(list, func(a, b Due) int { return cmp.Compare(a.Schedule, b.Schedule) })
	return list[:min(len(list), MaxDue)]
}

// postpone keeps schedules from firing before their times.
func (c *Core) postpone(list []Due) {
	for _, d := range list {
		e, ok := c.index.Get(d.Schedule)
		if o, pending := c.scheduling.bySubject[e.Subject]; ok && pending && o.offset == d.Schedule && o.dueMs < d.Ms {
			c.saver.due[d.Schedule] = d.Ms
			c.saver.rows[dueKey(d.Schedule)] = binary.AppendVarint([]byte{dueVersion}, d.Ms)
			c.setDue(e.Subject, o)
		}
	}
}
