package expr

import (
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/jsonb"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var (
	whyCollected = reason("54000", "the aggregate holds more than 256 KiB of one group")
	whyFraction  = reason("22003", "the fraction of a percentile is not between 0 and 1")
	whyJSONKey   = reason("22023", "a key of the JSON object is NULL or no scalar")
)

// holistic makes an aggregate that needs all its rows. Its state is their count and their packed arguments. If those grow too
// large they are dropped, and the result fails until the group is empty again.
func (c *call) holistic(finish func(packed string) row.Value) accumulator {
	dropped := func(state row.Row) bool { return state[0].Int() > 0 && !state[1].Set }
	merge := func(state, later row.Row) {
		if dropped(state) || dropped(later) || len(state[1].Text)+len(later[1].Text) > MaxCollectedBytes {
			state[1] = null
		} else {
			state[1] = row.FromText(state[1].Text + later[1].Text)
		}
		increase(&state[0], later[0].Int())
	}
	return accumulator{
		typ: c.result, width: 2, finish: finish, merge: merge, unordered: c.e.WithinGroup,
		addFrom: func(state, args row.Row, _ row.Value) { merge(state, row.Row{row.FromInt(1), row.Pack(args...)}) },
		removeFrom: func(state, args row.Row, _ row.Value) {
			if rest, found := withoutRow(state[1].Text, args); found || dropped(state) {
				state[1].Text = rest
				increase(&state[0], -1)
			}
		},
		result: func(state row.Row) row.Value {
			switch {
			case state[0].Int() == 0:
				return null
			case dropped(state):
				return c.fail(whyCollected)
			}
			return finish(state[1].Text)
		},
	}
}

// withoutRow removes the first occurrence of r from packed rows of its width.
func withoutRow(packed string, r row.Row) (string, bool) {
	for rest, wanted := packed, row.Pack(r...).Text; rest != ""; {
		if after, ok := strings.CutPrefix(rest, wanted); ok {
			return packed[:len(packed)-len(rest)] + after, true
		}
		for range r {
			_, rest, _ = row.Next(rest)
		}
	}
	return packed, false
}

// packedPairs walks packed values two at a time.
func packedPairs(packed string) iter.Seq2[row.Value, row.Value] {
	return func(yield func(row.Value, row.Value) bool) {
		for rest, more := packed, true; more && rest != ""; {
			var u, v row.Value
			u, rest, _ = row.Next(rest)
			v, rest, _ = row.Next(rest)
			more = yield(u, v)
		}
	}
}

func pgStringAgg(c *call) accumulator {
	return c.holistic(func(packed string) row.Value {
		var joined strings.Builder
		for v, delimiter := range packedPairs(packed) {
			joined.WriteString(delimiter.Text)
			joined.WriteString(v.Text)
		}
		return row.FromText(joined.String()[len(partAt(packed, 1).Text):])
	})
}

func pgArrayAgg(c *call) accumulator {
	a := c.holistic(row.FromText)
	a.nulls = true
	return a
}

// jsonType returns json or jsonb, as the function's name or the operator's left operand says.
func (c *call) jsonType() row.Type {
	if strings.Contains(c.name, "JSON") && !strings.Contains(c.name, "JSONB") || c.e.Name.Text == "" && c.args[0].Type.Postgres == "json" {
		return signatureType("json")
	}
	return pgJSON
}

func pgJSONAgg(c *call) accumulator {
	t := row.ArrayOf(c.args[0].Type)
	a := c.holistic(func(packed string) row.Value {
		if PrintedBytes(&t, row.FromText(packed)) > MaxRowBytes {
			return c.fail(whyLongText)
		}
		return c.fail.checkedJSON(pgtext.JSON(t, row.FromText(packed), c.scope.Zone))
	})
	a.typ, a.nulls = c.jsonType(), true
	return a
}

func pgJSONObjectAgg(c *call) accumulator {
	a := c.holistic(func(packed string) row.Value { return c.jsonObject(row.FromText(packed).Parts(), c.fail.checkedJSON) })
	a.typ, a.nulls = c.jsonType(), true
	return a
}

// jsonObject builds an object from alternating keys and values, whose types are those of the arguments in rotation.
func (c *call) jsonObject(all row.Row, checked func(string) row.Value) row.Value {
	if !c.printableArguments(all) {
		return null
	}
	doc := func(i int) string { return pgtext.JSON(c.args[i%len(c.args)].Type, all[i], c.scope.Zone) }
	var members []jsonb.Member
	for i := 0; i+1 < len(all); i += 2 {
		key := doc(i)
		if !all[i].Set || jsonb.KindOf(key) >= jsonb.KindArray {
			return c.fail(whyJSONKey)
		}
		members = append(members, jsonb.Member{Name: jsonb.Text(key), Value: doc(i + 1)})
	}
	return checked(jsonb.Object(members))
}

// sorted returns the first argument of all rows in the order of WITHIN GROUP.
func (c *call) sorted(packed string) (all row.Row) {
	for i, v := range parts(packed) {
		if i%len(c.args) == 0 {
			all = append(all, v)
		}
	}
	if slices.SortFunc(all, c.polling(pgOrder(c.args[0].Type))); c.e.OrderBy[0].Descending {
		slices.Reverse(all)
	}
	return all
}

func pgPercentile(pick func(c *call, sorted row.Row, fraction float64) row.Value) func(*call) accumulator {
	return func(c *call) accumulator {
		return c.holistic(func(packed string) row.Value {
			all := c.sorted(packed)
			at := step(func(fraction row.Value) row.Value {
				if f := fraction.Float(); f >= 0 && f <= 1 {
					return pick(c, all, f)
				}
				return c.fail(whyFraction)
			})
			if c.args[1].Type.Kind == row.Array {
				at = c.fail.eachElement(row.Array, at)
			}
			return at.on(partAt(packed, 1))
		})
	}
}

func discrete(_ *call, sorted row.Row, fraction float64) row.Value {
	return sorted[max(int(math.Ceil(fraction*float64(len(sorted))))-1, 0)]
}

func interpolated(c *call, sorted row.Row, fraction float64) row.Value {
	at, share := math.Modf(fraction * float64(len(sorted)-1))
	if share == 0 {
		return sorted[int(at)]
	}
	low, high := sorted[int(at)], sorted[int(at)+1]
	if c.args[0].Type.Kind == row.Interval {
		part := c.computedInterval(intervalOf(high).Add(intervalOf(low).Neg()).Scale(share, 1))
		if !part.Set {
			return null
		}
		return c.fail.interval(intervalOf(part).Add(intervalOf(low)))
	}
	return c.fail.float(low.Float()+float64(share*(high.Float()-low.Float())), true, true)
}

func pgMode(c *call) accumulator {
	order := c.polling(pgOrder(c.result))
	return c.holistic(func(packed string) (best row.Value) {
		all, from, longest := c.sorted(packed), 0, 0
		for i, v := range all {
			if order(v, all[from]) != 0 {
				from = i
			}
			if i-from >= longest {
				best, longest = all[from], i-from+1
			}
		}
		return best
	})
}
