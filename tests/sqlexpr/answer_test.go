package sqlexpr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// answer is the type of a result and its rows as text, or "error" and a SQLSTATE.
type answer struct{ typ, text string }

const nullText = "∅"

func (a answer) String() string {
	return a.typ + " «" + strings.ReplaceAll(a.text, "\n", "↵") + "»"
}

func (a answer) failed() bool { return a.typ == "error" }

// near allows floating-point results to differ in their last digits, as mathematical libraries and orders of summation do.
func (a answer) near(b answer) bool {
	f, errA := strconv.ParseFloat(a.text, 64)
	g, errB := strconv.ParseFloat(b.text, 64)
	tolerance := map[string]float64{"double precision": 1e-9, "real": 1e-5}[a.typ]
	return a == b || a.typ == b.typ && errA == nil && errB == nil && math.Abs(f-g) < tolerance*max(math.Abs(f), 1)
}

// evaluator computes Millstream's answers.
type evaluator struct {
	scope   expr.Scope
	failure string // the first
}

func newEvaluator(t testing.TB, zone string) *evaluator {
	location, err := pgtext.Zone(zone)
	if err != nil {
		t.Fatal(err)
	}
	v := &evaluator{scope: expr.Scope{Dialect: syntax.Postgres, Zone: location, Times: expr.Micros}}
	v.scope.Failed = func(_ syntax.Pos, why string) { v.failure = cmp.Or(v.failure, why) }
	return v
}

// unfolded returns a scope in which casts are not constant, so that they take the paths of columns.
func (v *evaluator) unfolded() expr.Scope {
	s := v.scope
	s.Resolve = func(e syntax.Expr) (expr.Compiled, bool, error) {
		if _, ok := e.(*syntax.Cast); !ok {
			return expr.Compiled{}, false, nil
		}
		c, err := expr.Bind(e, v.scope)
		return expr.Compiled{Type: c.Type, Eval: c.Eval}, true, err
	}
	return s
}

func refusal(err error) answer { return answer{"error", cmp.Or(syntax.Errors(err)[0].Code, "42601")} }

func (v *evaluator) ask(text string, s expr.Scope) answer {
	e, err := syntax.ParseExprDialect(text, syntax.Postgres)
	if err != nil {
		return refusal(err)
	}
	if call, ok := e.(*syntax.Call); ok && s.IsSetReturning(call.Name.Text) {
		return v.askSet(call, s)
	}
	c, err := expr.Bind(e, s)
	if err != nil {
		return refusal(err)
	}
	return v.answer(c.Type, c.Eval(nil))
}

func (v *evaluator) askSet(call *syntax.Call, s expr.Scope) answer {
	set, err := expr.BindSet(call, s)
	if err != nil {
		return refusal(err)
	}
	var values, records row.Row
	for next, out := set.Open(nil), make(row.Row, len(set.Columns)); len(values) < maxRows && next(out); {
		values, records = append(values, out[0]), append(records, row.Pack(out...))
	}
	if len(set.Columns) > 1 {
		return v.answer(row.Type{Kind: row.Struct, Fields: set.Columns, Postgres: "record"}, records...)
	}
	return v.answer(set.Columns[0].Type, values...)
}

const maxRows = 20

func (v *evaluator) answer(t row.Type, values ...row.Value) answer {
	if why := v.failure; why != "" {
		v.failure = ""
		return answer{"error", expr.SQLState(why)}
	}
	texts := slices.Repeat([]string{nullText}, len(values))
	for i, value := range values {
		if value.Set {
			texts[i] = string(pgtext.Append(nil, t, value, v.scope.Zone))
		}
	}
	return answer{strings.Replace(pgtext.TypeName(t), "unknown", "text", 1), strings.Join(texts, " ¦ ")}
}

// oracle is a session of PostgreSQL.
type oracle struct {
	t     *testing.T
	conn  *pgconn.PgConn
	types map[uint32]string
}

func newOracle(t *testing.T) *oracle {
	conn, err := pgconn.Connect(t.Context(), servers.Postgres(t).URL())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	o := &oracle{t, conn, map[uint32]string{pgtype.TextOID: "text"}}
	o.setZone("UTC")
	return o
}

func (o *oracle) setZone(zone string) {
	if a := o.ask("set_config('timezone', '" + zone + "', false)"); a.failed() {
		o.t.Fatal(zone, a)
	}
}

func (o *oracle) ask(selected string) answer {
	reader := o.conn.ExecParams(o.t.Context(), fmt.Sprintf("SELECT %s LIMIT %d", selected, maxRows), nil, nil, nil, nil)
	fields := slices.Clone(reader.FieldDescriptions())
	result := reader.Read()
	if refused, ok := errors.AsType[*pgconn.PgError](result.Err); ok {
		return answer{"error", refused.Code}
	} else if result.Err != nil {
		o.t.Fatal(selected, result.Err)
	}
	texts := slices.Repeat([]string{nullText}, len(result.Rows))
	for i, r := range result.Rows {
		if r[0] != nil {
			texts[i] = string(r[0])
		}
	}
	oid := fields[0].DataTypeOID
	if o.types[oid] == "" {
		o.types[oid] = o.ask(fmt.Sprintf("format_type(%d, NULL)", oid)).text
	}
	return answer{o.types[oid], strings.Join(texts, " ¦ ")}
}

// Goal: the comparison finds another type, scale or value. Method: pairs that differ in one of them, and one that is near.
func TestNearControl(t *testing.T) {
	double := func(text string) answer { return answer{"double precision", text} }
	for _, pair := range [][2]answer{
		{{"integer", "1"}, {"bigint", "1"}}, {{"numeric", "1.0"}, {"numeric", "1.00"}}, {{"error", "22012"}, {"error", "22003"}},
		{double("1"), double("1.000001")}, {double("NaN"), double("1")}, {double("Infinity"), double("1")}, {double(nullText), double("0")},
	} {
		if pair[0].near(pair[1]) {
			t.Errorf("%v is taken for %v", pair[0], pair[1])
		}
	}
	if !double("0.3").near(double("0.30000000000000004")) {
		t.Error("the last digit counts")
	}
}
