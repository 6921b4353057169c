package expr

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A lambda's body is evaluated over a copy of the row, followed by the parameters and a meter. Nested lambdas append their own, so
// a variable has a fixed distance from the end. Work counts against the row's budget too, since nested loops multiply it.

const (
	maxLambdaDepth = 8
	lambdaCallCost = 16 // in bytes of the budget; each node of the body adds one
	bytesPerCost   = 32 // of the values that a body only reads
)

var (
	lambdas     = &class{name: "a lambda, such as x => x + 1"}
	collections = &class{name: "an ARRAY or a MAP", takes: ofKinds(row.Array, row.Map)}
)

// lambdaScope describes the lambdas that enclose the expression being bound.
type lambdaScope struct {
	slots    []row.Column // after the row; those of meters have no name
	depth    int
	nodes    int
	readsRow bool
}

type lambda struct {
	body        operand
	parameters  int
	cost        uint64
	fail        failure
	interrupted checkpoint.Check
}

// lambda binds an argument as a lambda with the given types of parameters.
func (c *call) lambda(argument int, types ...row.Type) (l lambda) {
	e, ok := c.e.Args[argument].(*syntax.Lambda)
	if !ok || len(e.Parameters) != len(types) {
		c.refuseAs(codeUndefined, c.e.Args[argument], "argument %d of %s has to be a lambda with %s, written (a, …) => result",
			argument+1, c.name, counted(len(types), "parameter"))
		return l
	}
	if c.lambdas == nil {
		defer c.enterLambdas()()
	}
	s := c.lambdas
	if s.depth == maxLambdaDepth {
		c.refuseAs("54001", e, "lambdas can be nested %d deep at most", maxLambdaDepth)
		return l
	}
	outer, nodes, constantBytes := s.slots, s.nodes, c.constantBytes
	for i, name := range e.Parameters {
		if fieldIndex(s.slots[len(outer):], name.Text) >= 0 {
			c.refuse(name.Pos, "the lambda has a parameter %s already", clipped(name.Text))
		}
		s.slots = append(s.slots, row.Column{Name: name.Text, Type: types[i]})
	}
	s.slots, s.depth = append(s.slots, row.Column{}), s.depth+1
	body := c.bind(e.Body)
	s.slots, s.depth = outer, s.depth-1
	cost := uint64(lambdaCallCost + s.nodes - nodes + (c.constantBytes-constantBytes)/bytesPerCost)
	return lambda{body, len(types), cost, c.fail, c.scope.Interrupted}
}

// enterLambdas makes the binder resolve variables, until leave is called.
func (b *binder) enterLambdas() (leave func()) {
	s, resolve := &lambdaScope{readsRow: b.readsRow}, b.scope.Resolve
	if b.scope.Builds != nil {
		b.scope.Builds()
	}
	b.lambdas = s
	b.scope.Resolve = func(e syntax.Expr) (c Compiled, ok bool, err error) {
		s.nodes++
		if literal, is := e.(*syntax.Literal); is {
			b.constantBytes += len(literal.Value.Text)
		}
		if variable, is := e.(*syntax.Variable); is {
			c, ok = s.variable(variable.Name)
		} else if resolve != nil {
			c, ok, err = resolve(e)
			s.readsRow = s.readsRow || ok && !c.Constant
		}
		switch {
		case !ok || err != nil:
		case c.Constant:
			b.constantBytes += len(c.Eval(nil).Text)
		default:
			c.Eval = chargeReads(c.Eval, b.failure(e))
		}
		return c, ok, err
	}
	return func() { b.lambdas, b.scope.Resolve, b.readsRow = nil, resolve, s.readsRow }
}

func (s *lambdaScope) variable(name syntax.Name) (Compiled, bool) {
	for i, slot := range slices.Backward(s.slots) {
		if distance := len(s.slots) - i; name.Matches(slot.Name) {
			return Compiled{Type: slot.Type, Eval: func(r row.Row) row.Value { return r[len(r)-distance] }}, true
		}
	}
	return Compiled{}, false
}

func chargeReads(eval func(row.Row) row.Value, fail failure) func(row.Row) row.Value {
	return func(r row.Row) row.Value {
		if v := eval(r); charge(r, uint64(len(v.Text)/bytesPerCost), fail) {
			return v
		}
		return null
	}
}

// charge uses up some of the budget of a lambda's row, and reports whether any is left.
func charge(r row.Row, cost uint64, fail failure) bool {
	m := &r[len(r)-1]
	if m.Num > MaxRowBytes { // counted where it happened
		return false
	}
	if m.Num += cost; m.Num > MaxRowBytes {
		fail(WhyOverBudget)
	}
	return m.Num <= MaxRowBytes
}

// each calls visit for each element or entry of a collection, with the row for the body. The parameters before skipped are left to
// visit. It reports false if visit did, or if the budget was used up.
func (l *lambda) each(r row.Row, packed string, skipped int, visit func(extended, parameters row.Row) bool) bool {
	extended := make(row.Row, len(r)+l.parameters+1)
	parameters, meter := extended[copy(extended, r):len(extended)-1], &extended[len(extended)-1]
	meter.Text = meterText
	if outer := meterOf(r); outer != nil {
		meter.Num = outer.Num
		defer func() { outer.Num = meter.Num }()
	}
	for packed != "" {
		l.interrupted.Poll()
		for i := skipped; i < len(parameters); i++ {
			parameters[i], packed, _ = row.Next(packed)
		}
		if !charge(extended, l.cost, l.fail) || !visit(extended, parameters) {
			return false
		}
	}
	return !OverBudget(extended)
}
