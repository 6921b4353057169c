package expr

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Function is a user-defined function (UDF) that statements can call. Func creates one.
type Function struct {
	name   string
	f      reflect.Value
	params []goType
	result goType
	err    error      // what is wrong with it
	typed  *Signature // set by Typed, in place of f, params and result
}

// Func makes a Go function callable from SQL. Its parameters and its result are bool, int32, int64, int, float64, string, []byte
// or time.Time, or pointers to them; an error may follow the result. NULL is a nil pointer. For any other parameter, NULL makes
// the result NULL without a call. An error or a panic is a failure, and the result is NULL. f is called for each row,
// concurrently, and must not block.
//
// Check reports problems with name or f.
func Func(name string, f any) Function {
	own := Function{name: name, f: reflect.ValueOf(f)}
	if err := own.inspect(); err != nil {
		own.err = fmt.Errorf("SQL function %q: %w", name, err)
	}
	return own
}

// Name returns the name by which statements call f.
func (f Function) Name() string { return f.name }

// Check reports all problems with a program's user-defined functions.
func Check(own []Function) error {
	var errs []error
	seen := map[string]bool{}
	for _, f := range own {
		name := strings.ToUpper(f.name)
		switch {
		case f.typed != nil:
			continue
		case f.err != nil:
			errs = append(errs, f.err)
		case name == "":
			errs = append(errs, errors.New("a SQL function is empty; make it with Func"))
		case seen[name]:
			errs = append(errs, fmt.Errorf("SQL function %q: it is there twice; names match whatever their case", f.name))
		}
		seen[name] = true
	}
	return errors.Join(errs...)
}

func (f *Function) inspect() (err error) {
	parsed, _ := syntax.ParseExpr(f.name + "()")
	switch call, ok := parsed.(*syntax.Call); {
	case !ok || call.Name.Text != f.name:
		return errors.New("a statement cannot call it; take a name of letters, digits and _ that is no word of SQL")
	case builtinNamed(f.name) != nil:
		return errors.New("a built-in function has this name; take another")
	case f.f.Kind() != reflect.Func || f.f.IsNil():
		return errors.New("it is no Go function")
	}
	t := f.f.Type()
	if t.IsVariadic() {
		return errors.New("it is variadic; give it a fixed number of parameters")
	}
	if t.NumOut() != 1 && (t.NumOut() != 2 || t.Out(1) != reflect.TypeFor[error]()) {
		return errors.New("it has to return one value, or a value and an error")
	}
	f.params = make([]goType, t.NumIn())
	for i := range f.params {
		if f.params[i], err = goTypeOf(t.In(i)); err != nil {
			return fmt.Errorf("parameter %d: %w", i+1, err)
		}
	}
	if f.result, err = goTypeOf(t.Out(0)); err != nil {
		return fmt.Errorf("result: %w", err)
	}
	return nil
}

// builtin describes f like a built-in function.
func (f *Function) builtin() *builtin {
	described := &builtin{names: f.name, about: "A function of this program."}
	var names []string
	for _, p := range f.params {
		takes := &class{name: p.sql.String(), cast: p.sql, takes: func(t row.Type) bool {
			_, ok := converter{how: widening}.step(t, p.sql)
			return ok || t.Kind == row.Numeric && p.sql.Kind == row.Double
		}}
		if p.sql.Kind == row.Timestamp {
			takes = instants
		}
		described.takes, names = append(described.takes, takes), append(names, p.sql.String())
	}
	described.forms = "(" + strings.Join(names, ", ") + ") → " + f.result.sql.String()
	return described
}

// callOwn is never folded, since the function may return something else the next time.
func (b *binder) callOwn(e *syntax.Call, f *Function) Compiled {
	if f.err != nil {
		return b.refuse(e, "%v", f.err)
	}
	c, ok := b.arguments(e, f.builtin())
	if !ok {
		return Compiled{}
	}
	for i, x := range c.args {
		c.args[i] = b.widen(x, f.params[i].sql)
	}
	return Compiled{Type: f.result.sql, Eval: func(r row.Row) row.Value {
		var room [8]reflect.Value
		in := room[:0]
		for i := range c.args {
			v, ok := f.params[i].toGo(c.args[i].Eval(r))
			if !ok {
				return null
			}
			in = append(in, v)
		}
		c.poll()
		out, why := f.run(in)
		if why != "" {
			return c.fail(why)
		}
		return cmp.Or(b.scope.Times, Millis).Fit(f.result.sql, f.result.fromGo(out, c.fail))
	}}
}

// run hides the text of an error or a panic, which may reveal the row.
func (f *Function) run(in []reflect.Value) (out reflect.Value, why string) {
	defer func() {
		if recover() != nil {
			why = "the function panicked"
		}
	}()
	results := f.f.Call(in)
	if len(results) == 2 && !results[1].IsNil() {
		return out, "the function returned an error"
	}
	return results[0], ""
}

// goType is a Go type with its SQL type.
type goType struct {
	sql     row.Type
	plain   reflect.Type // without the pointer
	pointer bool
	in      func(row.Value) any
	out     func(reflect.Value, failure) row.Value
}

func wholeOut(v reflect.Value, _ failure) row.Value { return row.FromInt(v.Int()) }

var goTypes = map[reflect.Type]goType{
	reflect.TypeFor[bool](): {sql: typeBoolean, in: func(v row.Value) any { return v.True() },
		out: func(v reflect.Value, _ failure) row.Value { return row.FromBool(v.Bool()) }},
	reflect.TypeFor[int32](): {sql: typeInt, in: func(v row.Value) any { return int32(v.Int()) }, out: wholeOut},
	reflect.TypeFor[int64](): {sql: typeBigInt, in: func(v row.Value) any { return v.Int() }, out: wholeOut},
	reflect.TypeFor[int]():   {sql: typeBigInt, in: func(v row.Value) any { return int(v.Int()) }, out: wholeOut},
	reflect.TypeFor[float64](): {sql: typeDouble, in: func(v row.Value) any { return v.Float() },
		out: func(v reflect.Value, fail failure) row.Value { return fail.double(v.Float()) }},
	reflect.TypeFor[string](): {sql: typeVarchar, in: func(v row.Value) any { return v.Text },
		out: func(v reflect.Value, fail failure) row.Value { return fail.bounded(v.String()) }},
	reflect.TypeFor[[]byte](): {sql: row.Of(row.Bytes), in: func(v row.Value) any { return []byte(v.Text) },
		out: func(v reflect.Value, fail failure) row.Value { return fail.bounded(string(v.Bytes())) }},
	reflect.TypeFor[time.Time](): {sql: typeTimestamp, in: func(v row.Value) any { return goTime(v) },
		out: func(v reflect.Value, fail failure) row.Value {
			t := v.Interface().(time.Time)
			return fail.timestamp(t.UnixMilli()).AddMicros(int64(t.Nanosecond() / 1000 % 1000))
		}},
}

func goTypeOf(t reflect.Type) (goType, error) {
	plain := t
	if t.Kind() == reflect.Pointer {
		plain = t.Elem()
	}
	g, ok := goTypes[plain]
	if !ok {
		return g, fmt.Errorf("%s has no type in SQL; take bool, int32, int64, int, float64, string, []byte, time.Time or a pointer to one", t)
	}
	g.plain, g.pointer = plain, plain != t
	return g, nil
}

// toGo reports false for a NULL that the type cannot hold.
func (g *goType) toGo(v row.Value) (reflect.Value, bool) {
	switch {
	case !v.Set:
		return reflect.Zero(reflect.PointerTo(g.plain)), g.pointer
	case !g.pointer:
		return reflect.ValueOf(g.in(v)), true
	}
	p := reflect.New(g.plain)
	p.Elem().Set(reflect.ValueOf(g.in(v)))
	return p, true
}

func (g *goType) fromGo(v reflect.Value, fail failure) row.Value {
	if g.pointer && v.IsNil() {
		return null
	}
	return g.out(reflect.Indirect(v), fail)
}
