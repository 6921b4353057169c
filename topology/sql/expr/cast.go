package expr

import (
	"math"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// strictness says which conversions are allowed. Each allows what the one before it does.
type strictness int

const (
	widening  strictness = iota // implicit
	assigning                   // into a column of INSERT VALUES
	casting                     // by CAST
)

type converter struct {
	how  strictness
	fail failure
	read func(to *row.Type, text string) // is told of each text that was parsed; it may be nil
}

func (b *binder) cast(e *syntax.Cast) Compiled {
	if e.Type.Rules.Is(dbtype.Collate) {
		return b.collate(e)
	}
	if b.scope.postgres() {
		return b.pgCast(e)
	}
	x := b.expect(b.bind(e.X), e.Type)
	if x.bad() {
		return Compiled{}
	}
	ruled := isKeyed(e.Type) || isKeyed(x.Type) && x.Type.Kind == e.Type.Kind || x.Type.Rules.Is(dbtype.Money)
	if ruled || pgOnly(x.Type) || pgOnly(e.Type) || e.Type.Postgres != "" && !isNumber(e.Type) && !isMoment(e.Type) {
		return b.pgConvert(e, x, e.Type).Compiled
	}
	if _, literal := e.X.(*syntax.Literal); literal && x.Type.Kind == row.Varchar && x.Constant && isMoment(e.Type) {
		v, ok := b.parseMoment(x, e.Type) // TIMESTAMP '…' is the syntax of a constant, so a mistake in it is an error of the statement
		if !ok {
			return Compiled{}
		}
		return constant(e.Type, v)
	}
	s, ok := converter{how: casting, fail: b.failure(e), read: b.checkText}.step(x.Type, e.Type)
	if !ok {
		return b.refuse(e, "%s cannot be cast to %s", x.Type, e.Type)
	}
	return b.apply(e.Type, x, s).Compiled
}

// parseMoment reads a constant text as a DATE, TIME or TIMESTAMP.
func (b *binder) parseMoment(x operand, t row.Type) (row.Value, bool) {
	v := x.Eval(nil)
	if !v.Set {
		return null, true
	}
	parsed, err := row.ParseText(t, v.Text)
	if err != nil {
		b.refuse(x.e, "%s cannot be read as a %s: %v", shown(x.e), t, err)
	} else if _, literal := x.e.(*syntax.Literal); literal || b.scope.MisreadConstant != nil {
		b.checkLiteral(&t, v.Text)
	} else { // a parameter has no value until the statement runs
		b.checkText(&t, v.Text)
	}
	return parsed, err == nil
}

// step returns nil if a value needs no conversion.
func (c converter) step(from, to row.Type) (s step, ok bool) {
	switch {
	case from.Kind == row.Unknown || from.Equal(to):
		return nil, true
	case isNumber(from) && isNumber(to):
		return c.number(from, to)
	case from.Kind == row.Date && to.Kind == row.Timestamp:
		return c.fail.unlessInfinite(from, to, func(v row.Value) row.Value { return row.FromInt(v.Int() * dayMs) }), true
	case from.Kind == row.Struct && to.Kind == row.Struct:
		return c.fields(from.Fields, to.Fields)
	case from.Nested() && from.Kind == to.Kind:
		return c.elements(from, to)
	case c.how == widening:
		return nil, false
	case from.Kind == row.Varchar && (isMoment(to) || to.Kind == row.Bytes || c.how == casting && !to.Nested()):
		return func(v row.Value) row.Value {
			parsed, err := row.ParseText(to, v.Text)
			if err != nil {
				return c.fail(err.Error())
			}
			if c.read != nil {
				c.read(&to, v.Text)
			}
			return parsed
		}, true
	case isWhole(from) && to.Kind == row.Timestamp:
		return func(v row.Value) row.Value { return c.fail.timestamp(v.Int()) }, true
	case c.how == assigning:
		return nil, false
	}
	return c.explicit(from, to)
}

// explicit returns the conversions that only CAST performs.
func (c converter) explicit(from, to row.Type) (s step, ok bool) {
	switch {
	case to.Kind == row.Varchar:
		return func(v row.Value) row.Value {
			if !c.fail.printable(&from, v) {
				return null
			}
			var room [64]byte
			return c.fail.bounded(string(row.AppendText(room[:0], from, v)))
		}, true
	case from.Kind == row.Timestamp && to.Kind == row.BigInt:
		return c.fail.unlessInfinite(from, to, wholeMillis), true
	case from.Kind == row.Boolean && isWhole(to):
		return nil, true
	case from.Kind == row.Timestamp && to.Kind == row.Date:
		day := func(v row.Value) row.Value { return row.FromInt((v.Int() - floorMod(v.Int(), dayMs)) / dayMs) }
		return c.fail.unlessInfinite(from, to, day), true
	case from.Kind == row.Timestamp && to.Kind == row.Time:
		return c.fail.unlessInfinite(from, to, timeOfDay), true
	case isWhole(from) && to.Kind == row.Boolean:
		return func(v row.Value) row.Value { return row.FromBool(v.Num != 0) }, true
	}
	return nil, false
}

func (c converter) number(from, to row.Type) (step, bool) {
	s := numberStep(from, to, c.fail)
	switch {
	case c.how == casting || widens(from, to) || s == nil:
		return s, true
	case c.how == widening:
		return nil, false
	}
	back := numberStep(to, from, func(string) row.Value { return null })
	return func(v row.Value) row.Value {
		w := s(v)
		if u := back.on(w); w.Set && (!u.Set || row.Compare(from, u, v) != 0) {
			return c.fail("digits would be lost; a CAST allows that")
		}
		return w
	}, true
}

func widens(from, to row.Type) bool {
	if to.Kind == row.Decimal && from.Kind != row.Double {
		return to.Scale >= from.Scale && (wholeDigits(to) >= wholeDigits(from) || to.Precision == row.MaxPrecision)
	}
	return to.Kind == row.Double || from.Kind == row.Int && to.Kind == row.BigInt
}

// numberStep truncates a fraction for an integer type, and rounds for a DECIMAL.
func numberStep(from, to row.Type, fail failure) step {
	switch {
	case to.Kind == row.Double && from.Kind == row.Decimal:
		return func(v row.Value) row.Value {
			f, _ := strconv.ParseFloat(v.Text, 64) // 38 digits are in range
			return row.FromFloat(f)
		}
	case to.Kind == row.Double && isWhole(from):
		return func(v row.Value) row.Value { return row.FromFloat(float64(v.Int())) }
	case to.Kind == row.Decimal:
		return func(v row.Value) row.Value {
			if from.Kind != row.Decimal {
				var room [32]byte
				v.Text = string(row.AppendText(room[:0], from, v))
			}
			v, err := row.ParseText(to, v.Text)
			if err != nil {
				return fail(whyOverflow)
			}
			return v
		}
	case from.Kind == row.Decimal:
		return func(v row.Value) row.Value {
			whole, _, _ := strings.Cut(v.Text, ".")
			n, err := strconv.ParseInt(whole, 10, 64)
			return fail.whole(to.Kind, n, err == nil)
		}
	case from.Kind == row.Double && isWhole(to):
		return func(v row.Value) row.Value {
			f := math.Trunc(v.Float())
			return fail.whole(to.Kind, int64(f), f >= -1<<63 && f < 1<<63)
		}
	case from.Kind == row.BigInt && to.Kind == row.Int:
		return func(v row.Value) row.Value { return fail.whole(row.Int, v.Int(), true) }
	}
	return nil
}

// elements converts an ARRAY or a MAP. An element that fails is NULL.
func (c converter) elements(from, to row.Type) (step, bool) {
	each, ok := c.step(*from.Element, *to.Element)
	return c.fail.eachElement(from.Kind, each), ok
}

func (fail failure) eachElement(of row.Kind, each step) step {
	if each == nil {
		return nil
	}
	return func(v row.Value) row.Value {
		var packed []byte
		for i, part := range parts(v.Text) {
			if of == row.Array || i%2 == 1 {
				part = each.on(part)
			}
			if packed = row.AppendPacked(packed, part); len(packed) > MaxResultBytes {
				return fail(whyLarge)
			}
		}
		return row.FromText(string(packed))
	}
}

// fields converts a STRUCT by the names of its fields. One that is missing is NULL; only CAST drops one.
func (c converter) fields(from, to []row.Column) (step, bool) {
	places, steps, used := make([]int, len(to)), make([]step, len(to)), map[int]bool{}
	for i, f := range to {
		if places[i] = fieldIndex(from, f.Name); places[i] >= 0 {
			var ok bool
			if steps[i], ok = c.step(from[places[i]].Type, f.Type); !ok {
				return nil, false
			}
			used[places[i]] = true
		}
	}
	if len(used) < len(from) && c.how != casting {
		return nil, false
	}
	return c.fail.eachField(places, steps), true
}

// eachField builds a STRUCT whose field i is steps[i] of the field places[i], or NULL for -1.
func (fail failure) eachField(places []int, steps []step) step {
	return func(v row.Value) row.Value {
		var packed []byte
		old := v.Parts()
		for i, place := range places {
			part := null
			if place >= 0 && place < len(old) {
				part = steps[i].on(old[place])
			}
			if packed = row.AppendPacked(packed, part); len(packed) > MaxResultBytes {
				return fail(whyLarge)
			}
		}
		return row.FromText(string(packed))
	}
}
