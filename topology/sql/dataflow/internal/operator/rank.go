package operator

import (
	"bytes"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Rank is Top-N and deduplication.
type Rank struct {
	*rel.Rank
	Order Order
	Width int // of the input
	// AppendOnly means that no row is retracted, so one that has left the top never returns and is not kept.
	AppendOnly bool

	rows     sortedRows
	previous []byte
}

// each visits a group's entries with the rank of their first row, and the number of their rows that are not beyond the limit.
func (r *Rank) each(t *Task, group []byte, visit func(e *entry, rank, within int64) bool) {
	var rows, rank int64
	numbers, dense := r.Function == "ROW_NUMBER", r.Function == "DENSE_RANK"
	r.rows.open(t, group, 0).each(func(e *entry) bool {
		if numbers {
			rank = rows + 1
		} else if rows == 0 || !bytes.Equal(e.sortKey(), r.previous) {
			if rank++; !dense {
				rank = rows + 1
			}
			r.previous = append(r.previous[:0], e.sortKey()...)
		}
		rows += e.count
		within := e.count
		if rank-r.Offset > r.Limit {
			within = 0
		} else if numbers && rows-r.Offset > r.Limit {
			within -= rows - r.Offset - r.Limit
		}
		return visit(e, rank, within)
	})
}

// Update implements Grouped.
func (r *Rank) Update(t *Task, group []byte, c Change) {
	if !r.AppendOnly {
		r.rows.update(t, group, r.Order, c)
		return
	}
	beyond, full := r.locate(t, group, c.New)
	if beyond {
		return
	}
	if r.rows.update(t, group, r.Order, c); full {
		r.each(t, group, func(e *entry, _, within int64) bool {
			e.count = within
			return true
		})
	}
}

// smallTop is the most distinct rows that are examined for each input. A larger top is trimmed only by Results.
const smallTop = 64

// locate reports whether a small top is full, and whether a row sorts after all of it. Most rows do, and then cost no write.
func (r *Rank) locate(t *Task, group []byte, added row.Row) (beyond, full bool) {
	r.rows.scratch = r.Order.entry(r.rows.scratch.key, added, nil)
	var taken, entries int64
	r.each(t, group, func(e *entry, rank, _ int64) bool {
		if taken += e.count; r.Function == "DENSE_RANK" {
			taken = rank
		}
		beyond = bytes.Compare(r.rows.scratch.key, e.sortKey()) > 0
		entries++
		return entries <= smallTop
	})
	full = entries <= smallTop && taken-r.Offset >= r.Limit
	return beyond && full, full
}

// Results implements Grouped.
func (r *Rank) Results(t *Task, group []byte) []row.Row {
	var top rowList
	step := oneIf(r.Function == "ROW_NUMBER")
	r.each(t, group, func(e *entry, rank, within int64) bool {
		for n := within; n > 0 && t.Err == nil; n, rank = n-1, rank+step {
			if rank <= r.Offset {
				continue
			}
			result := t.unpackInto(make(row.Row, r.Width, r.Width+int(oneIf(r.Numbered))), e.key[e.rowAt:])
			if r.Numbered {
				result = append(result, row.FromInt(rank))
			}
			top.add(t, result)
		}
		if r.AppendOnly {
			e.count = within
		}
		return within > 0 || r.AppendOnly
	})
	return top.rows
}
