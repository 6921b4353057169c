package stream

import (
	"slices"

	"github.com/millstream-io/millstream/partition/stream/index"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// filterOf validates and compiles filters. An empty filter matches everything.
func filterOf(filters ...string) (*index.Filter, error) {
	for _, f := range filters {
		if f != "" && !nats.ValidFilter(f) {
			return nil, fault.New(fault.InvalidRequest, "%.300q is no filter", f).
				WithHint("write tokens between dots, with * for any one and > at the end for the rest")
		}
	}
	return index.NewFilter(filters...), nil
}

func (c *Core) describe(req ReqID, q Describe) error {
	t := c.index.Totals()
	d := Description{
		Records: t.Records, Bytes: t.Bytes, First: t.First, End: t.End, FirstTime: t.FirstTime, LastTime: t.LastTime,
		Subjects: t.Subjects, Queues: len(c.names), Sources: c.describeSources(),
	}
	if q.Subjects != "" {
		filter, err := filterOf(q.Subjects)
		if err != nil {
			return err
		}
		var page []index.SubjectCount
		if page, d.Matching, err = c.index.Subjects(filter, max(q.Skip, 0), MaxListed); err != nil {
			return err
		}
		for _, count := range page {
			d.Counts = append(d.Counts, SubjectCount(count))
		}
	}
	if q.DueFrom != nil && q.DueByMs > 0 {
		d.Due = c.listOverdue(*q.DueFrom, q.DueByMs)
	} else if q.DueFrom != nil {
		d.Due = c.listDue(*q.DueFrom)
	}
	if q.Removed {
		d.Removed = c.index.Removed(MaxListed)
	}
	c.reply(req, d)
	return nil
}

func (c *Core) find(req ReqID, q Find) error {
	filter, err := filterOf(q.Filters...)
	if err != nil {
		return err
	}
	var found Found
	switch limit := min(max(q.Limit, 1), MaxListed); q.By {
	case FindAt:
		if e, ok := c.index.Get(q.Offset); ok && filter.Match(e.Subject) {
			found.Offsets = []record.Offset{q.Offset}
		}
	case FindNext:
		found = c.findNext(filter, q, limit)
	case FindNextToCopy:
		found = c.findNext(filter, q, limit)
		found.Inert = slices.Concat(c.inertAmong(found.Offsets))
		slices.Sort(found.Inert)
	case FindLast:
		if last, ok := c.index.Last(filter); ok {
			found.Offsets = []record.Offset{last}
		}
	case FindLastPerSubject:
		all, err := c.index.LastPerSubject(filter)
		if err != nil {
			return err
		}
		first, _ := slices.BinarySearch(all, c.startOf(q))
		all = all[first:]
		limit = min(limit, len(all))
		found = Found{Offsets: all[:limit], More: int64(len(all) - limit)}
	default:
		return fault.New(fault.InvalidRequest, "there is no way %d to find records", q.By)
	}
	if len(found.Offsets) == 0 {
		return c.noRecord()
	}
	c.reply(req, found)
	return nil
}

// startOf is the offset from which a Find searches.
func (c *Core) startOf(q Find) record.Offset {
	if !q.Time.IsZero() {
		return c.index.FirstAt(q.Time)
	}
	return max(q.Offset, 0)
}

func (c *Core) findNext(filter *index.Filter, q Find, limit int) (found Found) {
	from := c.startOf(q)
	for len(found.Offsets) < limit {
		e, ok := c.index.Next(filter, from)
		if !ok {
			return found
		}
		found.Offsets, from = append(found.Offsets, e.Offset), e.Offset+1
	}
	if q.Limit > 0 { // counting with a filter may read the whole index
		found.More = c.index.Count(filter, from)
	}
	return found
}

func (c *Core) noRecord() error {
	return fault.New(fault.RecordNotFound, "the stream of %s has no such record", c.name).
		WithHint("it has %d, between the offsets %d and %d", c.index.Records(), c.index.First(), c.index.End())
}

func (c *Core) purge(req ReqID, p Purge) error {
	filter, err := filterOf(p.Filter)
	if err != nil {
		return err
	}
	if err := c.allowed("purges", c.rules().DenyPurge); err != nil {
		return err
	}
	first := c.index.First()
	records, end := c.index.Purge(filter, p.Before, p.Keep)
	c.noteDeletion(records, end, p.Filter)
	c.replySaved(req, Removed{Records: records})
	// A purge that keeps the oldest record is no reason to trim records that have only expired or been superseded.
	c.saver.purged = c.saver.purged || c.index.First() > first || filter == nil && p.Before <= 0 && p.Keep <= 0
	return nil
}

func (c *Core) remove(req ReqID, r Remove) error {
	if r.Align != nil {
		return c.align(req, r.Align)
	}
	if err := c.allowed("deletes", c.rules().DenyDelete); err != nil {
		return err
	}
	e, _ := c.index.Get(r.Offset)
	if !c.index.Remove(r.Offset) {
		return c.noRecord()
	}
	if !r.Erase { // else checkRemove has
		c.noteDeletion(1, r.Offset+1, e.Subject)
	}
	c.replySaved(req, Removed{Records: 1})
	return nil
}

func (c *Core) checkRemove(req ReqID, r CheckRemove) error {
	if err := c.allowed("deletes", c.rules().DenyDelete); err != nil {
		return err
	}
	e, ok := c.index.Get(r.Offset)
	if !ok {
		return c.noRecord()
	}
	c.noteDeletion(1, r.Offset+1, e.Subject) // a read or a rebuild may miss the erased record before its Remove arrives
	if c.rules().AllowSchedules {
		c.saveScheduleChange(r.Offset)
		c.replySaved(req, Done{})
	} else if c.rules().HasSources() || !c.deletionsSaved() { // the record may be all that tells a source's position
		c.replySaved(req, Done{})
	} else {
		c.reply(req, Done{})
	}
	return nil
}

func (c *Core) allowed(what string, denied bool) error {
	switch {
	case c.rules().Sealed:
		return fault.New(fault.PolicyViolation, "the stream of %s is sealed", c.name).WithHint("it can only be deleted as a whole")
	case denied:
		return fault.New(fault.PolicyViolation, "the stream of %s denies %s", c.name, what).WithHint("its records go by its limits only")
	}
	return nil
}
