package expression

// Expressions compute with floats and times, which cannot stand for every value. So such a value enters an expression as an inexact, which
// ??, ?:, let, lists and maps pass on untouched. Each operand that computes is rewritten to open it, and that is a warning:
//
//	value.n ?? 0       value.n ?? 0              a warning only if the field's type loses digits
//	value.n * 2        $open(value.n) * 2        a warning that names value.n
//	float(value.n)     float($open(value.n))     no warning: the user has asked for a float
//
// Integers are exact, and need no inexact. A large one is a warning only where the library converts it to a float, or
// overflows. Rounding keeps the order of numbers, so a comparison is a warning only if it finds two floats equal.

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/expr-lang/expr/ast"

	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	openName = "$open"

	keptDigits = 15  // a float64 keeps any number with so many significant digits,
	keptLength = 300 // unless it is so long that its exponent may be out of range
	mostDigits = 17  // of the shortest form of a float64
)

// inexact is a decimal that no float has the digits of, or an infinite date or timestamp.
type inexact struct {
	near   any    // a float64 or a time.Time
	digits string // "" for a time
}

// floatOf returns a float64 if its shortest form is d, and else an inexact.
func floatOf(d data.Decimal) any {
	digits := d.String()
	f, _ := strconv.ParseFloat(digits, 64)                   // overflow gives infinity
	if size := math.Abs(f); size >= 1<<53 && size <= 1<<64 { // as an integer, such a float has other digits than its shortest form
		return inexact{f, digits}
	}
	significant := strings.Trim(digits, "-0.")
	count := len(significant) - strings.Count(significant, ".")
	if count <= keptDigits && len(digits) < keptLength {
		return f
	}
	if count <= mostDigits && strings.Trim(strconv.FormatFloat(f, 'f', -1, 64), "-0.") == significant {
		return f
	}
	return inexact{f, digits}
}

// isInfinite recognizes Debezium's numbers for infinite dates and timestamps, in any unit down to microseconds.
func isInfinite(t time.Time) bool {
	const seconds = 9_223_372_036_000
	return t.Unix() > seconds || t.Unix() < -seconds
}

// use is what an expression does with a value.
type use uint8

const (
	computes  use = iota
	divides       // it also converts integers to floats
	compares      // which is right for an infinite time
	searches      // like compares, on the right of in
	truncates     // to an integer
	negates       // or takes the absolute value
	sums          // the elements of a list
	adds          // the results of the predicate of sum
	restarts      // the list that such a predicate gets; it is not opened
	accepts       // it asks for a float
	prints        // it can take all digits
)

// losses says what opening a value has changed.
type losses struct{ digits, infinity bool }

// open replaces each inexact in x, and copies the lists and maps.
func (l *losses) open(x any, u use) any {
	switch x := x.(type) {
	case inexact:
		if x.digits == "" {
			l.infinity = l.infinity || u != compares && u != searches
		} else if u == prints {
			return json.Number(x.digits)
		} else {
			l.digits = l.digits || u != accepts && u != compares && u != searches
		}
		return x.near
	case []any:
		out := make([]any, len(x))
		for i, element := range x {
			out[i] = l.open(element, u)
		}
		return out
	case map[string]any:
		out := make(map[string]any, len(x))
		for name, member := range x {
			out[name] = l.open(member, u)
		}
		return out
	}
	return x
}

// operand is a place at which an expression opens a value.
type operand struct {
	key, source          string // the setting, and the text of the operand
	use                  use
	isLiteral, meansText bool                  // see opening.meansText
	cut                  func(float64) float64 // if its fraction is cut off
	isSorted             bool                  // it is a list that is sorted, or a key to sort by
	last                 any                   // its latest value before it was opened, or its literal
	completes            *operation            // if it is the last of the two operands that is opened
	sum                  *total                // for adds and restarts

	// machine.loaded at its last warnings, so that a loop gives each once.
	lostDigits, lostInfinity, overflowed, tookText int
}

// operation is a binary operator with its operands.
type operation struct {
	operator    string
	left, right *operand
}

// total follows a sum for as long as it is an integer.
type total struct {
	n       int64
	isFloat bool
}

// add reports whether the sum overflows.
func (t *total) add(x any) bool {
	n, ok := integerOf(x)
	t.isFloat = t.isFloat || !ok
	was := t.n
	t.n += n
	return !t.isFloat && overflows("+", was, n)
}

func overflows(operator string, a, b int64) bool {
	switch operator {
	case "+":
		return (a+b > a) != (b > 0)
	case "-":
		return (a-b < a) != (b > 0)
	case "*":
		return a != 0 && (a*b/a != b || a == -1 && b == math.MinInt64)
	}
	return false
}

func integerOf(x any) (int64, bool) {
	if n, ok := x.(int); ok {
		return int64(n), true
	}
	n, ok := x.(int64) // as from a method of a time
	return n, ok
}

// nearest returns the float that the library takes for a number.
func nearest(x any) (float64, bool) {
	if n, ok := integerOf(x); ok {
		return float64(n), true
	}
	if special, ok := x.(inexact); ok {
		x = special.near
	}
	f, ok := x.(float64)
	return f, ok
}

// numbers says what a value has, or the elements of a list. No float equals a large integer.
type numbers struct{ float, largeInteger bool }

func numbersOf(x any) (n numbers) {
	if i, ok := integerOf(x); ok {
		return numbers{largeInteger: float64(i) >= math.MaxInt64 || int64(float64(i)) != i}
	}
	list, _ := x.([]any)
	for _, element := range list {
		of := numbersOf(element)
		n = numbers{n.float || of.float, n.largeInteger || of.largeInteger}
	}
	_, isFloat := nearest(x)
	n.float = n.float || isFloat
	return n
}

// ties reports whether a has a number that is rounded, and then equals its counterpart in b.
func ties(a, b any) bool {
	switch a := a.(type) {
	case []any:
		other, _ := b.([]any)
		for i := 0; i < len(a) && len(a) == len(other); i++ {
			if ties(a[i], other[i]) {
				return true
			}
		}
		return false
	case map[string]any:
		other, _ := b.(map[string]any)
		if len(a) != len(other) {
			return false
		}
		for name, member := range a {
			if ties(member, other[name]) {
				return true
			}
		}
		return false
	}
	x, isNumber := nearest(a)
	if y, ok := nearest(b); !isNumber || !ok || x != y {
		return false
	}
	_, isInexact := a.(inexact)
	return isInexact && a != b || numbersOf(a).largeInteger && numbersOf(b).float
}

// check warns of what an operator loses by the values of both operands.
func (m *machine) check(op *operation) {
	m.checkText(op)
	l, r := op.left, op.right
	if l.use == compares {
		if areNearlyEqual(l.last, r.last) {
			m.warnOfRounding(l.key)
		}
		candidates, isList := r.last.([]any)
		if op.operator != "in" || !isList {
			candidates = []any{r.last}
		}
		for _, x := range candidates {
			if ties(l.last, x) {
				m.warnOfDigits(l)
			} else if ties(x, l.last) {
				m.warnOfDigits(r)
			}
		}
		return
	}
	for _, pair := range [...][2]*operand{{l, r}, {r, l}} {
		if numbersOf(pair[0].last).largeInteger && (l.use == divides || numbersOf(pair[1].last).float) {
			m.warnOfDigits(pair[0])
		}
	}
	a, isInteger := countOf(l.last)
	b, areIntegers := countOf(r.last)
	if isInteger && areIntegers && overflows(op.operator, a, b) {
		m.warnOfOverflow(l)
	} else if op.operator == "-" && areTooFarApart(l.last, r.last) && l.overflowed != m.loaded {
		l.overflowed = m.loaded
		m.warn(l.key + " has subtracted times that are more than 292 years apart, so its result may be wrong: subtract their Unix() " +
			"seconds, or compare the times themselves")
	}
}

// countOf is integerOf that also takes the nanoseconds of a duration.
func countOf(x any) (int64, bool) {
	if d, ok := x.(time.Duration); ok {
		return int64(d), true
	}
	return integerOf(x)
}

// areTooFarApart reports whether the difference of two times exceeds the 292 years of a duration.
func areTooFarApart(a, b any) bool {
	to, isTime := a.(time.Time)
	from, areTimes := b.(time.Time)
	return isTime && areTimes && !from.Add(to.Sub(from)).Equal(to)
}

// leavesIntegers reports whether sum, int, abs or a minus sign gives a number that no integer can hold.
func (o *operand) leavesIntegers(x any) bool {
	switch o.use {
	case sums:
		list, _ := x.([]any)
		return slices.ContainsFunc(list, new(total).add)
	case adds:
		return o.sum.add(x)
	case negates:
		n, isInteger := countOf(x)
		return isInteger && n == math.MinInt64
	}
	return o.use == truncates && !fits(x, data.TypeInt64)
}

// open implements $open.
func (m *machine) open(args ...any) (any, error) {
	x, o := args[0], m.operands[args[1].(int)]
	if o.use == restarts {
		*o.sum = total{}
		return x, nil
	}
	if o.last = x; o.completes != nil {
		m.check(o.completes)
	}
	if o.cut != nil && isNearlyWhole(x, o.cut) {
		m.warnOfRounding(o.key)
	}
	if o.isSorted {
		m.checkSorted(o)
	}
	var lost losses
	if _, isMap := x.(map[string]any); m.hasInexact && (!isMap || o.use != searches) { // in sees only the names of a map
		x = lost.open(x, o.use)
	}
	if o.use == divides || o.use == computes || o.use == sums {
		n := numbersOf(x)
		lost.digits = lost.digits || n.largeInteger && (n.float || o.use == divides)
	}
	if lost.digits {
		m.warnOfDigits(o)
	}
	if o.leavesIntegers(x) {
		m.warnOfOverflow(o)
	}
	if lost.infinity && o.lostInfinity != m.loaded {
		o.lostInfinity = m.loaded
		m.warn(fmt.Sprintf("%s has taken an infinite date or timestamp in %.100s for an ordinary one: %s", o.key, o.source, infinityRemedy))
	}
	return x, nil
}

const infinityRemedy = "give such records another result, by testing FIELD != nil && (FIELD > date('9999-12-31') || " +
	"FIELD < date('0001-01-01')) first"

const floatRemedy = "accept the rounding with float(…) around that number, or with float(… ?? 0) if it may be nil"

func (m *machine) warnOfOverflow(o *operand) {
	if o.overflowed != m.loaded {
		o.overflowed = m.loaded
		m.warn(fmt.Sprintf("%s has overflowed an integer of 64 bits with %.100s, so its result may be wrong: compute it in SQL as a "+
			"DECIMAL, or %s", o.key, o.source, floatRemedy))
	}
}

func (m *machine) warnOfDigits(o *operand) {
	if o.lostDigits != m.loaded {
		o.lostDigits = m.loaded
		m.warn(fmt.Sprintf("%s has computed with a number in %.100s that has more digits than a float, so its result may be wrong: "+
			"compute it in SQL, or %s", o.key, o.source, floatRemedy))
	}
}

// opening rewrites an expression so that it opens its operands.
type opening struct {
	*machine
	key     string
	sources map[ast.Node]string // from before any rewriting
	texts   map[ast.Node]bool   // the results of meansText, likewise
}

// passing lists the functions that only move the elements of their first argument, or hand them to a predicate.
var passing = []string{
	"all", "any", "one", "none", "count", "filter", "map", "reduce", "find", "findIndex", "findLast", "findLastIndex",
	"len", "first", "last", "get", "take", "reverse", "concat", "flatten", "keys", "values",
}

var functionUses = map[string]use{
	"float": accepts, "string": prints, "toJSON": prints, "mean": divides, "median": divides, "round": divides, "floor": divides,
	"ceil": divides, "int": truncates, "sum": sums, "type": compares, "abs": negates,
}

var operatorUses = map[string]use{
	"+": computes, "-": computes, "*": computes, "%": computes, "..": computes, "/": divides, "**": divides, "^": divides,
	"==": compares, "!=": compares, "<": compares, "<=": compares, ">": compares, ">=": compares, "in": compares,
}

var comparingMethods = []string{"Before", "After", "Equal", "Compare"}

// visit is called for each node after its children, and before metering. Whatever it leaves out rejects a float and a time too.
func (o *opening) visit(node ast.Node) {
	switch n := node.(type) {
	case *ast.UnaryNode:
		switch n.Operator {
		case "-":
			o.wrap(&n.Node, negates)
		case "+":
			o.wrap(&n.Node, computes)
		}
	case *ast.BinaryNode:
		if u, ok := operatorUses[n.Operator]; ok && !isNil(n.Left) && !isNil(n.Right) {
			o.binary(n, u)
		}
	case *ast.MemberNode:
		if _, isName := n.Property.(*ast.StringNode); !isName {
			o.wrap(&n.Property, computes)
		}
	case *ast.SliceNode:
		o.wrap(&n.From, computes)
		o.wrap(&n.To, computes)
	case *ast.CallNode:
		o.call(n)
	case *ast.BuiltinNode:
		o.builtin(n)
	}
}

func (o *opening) binary(n *ast.BinaryNode, u use) {
	_, endsInLiteral := literalOf(n.Right)
	op := &operation{operator: n.Operator}
	if endsInLiteral {
		op.left, op.right = o.insert(&n.Left, u), o.wrap(&n.Right, u)
		op.left.completes = op
		return
	}
	op.left = o.wrap(&n.Left, u)
	if n.Operator == "in" {
		u = searches
	}
	op.right = o.insert(&n.Right, u)
	op.right.completes = op
}

func (o *opening) call(n *ast.CallNode) {
	u := computes
	if method, ok := n.Callee.(*ast.MemberNode); ok {
		name, _ := method.Property.(*ast.StringNode)
		if name != nil && name.Value == "Sub" && len(n.Arguments) == 1 {
			op := &operation{"-", o.insert(&method.Node, u), o.insert(&n.Arguments[0], u)}
			op.left.completes = op // the library evaluates arguments before their method
			return
		} else if name != nil && slices.Contains(comparingMethods, name.Value) {
			u = compares
		}
		o.wrap(&method.Node, u)
	}
	for i := range n.Arguments {
		o.wrap(&n.Arguments[i], u)
	}
}

func (o *opening) builtin(n *ast.BuiltinNode) {
	passes := slices.Contains(passing, n.Name)
	computesResults := (n.Name == "sum" || n.Name == "sortBy") && len(n.Arguments) > 1 // those of its predicate
	for i := range n.Arguments {
		switch predicate, isPredicate := n.Arguments[i].(*ast.PredicateNode); {
		case isPredicate && computesResults && n.Name == "sum":
			list, term := o.insert(&n.Arguments[0], restarts), o.insert(&predicate.Node, adds)
			list.sum = &total{}
			term.sum, term.source = list.sum, o.sources[predicate]
		case isPredicate && (computesResults || n.Name == "groupBy"):
			key := o.wrap(&predicate.Node, computes)
			key.source, key.meansText, key.isSorted = o.sources[predicate], o.texts[predicate], n.Name == "sortBy"
		case isPredicate, i == 0 && (passes || computesResults), n.Name == "concat", n.Name == "reduce":
		default:
			argument := o.wrap(&n.Arguments[i], functionUses[n.Name])
			argument.isSorted, argument.cut = n.Name == "sort" && i == 0, cuts[n.Name]
		}
	}
}

func literalOf(node ast.Node) (value any, ok bool) {
	switch n := node.(type) {
	case *ast.IntegerNode:
		return n.Value, true
	case *ast.FloatNode:
		return n.Value, true
	case *ast.StringNode:
		return n.Value, true
	case nil, *ast.BoolNode, *ast.NilNode:
		return nil, true
	}
	return nil, false
}

// wrap returns the new operand. A literal needs no opening, unless it may not fit an integer.
func (o *opening) wrap(node *ast.Node, u use) *operand {
	if value, ok := literalOf(*node); ok && u != truncates {
		return &operand{key: o.key, source: o.sources[*node], use: u, isLiteral: true, last: value}
	}
	return o.insert(node, u)
}

func (o *opening) insert(node *ast.Node, u use) *operand {
	_, isLiteral := literalOf(*node)
	added := &operand{key: o.key, source: o.sources[*node], use: u, isLiteral: isLiteral, meansText: o.texts[*node]}
	o.operands = append(o.operands, added)
	name := &ast.IdentifierNode{Value: openName}
	call := &ast.CallNode{Callee: name, Arguments: []ast.Node{*node, &ast.IntegerNode{Value: len(o.operands) - 1}}}
	ast.Patch(node, call)
	return added
}

// sourceOf names a field as it is written, and anything else by its place, since its parts are rewritten already.
func (o *opening) sourceOf(node ast.Node) string {
	switch n := node.(type) {
	case *ast.IdentifierNode, *ast.PointerNode:
		return n.String()
	case *ast.PredicateNode:
		return o.sources[n.Node]
	case *ast.ChainNode:
		return o.sources[n.Node]
	case *ast.MemberNode:
		if name, ok := n.Property.(*ast.StringNode); ok {
			return o.sources[n.Node] + "." + name.Value
		}
		return o.sources[n.Node] + "[…]"
	case *ast.BinaryNode:
		if n.Operator == "??" {
			return o.sources[n.Left]
		}
	}
	return fmt.Sprintf("the result at character %d", node.Location().From+1)
}

func isNil(node ast.Node) bool {
	_, ok := node.(*ast.NilNode)
	return ok
}
