package expr

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A call is resolved by costs, which imitate PostgreSQL's rules. Each argument has a cost for each overload, from 0 for
// an exact match up to costImpossible. The overload with the least sum wins, and the first of equal ones. The arguments
// are then converted to its parameters. sqrt has the overloads float8 and numeric:
//
//	argument     as float8      as numeric     chosen
//	an INT       100 + 1        100 + 10       float8, the preferred type among numbers
//	a NUMERIC    100 + 1        0              numeric
//	'4'          1              10             float8; a quoted literal has no type yet
//	TRUE         impossible     impossible     none: the error lists the signatures
//
// Special cases:
//   - PostgreSQL refuses a tie as ambiguous. Here the order of the signatures decides.
//   - A function also takes a wider integer for a narrower one, and a BIGINT of milliseconds for a time, but only if
//     nothing else fits (costExtension). Operators do not.
//   - The parameters anyelement and anyarray of one call share an element type, which is the common type of their
//     arguments.
//   - In the dialect ksql, a function that ksqlDB has keeps ksqlDB's implementation, unless an argument has a kind that
//     ksqlDB lacks. resolve has the details.

// overload is one signature of a function or operator that is resolved by PostgreSQL's rules.
type overload struct {
	params   []row.Type
	optional int  // how many of the last parameters may be left out
	repeats  bool // the last parameter may be given many times
	result   row.Type

	// Exactly one of these is set. They are called with arguments that were converted to params.
	scalar    func(*call) Compiled
	aggregate func(*call) accumulator
	set       func(*call) Set
}

// Kinds that only signatures have. All polymorphic parameters of a call share one element type.
const (
	anyArray   row.Kind = "anyarray"
	anyElement row.Kind = "anyelement"
	asWritten  row.Kind = "raw" // like "any", but an untyped argument stays untyped
)

var signatureTypes = map[string]row.Type{
	"bool": typeBoolean, "int2": pgInt2, "int": typeInt, "int8": typeBigInt, "numeric": pgNumeric, "float4": pgFloat4, "float8": typeDouble,
	"text": typeVarchar, "bytea": row.Of(row.Bytes), "date": row.Of(row.Date), "time": row.Of(row.Time), "timestamp": pgLocal,
	"timestamptz": typeTimestamp, "interval": pgInterval, "jsonb": pgJSON, "json": {Kind: row.JSON, Postgres: "json"},
	"uuid": {Kind: row.Varchar, Postgres: "uuid"}, "any": {},
}

func signatureType(name string) row.Type {
	if element, ok := strings.CutSuffix(name, "[]"); ok {
		return row.ArrayOf(signatureType(element))
	}
	if t, ok := signatureTypes[name]; ok {
		return t
	}
	return row.Of(row.Kind(name))
}

// signed returns a copy of o for each of the signatures, which are separated by "; ". One reads "text int? -> text": ? marks an
// optional parameter, and * one that is given any number of times. A leading "int|int8: " repeats it with each of those types as T.
func signed(signatures string, o overload) (all []overload) {
	for signature := range strings.SplitSeq(signatures, "; ") {
		if types, rest, generic := strings.Cut(signature, ": "); generic {
			for t := range strings.SplitSeq(types, "|") {
				all = append(all, signed(strings.ReplaceAll(rest, "T", t), o)...)
			}
			continue
		}
		params, result, _ := strings.Cut(signature, "-> ")
		one := o
		one.result = signatureType(result)
		for param := range strings.FieldsSeq(params) {
			name := strings.TrimRight(param, "?*")
			one.params = append(one.params, signatureType(name))
			one.repeats = strings.HasSuffix(param, "*")
			if name != param { // both ? and * allow the argument to be absent
				one.optional++
			}
		}
		all = append(all, one)
	}
	return all
}

// pgBuilt defines a function that is compiled for each call.
func pgBuilt(signatures string, build func(*call) Compiled) []overload {
	return signed(signatures, overload{scalar: build})
}

// pgStrict defines a function of at most four arguments whose result is NULL if any of them is.
func pgStrict(signatures string, f func(*call, values) row.Value) []overload {
	return pgBuilt(signatures, func(c *call) Compiled { return c.strict(c.result, func(a values) row.Value { return f(c, a) }) })
}

// pgLax defines a function of any number of arguments, which may be NULL.
func pgLax(signatures string, f func(*call, row.Row) row.Value) []overload {
	return pgBuilt(signatures, func(c *call) Compiled { return c.lax(f) })
}

func (c *call) lax(f func(*call, row.Row) row.Value) Compiled {
	return c.fold(c.result, func(r row.Row) row.Value {
		args := make(row.Row, len(c.args))
		size := 0
		for i := range args {
			if size > MaxRowBytes {
				return c.fail(whyLarge)
			}
			args[i] = c.args[i].Eval(r)
			size += len(args[i].Text)
		}
		if size > shortBytes && !c.admits(size) {
			return null
		}
		return f(c, args)
	}, c.args...)
}

func (c *call) evalAll(r row.Row) row.Row {
	c.poll()
	args := make(row.Row, len(c.args))
	for i := range args {
		args[i] = c.args[i].Eval(r)
		c.building(len(args[i].Text), unpackedCopies)
	}
	return args
}

// The costs of passing an argument. As in PostgreSQL, the most exact matches win, and then the preferred type of a category.
const (
	costUnpreferred = 10
	costConversion  = 100
	costExtension   = 10_000 // PostgreSQL would ask for a cast; only functions allow it
	costImpossible  = 1_000_000
)

// cost returns the cost of passing an argument of one type for a parameter of another. The kind Unknown is an untyped
// argument in from, and "any" in to.
func (b *binder) cost(from, to row.Type) int {
	preference := costUnpreferred
	if isPreferred := to.Postgres == "" && (to.Kind == row.Double || to.Kind == row.Timestamp); isPreferred { // float8, timestamptz
		preference = 1
	}
	takesAnything := to.Kind == row.Unknown || to.Kind == asWritten
	textForText := to.Kind == row.Varchar && (from.Kind == row.Unknown || from.Kind == row.Varchar)
	polymorphic := to.Kind == anyElement || to.Kind == anyArray && from.Kind == row.Array
	sameType := from.Kind == to.Kind && from.Postgres == to.Postgres
	switch {
	case takesAnything, textForText:
		return 0
	case from.Kind == row.Unknown, polymorphic:
		return preference
	case from.Kind == row.Array && to.Kind == row.Array:
		return b.cost(*from.Element, *to.Element)
	case sameType, pgIsExact(from) && pgIsExact(to):
		return 0
	case convertsImplicitly(from, to):
		return costConversion + preference
	case b.convertsAsExtension(from, to):
		return costExtension + preference
	}
	return costImpossible
}

// convertsImplicitly reports whether an argument needs no cast for a parameter of another type.
func convertsImplicitly(from, to row.Type) bool {
	widens := func(list []row.Type) bool { return pgRank(list, from) >= 0 && pgRank(list, from) <= pgRank(list, to) }
	timeAsInterval := from.Kind == row.Time && to.Kind == row.Interval
	documentAsJSON := to.Kind == row.JSON && (from.Kind == row.JSON || pgIsDocument(from))
	nameAsRelation := from.Kind == row.Varchar && to.Postgres == "regclass"
	return widens(pgNumbers) || widens(pgDays) || timeAsInterval || documentAsJSON || nameAsRelation
}

// convertsAsExtension reports whether a function takes an argument for which PostgreSQL would ask for a cast.
func (b *binder) convertsAsExtension(from, to row.Type) bool {
	betweenIntegers := isWhole(from) && isWhole(to)
	takesMilliseconds := to.Kind == row.Timestamp || to.Kind == row.Interval && !b.scope.postgres()
	return betweenIntegers || from.Kind == row.BigInt && takesMilliseconds
}

func (o *overload) param(i int) row.Type { return o.params[min(i, len(o.params)-1)] }

// fit returns the cost of calling o, and the element type of its polymorphic parameters.
func (b *binder) fit(o *overload, types []row.Type) (cost int, element row.Type) {
	tooFew := len(types) < len(o.params)-o.optional
	tooMany := len(types) > len(o.params) && !o.repeats
	if tooFew || tooMany {
		return costImpossible, element
	}
	for i, t := range types {
		ok := true
		if kind := o.param(i).Kind; kind == anyElement {
			element, ok = pgCommon(element, t)
		} else if kind == anyArray && t.Kind == row.Array {
			element, ok = pgCommon(element, *t.Element)
		}
		if !ok {
			return costImpossible, element
		}
		cost += b.cost(t, o.param(i))
	}
	// An untyped argument may need more digits than the others have. If all are untyped, they are text.
	if element.Kind == row.Unknown || slices.ContainsFunc(types, func(t row.Type) bool { return t.Kind == row.Unknown }) {
		element = pgUnlimited(element)
	}
	return cost, element
}

func (c *call) knownTypes() []row.Type {
	types := make([]row.Type, len(c.args))
	for i, x := range c.args {
		types[i] = x.known()
	}
	return types
}

// choose picks the first of the cheapest overloads below a cost, and converts the arguments for it. It returns nil if none fits.
func (c *call) choose(overloads []overload, types []row.Type, below int) (best *overload) {
	var element row.Type
	for i := range overloads {
		if cost, t := c.fit(&overloads[i], types); cost < below {
			best = &overloads[i]
			below = cost
			element = t
		}
	}
	if best == nil {
		return nil
	}
	concrete := func(t row.Type) row.Type {
		switch t.Kind {
		case anyArray:
			return row.ArrayOf(element)
		case anyElement:
			return element
		}
		return t
	}
	if isPlainInteger := len(c.args) == 1 && isWhole(types[0]) && types[0].Rules == nil; isPlainInteger {
		c.integer = c.args[0].Eval // with it, SUM and AVG skip the conversion to NUMERIC
	}
	for i, x := range c.args {
		switch to := concrete(best.param(i)); to.Kind {
		case asWritten:
		case row.Unknown:
			c.args[i] = c.adopt(x, to)
		default:
			if pgtext.IsVector(x.Type) || x.Type.Kind == row.JSON {
				to.Postgres = x.Type.Postgres
			}
			c.args[i] = c.pgCoerce(x, to)
		}
	}
	c.result = concrete(best.result)
	c.guardInfinity(best)
	return best
}

// resolve binds the arguments of a call, and picks the implementation. It returns nil after an error.
func (b *binder) resolve(e *syntax.Call, f *builtin) (*call, *overload) {
	own := &overload{scalar: f.scalar, aggregate: f.aggregate, set: f.set}
	fitsKSQL := (f.scalar != nil || f.aggregate != nil) && f.takesCount(len(e.Args))
	// A function of release 0.2.0 is checked by ksqlDB's rules even if the number of arguments is wrong for them.
	triesKSQL := f.overloads == nil || !b.scope.postgres() && (fitsKSQL || builtinNamed(e.Name.Text) != nil)
	var c *call
	if triesKSQL {
		var ok bool
		if c, ok = b.arguments(e, f); !ok {
			return nil, nil
		}
		if f.overloads == nil || !b.pgRules(c.args...) {
			c.applyRules()
			return c, own
		}
	} else {
		c = &call{binder: b, e: e, name: strings.ToUpper(e.Name.Text), fail: b.failure(e), args: b.bindAll(e.Args...)}
		if anyBad(c.args...) {
			return nil, nil
		}
	}
	if o := c.applyRules(); o != nil { // a database's type has its own implementation, as money has for SUM
		return c, o
	}
	o := c.choose(f.overloads, c.knownTypes(), costImpossible)
	if o == nil {
		b.refuseAs(codeUndefined, e, "%s does not take (%s); write %s, with casts where the types differ",
			c.name, clipped(pgTypeNames(c.knownTypes())), strings.Join(f.signatures(c.name), " or "))
	}
	return c, o
}

func (f *builtin) takesCount(n int) bool {
	tooFew := n < len(f.takes)-f.optional
	tooMany := n > len(f.takes) && !f.repeats
	return !tooFew && !tooMany
}
