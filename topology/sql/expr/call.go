package expr

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// class is the set of types that a parameter accepts. NULL fits every class.
type class struct {
	name  string
	takes func(row.Type) bool
	cast  row.Type // what a hint casts to
	word  bool     // a bare word is taken as a text
}

func (c *class) fits(t row.Type) bool { return t.Kind == row.Unknown || c.takes(t) }

func ofKinds(kinds ...row.Kind) func(row.Type) bool {
	return func(t row.Type) bool { return slices.Contains(kinds, t.Kind) }
}

var (
	anything = &class{takes: func(row.Type) bool { return true }}
	scalars  = &class{name: "a value without parts", takes: func(t row.Type) bool { return !t.Nested() }, cast: typeVarchar}
	texts    = &class{name: "VARCHAR", takes: ofKinds(row.Varchar), cast: typeVarchar}
	sizables = &class{name: "VARCHAR or BYTES", takes: ofKinds(row.Varchar, row.Bytes), cast: typeVarchar}
	wholes   = &class{name: "a whole number", takes: isWhole, cast: typeBigInt}
	numbers  = &class{name: "a number", takes: isNumber, cast: typeDouble}
	instants = &class{name: "a TIMESTAMP, a DATE or milliseconds", takes: isInstant, cast: typeTimestamp}
	units    = &class{name: "a unit of time, such as DAYS", takes: ofKinds(row.Varchar), word: true}
)

// builtin is a built-in function or aggregate.
type builtin struct {
	names    string // its spellings, separated by spaces
	forms    string // the text after the name in each signature, separated by "; "
	about    string
	takes    []*class
	optional int  // how many of the last parameters may be left out
	repeats  bool // the last parameter may be given many times

	// At most one of these is set. They are called with arguments that match takes.
	scalar    func(*call) Compiled
	aggregate func(*call) accumulator
	set       func(*call) Set

	// overloads are its meaning in the dialect postgres, and in ksql for the calls that the fields above do not cover.
	overloads   []overload
	volatile    bool // equal arguments may give different results
	withinGroup bool // its first argument is written as WITHIN GROUP (ORDER BY x)
}

// call is a function call during binding.
type call struct {
	*binder
	e    *syntax.Call
	name string // in upper case
	args []operand
	day  bool // an argument was a DATE before it became milliseconds
	fail failure

	result row.Type // of the chosen overload

	integer func(row.Row) row.Value // the only argument before its conversion, if that is a plain integer
}

func (b *binder) call(e *syntax.Call) Compiled {
	f, own := b.scope.lookUp(e.Name), b.scope.own(e.Name)
	switch {
	case f == nil && own < 0:
		return b.unknown(e)
	case f.isAggregate():
		return b.refuseAs(codeGrouping, e,
			"%s is an aggregate: it can stand in the SELECT or HAVING of a query with GROUP BY, and not inside another",
			strings.ToUpper(e.Name.Text))
	case e.Distinct || e.Filter != nil:
		return b.refuse(e, "DISTINCT and FILTER belong to aggregates, and %s is none; leave them out", e.Name.Text)
	case !b.plainCall(e):
		return Compiled{}
	case f.isSet() && (f.scalar == nil || b.scope.postgres()):
		return b.misplacedSet(e)
	case f == nil:
		return b.callOwn(e, &b.scope.Functions[own])
	}
	c, o := b.resolve(e, f)
	if o == nil {
		return Compiled{}
	}
	if o.scalar == nil {
		return b.misplacedSet(e)
	}
	return o.scalar(c)
}

func (b *binder) misplacedSet(e *syntax.Call) Compiled {
	return b.refuseAs(codeUnsupported, e, "%s returns rows: it can stand in a select list or in FROM", strings.ToUpper(e.Name.Text))
}

func (b *binder) unknown(e *syntax.Call) Compiled {
	if name := strings.ToUpper(e.Name.Text); addedNamed[name] != nil {
		return b.refuseAs(codeUndefined, e, "%s is not there yet in the planner of 0.2.0, which compiles this statement", name)
	}
	var known []string
	for _, d := range List(b.scope.Functions) {
		if b.scope.Dialect != "" || addedNamed[d.Name] == nil {
			known = append(known, strings.ToLower(d.Name))
		}
	}
	hint := syntax.DidYouMean(e.Name.Text, known)
	if count := syntax.DidYouMean(e.Name.Text, []string{"count"}); count != "" && len(e.Args) == 0 { // only COUNT takes *
		hint = count
	}
	if hint == "" {
		hint = "; SHOW FUNCTIONS lists them"
	}
	return b.refuseAs(codeUndefined, e, "there is no function %s%s", clipped(e.Name.Text), hint)
}

// arguments binds the arguments of a call, and checks them against the parameters of f.
func (b *binder) arguments(e *syntax.Call, f *builtin) (c *call, ok bool) {
	c = &call{binder: b, e: e, name: strings.ToUpper(e.Name.Text), fail: b.failure(e)}
	if n := len(e.Args); !f.takesCount(n) {
		b.refuseAs(codeUndefined, e, "%s does not take %s; write %s",
			c.name, counted(n, "argument"), strings.Join(f.signatures(c.name), " or "))
		return nil, false
	}
	for i, arg := range e.Args {
		wanted := f.takes[min(i, len(f.takes)-1)]
		if word, ok := arg.(*syntax.ColumnRef); ok && wanted.word && word.Of.Text == "" {
			arg = &syntax.Literal{Pos: word.Pos, Type: typeVarchar, Value: row.FromText(word.Name.Text)}
		}
		if wanted == lambdas { // the function binds it, with the types of its parameters
			arg = &syntax.Literal{Pos: arg.Position()}
		}
		x := b.bind(arg)
		if wanted.cast.Kind != row.Unknown && wanted != scalars {
			x = b.expect(x, wanted.cast)
		}
		if wanted == numbers && x.Type.Kind == row.Numeric && f.overloads == nil {
			x = b.pgCoerce(x, typeDouble)
		}
		if !x.bad() && !wanted.fits(x.Type) && (f.overloads == nil || !pgOnly(x.Type)) {
			hint := castHint(shown(arg), x.Type, wanted.cast)
			x.Compiled = b.refuseAs(codeUndefined, arg, "argument %d of %s has to be %s, not %s%s",
				i+1, c.name, wanted.name, x.Type, hint)
		}
		if wanted == instants && !x.bad() {
			c.day = c.day || x.Type.Kind == row.Date
			x = b.instant(x)
		}
		c.args = append(c.args, x)
	}
	return c, !anyBad(c.args...)
}

func counted(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// values holds the arguments of a call for one row. It is an array so that it stays on the stack. An omitted argument is NULL.
type values [4]row.Value

// strict applies f to the arguments. The result is NULL if any argument is.
func (c *call) strict(t row.Type, f func(values) row.Value) Compiled {
	args := c.args
	f = c.keepingInfinity(f)
	return c.fold(t, func(r row.Row) row.Value {
		var a values
		bytes := 0
		for i := range args {
			if a[i] = args[i].Eval(r); !a[i].Set {
				return null
			}
			bytes += len(a[i].Text)
		}
		if bytes > shortBytes && !c.admits(bytes) {
			return null
		}
		return f(a)
	}, args...)
}

// The bounds of the caches for patterns and zones that come from rows.
const (
	maxPatternBytes = 8 << 10
	keptPatterns    = 32
	keptZones       = 1024
)

// prepared compiles the text of an argument. A constant is compiled now, and rejected if it is invalid. Texts from rows are
// compiled as they arrive, and at most kept of them are cached. For an invalid text, get reports the failure and returns false.
func prepared[T any](b *binder, x operand, what string, kept int64, compile func(string) (T, error)) (get func(string) (T, bool), ok bool) {
	bounded := func(text string) (t T, err error) {
		if len(text) > maxPatternBytes {
			return t, errPatternBytes
		}
		b.poll()
		return compile(text)
	}
	if x.Constant && x.Eval(nil).Set {
		t, err := bounded(x.Eval(nil).Text)
		if err != nil {
			b.refuseAs(cmp.Or(sqlstate.Of(err.Error()), SQLState("the text is no "+what)), x.e, "%s is no %s: %v", shown(x.e), what, err)
		}
		return func(string) (T, bool) { return t, true }, err == nil && b.hold(x.e, preparedBytes(t, x.Eval(nil).Text))
	}
	var known sync.Map
	var count, cachedBytes atomic.Int64
	fail, why := b.failure(x.e), "the text is no "+what
	return func(text string) (T, bool) {
		if t, ok := known.Load(text); ok {
			return t.(T), true
		}
		text = strings.Clone(text) // it is a substring of a whole record
		t, err := bounded(text)
		if err != nil {
			fail(withLimit(why, err))
			return t, false
		}
		if count.Add(1)%kept == 0 {
			b.scope.Memory.release(cachedBytes.Swap(0))
			known.Clear()
		}
		if bytes := preparedBytes(t, text); b.scope.Memory.reserve(bytes) {
			known.Store(text, t)
			cachedBytes.Add(bytes)
		}
		return t, true
	}, true
}
