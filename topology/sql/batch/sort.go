package batch

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
)

const unlimited = math.MaxInt64

// keyedRow is a row with its sort key.
type keyedRow struct {
	key     string
	arrival int
	row     row.Row
}

// overhead is its memory without the row.
func (k keyedRow) overhead() int64 { return rowBytes + int64(len(k.key)) }

// sortRows sorts by key and arrival.
func (q *query) sortRows(rows []keyedRow) error {
	slices.SortFunc(rows, func(a, b keyedRow) int {
		if q.check() != nil {
			return 0 // equal elements end the sort in linear time
		}
		return cmp.Or(strings.Compare(a.key, b.key), a.arrival-b.arrival)
	})
	return q.err
}

// ranking selects the rows whose rank is at most limit.
type ranking struct {
	q        *query
	account  *Account
	order    *keyEncoder
	function string // ROW_NUMBER, RANK or DENSE_RANK
	limit    int64
	arrived  int
}

// candidates are the rows of one partition that may be within the limit. They are sorted and cut whenever they have doubled. That
// has the amortized cost of a bounded heap, and also handles ties.
type candidates struct {
	rows   []keyedRow
	sorted int  // how many were left by the last cut
	full   bool // a cut has dropped rows
}

func (k *ranking) add(c *candidates, r row.Row) error {
	key := k.order.of(r)
	if k.limit == 0 || c.full && string(key) > c.rows[c.sorted-1].key {
		return nil
	}
	kept, err := k.account.Keep(r)
	if err != nil {
		return err
	}
	k.arrived++
	added := keyedRow{string(key), k.arrived, kept}
	c.rows = append(c.rows, added)
	if err := k.account.Grow(added.overhead()); err != nil || int64(len(c.rows)/2) < max(k.limit, int64(c.sorted)) {
		return err
	}
	return k.cut(c)
}

func (k *ranking) cut(c *candidates) error {
	if err := k.q.sortRows(c.rows); err != nil {
		return err
	}
	c.sorted = 0
	for rank, r := range k.ranks(c.rows) {
		if rank <= k.limit {
			c.sorted++
			continue
		}
		c.full = true
		k.account.shrink(Size(r.row) + r.overhead())
	}
	c.rows = slices.Delete(c.rows, c.sorted, len(c.rows))
	return nil
}

func (k *ranking) ranks(sorted []keyedRow) iter.Seq2[int64, keyedRow] {
	return func(yield func(int64, keyedRow) bool) {
		var rank int64
		for i, r := range sorted {
			switch {
			case k.function != "ROW_NUMBER" && i > 0 && r.key == sorted[i-1].key:
			case k.function == "DENSE_RANK":
				rank++
			default:
				rank = int64(i) + 1
			}
			if !yield(rank, r) {
				return
			}
		}
	}
}

// sorted returns the first rows of input in a stable order. They count in account.
func (q *query) sorted(input operator, order *keyEncoder, limit int64, account *Account) ([]row.Row, error) {
	k, all := &ranking{q: q, account: account, order: order, function: "ROW_NUMBER", limit: limit}, &candidates{}
	if err := input(func(r row.Row) error { return k.add(all, r) }); err != nil {
		return nil, err
	}
	if err := k.cut(all); err != nil {
		return nil, err
	}
	rows := make([]row.Row, len(all.rows))
	for i, r := range all.rows {
		rows[i] = r.row
		account.shrink(r.overhead())
	}
	return rows, nil
}

// sort reads limit when it runs.
func (q *query) sort(n *rel.Node, op *rel.Sort, at place, limit *int64) operator {
	input, order := q.compile(n.Inputs[0], at), &keyEncoder{q: q, columns: n.Columns, keys: op.OrderBy, ordered: len(op.OrderBy)}
	return func(emit sink) error {
		account := q.account("ORDER BY")
		defer account.release()
		rows, err := q.sorted(input, order, *limit, account)
		if err != nil {
			return err
		}
		return q.sendAll(emit, rows)
	}
}

// partitioned returns an operator that calls each for the ordered rows of every partition of n.
func (q *query) partitioned(name string, n *rel.Node, at place, by []int, order []rel.SortKey, each func([]row.Row, sink) error) operator {
	input, partition := q.compile(n, at), q.groupKey(n.Columns, by)
	key := &keyEncoder{q: q, columns: n.Columns, keys: slices.Concat(partition.keys, order), ordered: len(order)}
	return func(emit sink) error {
		account := q.account(name)
		defer account.release()
		rows, err := q.sorted(input, key, unlimited, account)
		for len(rows) > 0 && err == nil {
			end := 1
			for end < len(rows) && partition.equal(rows[0], rows[end]) {
				end++
			}
			rows, err = rows[end:], each(rows[:end], emit)
		}
		return err
	}
}

func (q *query) rank(n *rel.Node, op *rel.Rank, at place) operator {
	input, partition, out := q.compile(n.Inputs[0], at), q.groupKey(n.Columns, op.PartitionBy), make(row.Row, len(n.Columns))
	k := &ranking{q: q, account: q.account(op.Function), function: op.Function, limit: max(saturatingAdd(op.Offset, op.Limit), 0)}
	k.order = &keyEncoder{q: q, columns: n.Columns, keys: op.OrderBy, ordered: len(op.OrderBy)}
	return func(emit sink) error {
		defer k.account.release()
		partitions := newHashTable[candidates](k.account)
		if err := input(func(r row.Row) error {
			c, _, err := partitions.insert(partition.of(r))
			if err != nil {
				return err
			}
			return k.add(c, r)
		}); err != nil {
			return err
		}
		for _, c := range partitions.values {
			if err := k.cut(c); err != nil {
				return err
			}
			for rank, r := range k.ranks(c.rows) {
				if rank <= op.Offset {
					continue
				}
				if copy(out, r.row); op.Numbered {
					out[len(r.row)] = row.FromInt(rank)
				}
				if err := q.send(emit, out); err != nil {
					return err
				}
			}
		}
		return nil
	}
}

func saturatingAdd(a, b int64) int64 {
	if row.IsInfinite(row.Timestamp, row.FromInt(a)) { // for the bounds of windows and joins
		return a
	}
	switch sum := a + b; {
	case b > 0 && sum < a:
		return math.MaxInt64
	case b < 0 && sum > a:
		return math.MinInt64
	default:
		return sum
	}
}
