package operator

import (
	"bytes"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Rank keeps each group's rows in a sorted multiset, and numbers them by walking it from the start. Its output is the
// rows whose rank is above Offset and at most Offset + Limit. Batched compares that output before and after the changes.
//
// Example: ORDER BY score DESC with a Limit of 2, over the scores 90, 80, 80 and 70.
//
//	function    ranks    output      after 90 is deleted
//	ROW_NUMBER  1 2 3 4  90, 80      80, 80
//	RANK        1 2 2 4  90, 80, 80  80, 80
//	DENSE_RANK  1 2 2 3  90, 80, 80  80, 80, 70
//
// Special cases:
//   - If rows can be retracted, all are stored, because any of them may move up into the top.
//   - With AppendOnly, rows beyond the limit are deleted. Those up to Offset stay, since the ranks of the others count them.
//   - With AppendOnly, a row that sorts after a full top is not stored at all. That test walks the top for each input, so
//     it gives up after smallTop entries. A row that ties with the last one is stored first and then trimmed, because it
//     may belong to the top.
//   - ROW_NUMBER breaks ties by the rows' bytes, so that the order of arrival does not matter. Identical rows share an
//     entry, and the limit may fall between them.
//   - Offset is subtracted from a rank instead of added to Limit, where the sum could overflow.

// Rank is Top-N and deduplication.
type Rank struct {
	*rel.Rank
	Order Order
	Width int // of the input
	// AppendOnly means that no row is retracted, so one that has left the top never returns and is not kept.
	AppendOnly bool

	rows     sortedRows
	previous []byte // the sort key of the last entry that each has visited
}

// each visits a group's entries with the rank of their first row, and the number of their rows that are not beyond the limit.
func (r *Rank) each(t *Task, group []byte, visit func(e *entry, rank, within int64) bool) {
	var rows, rank int64
	isRowNumber := r.Function == "ROW_NUMBER"
	isDense := r.Function == "DENSE_RANK"
	r.rows.open(t, group, 0).each(func(e *entry) bool {
		if isRowNumber {
			rank = rows + 1
		} else if ties := rows > 0 && bytes.Equal(e.sortKey(), r.previous); !ties {
			if isDense {
				rank++
			} else {
				rank = rows + 1
			}
			r.previous = append(r.previous[:0], e.sortKey()...)
		}
		rows += e.count
		within := e.count
		if rank-r.Offset > r.Limit {
			within = 0
		} else if straddlesLimit := isRowNumber && rows-r.Offset > r.Limit; straddlesLimit {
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
	r.rows.update(t, group, r.Order, c)
	if full { // the new row may have pushed others out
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
	var taken int64 // ranks that the entries use up
	var entries int64
	r.each(t, group, func(e *entry, rank, _ int64) bool {
		if r.Function == "DENSE_RANK" {
			taken = rank
		} else {
			taken += e.count
		}
		beyond = bytes.Compare(r.rows.scratch.key, e.sortKey()) > 0 // the last entry decides
		entries++
		return entries <= smallTop
	})
	sawAll := entries <= smallTop
	full = sawAll && taken-r.Offset >= r.Limit
	return beyond && full, full
}

// Results implements Grouped.
func (r *Rank) Results(t *Task, group []byte) []row.Row {
	var top rowList
	step := oneIf(r.Function == "ROW_NUMBER") // from one row of an entry to the next
	r.each(t, group, func(e *entry, firstRank, within int64) bool {
		for i := int64(0); i < within && t.Err == nil; i++ {
			rank := firstRank + i*step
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
		return within > 0 || r.AppendOnly // beyond the limit, the walk goes on only to trim
	})
	return top.rows
}
