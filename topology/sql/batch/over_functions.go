package batch

import (
	"github.com/millstream-io/millstream/topology/sql/row"
)

// position is the current row of a window function, with its frame [from, to).
type position struct {
	*partition
	call              *windowCall
	current, from, to int
}

type windowFunction func(position) row.Value

var windowFunctions = map[string]windowFunction{
	"ROW_NUMBER": func(p position) row.Value { return row.FromInt(int64(p.current) + 1) },
	"RANK":       func(p position) row.Value { return row.FromInt(int64(p.firstPeer()) + 1) },
	"DENSE_RANK": func(p position) row.Value { return row.FromInt(int64(p.group[p.current]) + 1) },
	"PERCENT_RANK": func(p position) row.Value {
		return row.FromFloat(float64(p.firstPeer()) / float64(max(len(p.rows)-1, 1)))
	},
	"CUME_DIST": func(p position) row.Value {
		return row.FromFloat(float64(p.starts[p.group[p.current]+1]) / float64(len(p.rows)))
	},
	"NTILE":       position.ntile,
	"LAG":         func(p position) row.Value { return p.shifted(-1) },
	"LEAD":        func(p position) row.Value { return p.shifted(1) },
	"FIRST_VALUE": func(p position) row.Value { return p.inFrame(1) },
	"LAST_VALUE":  func(p position) row.Value { return p.inFrame(int64(p.to - p.from)) },
	"NTH_VALUE":   func(p position) row.Value { return p.inFrame(p.positive(p.argument(1, p.current), "22016")) },
}

func (p position) firstPeer() int { return p.starts[p.group[p.current]] }

func (p position) argument(n, at int) row.Value { return p.call.args[n].Eval(p.metered(p.rows[at])) }

// positive returns 0 for NULL, and fails for other numbers below 1.
func (p position) positive(v row.Value, code string) int64 {
	if v.Set && v.Int() < 1 {
		p.q.expressionFailed(p.call.pos, code, "the argument must be greater than zero")
		return 0
	}
	return v.Int()
}

// inFrame returns the first argument for the nth row of the frame, counted from 1.
func (p position) inFrame(n int64) row.Value {
	if n < 1 || n > int64(p.to-p.from) {
		return row.Value{}
	}
	return p.argument(0, p.from+int(n)-1)
}

func (p position) shifted(direction int64) row.Value {
	distance := row.FromInt(1)
	if len(p.call.args) > 1 {
		distance = p.argument(1, p.current)
	}
	switch at := saturatingAdd(int64(p.current), direction*distance.Int()); {
	case !distance.Set:
	case at >= 0 && at < int64(len(p.rows)):
		return p.argument(0, int(at))
	case len(p.call.args) > 2:
		return p.argument(2, p.current)
	}
	return row.Value{}
}

// ntile gives the first buckets one row more than the others.
func (p position) ntile() row.Value {
	buckets := p.positive(p.argument(0, 0), "22014")
	if buckets == 0 {
		return row.Value{}
	}
	i, size, larger := int64(p.current), int64(len(p.rows))/buckets, int64(len(p.rows))%buckets
	if i < larger*(size+1) {
		return row.FromInt(i/(size+1) + 1)
	}
	return row.FromInt((i-larger)/size + 1)
}
