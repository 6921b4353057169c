package expr

import (
	"github.com/millstream-io/millstream/topology/sql/row"
)

// The limits on what one aggregate of one group collects. The state is written to a changelog, where it must fit into a record.
const (
	MaxCollected      = 10_000
	MaxCollectedBytes = 256 << 10
)

const whyFull = "the aggregate holds 10,000 values or 256 KiB already"

// collection is the state of a collecting aggregate: the number of values, and the packed values.
type collection row.Row

// collecting makes an aggregate whose result is its collection.
func collecting(t row.Type, add func(collection, row.Value)) accumulator {
	return accumulator{
		typ: t, width: 2, merge: mergeCollections(add),
		add:    func(state row.Row, v row.Value) { add(collection(state), v) },
		result: func(state row.Row) row.Value { return row.FromText(state[1].Text) },
	}
}

// splice replaces the bytes [from, to) by values, and raises the count by more. It fails if that exceeds the limits.
func (c collection) splice(from, to int, more int64, fail failure, values ...row.Value) {
	var room [64]byte
	old, packed := c[1].Text, row.AppendPacked(room[:0], values...)
	// A count of HISTOGRAM may grow by a byte when the collection is full, since only new values are rejected.
	if c[0].Int()+more > MaxCollected || more > 0 && len(old)-(to-from)+len(packed) > MaxCollectedBytes {
		fail(whyFull)
		return
	}
	increase(&c[0], more)
	c[1] = row.FromText(old[:from] + string(packed) + old[to:])
}

func (c collection) end() int { return len(c[1].Text) }

// search returns the byte range of the first wanted value, or an empty range at the end.
func (c collection) search(wanted func(row.Value) bool) (from, to int) {
	for packed := c[1].Text; ; {
		v, rest, ok := row.Next(packed)
		if !ok {
			return c.end(), c.end()
		}
		if wanted(v) {
			return c.end() - len(packed), c.end() - len(rest)
		}
		packed = rest
	}
}

// nth returns the byte range of a value, counted from 0.
func (c collection) nth(n int64) (from, to int) {
	return c.search(func(row.Value) bool { n--; return n < 0 })
}

// push inserts v and, if there are then more than most values, drops the value with a given index. It does both or nothing.
func (c collection) push(at int, v row.Value, most, dropped int64, fail failure) {
	if c[0].Int() < most {
		c.splice(at, at, 1, fail, v)
		return
	}
	from, to := c.nth(dropped)
	if at >= to {
		at -= to - from
	}
	var room [2]row.Value
	trial := collection(append(room[:0], c[:2]...))
	trial.splice(from, to, -1, fail)
	if trial.splice(at, at, 1, fail, v); trial[0] == c[0] {
		copy(c, trial)
	}
}

func collectList(c *call) accumulator {
	a := collecting(row.ArrayOf(c.args[0].Type), func(s collection, v row.Value) { s.splice(s.end(), s.end(), 1, c.fail, v) })
	a.remove = func(state row.Row, v row.Value) {
		if from, to := collection(state).search(func(u row.Value) bool { return u == v }); from < to {
			collection(state).splice(from, to, -1, c.fail)
		}
	}
	return a
}

func collectSet(c *call) accumulator {
	same := canonical(c.args[0].Type)
	return collecting(row.ArrayOf(c.args[0].Type), func(s collection, v row.Value) {
		v = same.on(v)
		if from, to := s.search(func(u row.Value) bool { return u == v }); from == to {
			s.splice(from, to, 1, c.fail, v)
		}
	})
}

// size reads an argument that says how many values are kept.
func (c *call) size(x operand) int64 {
	if !x.Constant || !isWhole(x.Type) || x.Eval(nil).Int() < 1 || x.Eval(nil).Int() > MaxCollected {
		c.refuse(x.e, "how many values %s keeps has to be a constant from 1 to %d", c.name, MaxCollected)
		return 0
	}
	return x.Eval(nil).Int()
}

func topK(c *call) accumulator {
	k, order := c.size(c.args[1]), orderOf(c.args[0].Type)
	return collecting(row.ArrayOf(c.args[0].Type), func(s collection, v row.Value) {
		if at, _ := s.search(func(u row.Value) bool { return order(u, v) < 0 }); at < s.end() || s[0].Int() < k {
			s.push(at, v, k, k-1, c.fail)
		}
	})
}

// histogram collects the MAP itself.
func histogram(c *call) accumulator {
	text, _ := converter{how: casting, fail: c.fail}.step(c.args[0].Type, typeVarchar)
	c.args[0] = c.apply(typeVarchar, c.args[0], text)
	add := func(s collection, v row.Value, n int64) {
		isKey, found := false, false
		from, to := s.search(func(u row.Value) bool {
			isKey = !isKey
			found = isKey && u.Text == v.Text
			return isKey && u.Text >= v.Text
		})
		if !found {
			s.splice(from, from, 1, c.fail, v, row.FromInt(n))
			return
		}
		count, rest, _ := row.Next(s[1].Text[to:])
		s.splice(to, s.end()-len(rest), 0, c.fail, row.FromInt(count.Int()+n))
	}
	a := collecting(row.MapOf(typeBigInt), func(s collection, v row.Value) { add(s, v, 1) })
	a.merge = func(state, later row.Row) {
		for entries := later[1].Parts(); len(entries) >= 2; entries = entries[2:] {
			add(collection(state), entries[0], entries[1].Int())
		}
	}
	return a
}

// byOffset is LATEST_BY_OFFSET or EARLIEST_BY_OFFSET. Without a size its state is whether it has a value, and that value.
func byOffset(latest bool) func(*call) accumulator {
	return func(c *call) accumulator {
		t, options, nulls := c.args[0].Type, c.args[1:], false
		if last := len(options) - 1; last == 1 || last == 0 && options[0].Type.Kind == row.Boolean {
			if x := options[last]; x.Constant && x.Type.Kind == row.Boolean && x.Eval(nil).Set {
				nulls = !x.Eval(nil).True()
			} else {
				c.refuse(x.e, "whether %s passes over NULL has to be TRUE or FALSE", c.name)
			}
			options = options[:last]
		}
		a := accumulator{typ: t, width: 2, result: func(state row.Row) row.Value { return state[1] }}
		a.add = func(state row.Row, v row.Value) {
			if latest || !state[0].Set {
				state[0], state[1] = row.FromInt(1), v
			}
		}
		a.merge = func(state, later row.Row) {
			if later[0].Set {
				a.add(state, later[1])
			}
		}
		n := int64(1)
		if len(options) == 1 {
			n = c.size(options[0])
			a = collecting(row.ArrayOf(t), func(s collection, v row.Value) {
				if latest || s[0].Int() < n {
					s.push(s.end(), v, n, 0, c.fail)
				}
			})
		}
		if c.scope.Origin != nil {
			a = byOrigin{c.scope.Origin(), latest, int(n)}.accumulator(t, len(options) == 1)
		}
		a.nulls = nulls
		return a
	}
}
