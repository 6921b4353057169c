package expression

// Expressions compute with floats and times, which cannot stand for every value. So such a value enters an expression as an inexact, which
// ??, ?:, let, lists and maps pass on untouched. Each operand that computes is rewritten to open it, and that is a warning:
//
//	value.n ?? 0       value.n ?? 0              the result has all digits
//	value.n * 2        $open(value.n) * 2        a warning that names value.n
//	float(value.n)     float($open(value.n))     no warning: the user has asked for a float
//
// Integers are exact, and need no inexact. A large one is a warning only where the library converts it to a float.

import (
	"encoding/json"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"time"

	"github.com/expr-lang/expr/ast"

	"github.com/millstream-io/millstream/topology/connect/data"
)

const openName = "$open"

// inexact is a decimal that no float has the digits of, or an infinite date or timestamp.
type inexact struct {
	near   any    // a float64 or a time.Time
	digits string // "" for a time
}

// floatOf returns a float64 if its shortest form is d, and else an inexact.
func floatOf(d data.Decimal) any {
	digits := d.String()
	f, _ := strconv.ParseFloat(digits, 64) // overflow gives infinity
	if len(digits) <= floatDigits {
		return f
	}
	if back, ok := decimalOf(f, d.Scale); ok && back.String() == digits {
		return f
	}
	return inexact{f, digits}
}

// decimalOf converts a number, unless that would lose digits.
func decimalOf(number any, scale int) (d data.Decimal, ok bool) {
	switch n := number.(type) {
	case int:
		d, ok = data.Decimal{Unscaled: big.NewInt(int64(n))}, true
	case float64:
		d, ok = data.ParseDecimal(strconv.FormatFloat(n, 'f', -1, 64))
	case inexact:
		d, ok = data.ParseDecimal(n.digits)
	}
	if !ok {
		return d, false
	}
	return d.Rescaled(scale)
}

// isInfinite recognizes Debezium's numbers for infinite dates and timestamps, in any unit down to microseconds.
func isInfinite(t time.Time) bool {
	const seconds = 9_223_372_036_000
	return t.Unix() > seconds || t.Unix() < -seconds
}

// use is what an expression does with a value.
type use uint8

const (
	computes use = iota
	divides      // it also converts integers to floats
	compares     // which is right for an infinite time
	accepts      // it asks for a float
	prints       // it can take all digits
)

// losses says what opening a value has changed.
type losses struct{ digits, infinity bool }

// open replaces each inexact in x, and copies the lists and maps.
func (l *losses) open(x any, u use) any {
	switch x := x.(type) {
	case inexact:
		if x.digits == "" {
			l.infinity = l.infinity || u != compares
		} else if u == prints {
			return json.Number(x.digits)
		} else {
			l.digits = l.digits || u != accepts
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
	key, source string // the setting, and the text of the operand
	use         use
	left        *operand // of the same operator, if this is the right one
	last        numbers  // of its latest value

	// machine.loaded at its last warnings, so that a loop gives each once.
	lostDigits, lostInfinity int
}

// numbers says what a value has, or the elements of a list.
type numbers struct{ float, largeInteger bool }

func numbersOf(x any) (n numbers) {
	switch x := x.(type) {
	case float64:
		n.float = true
	case int:
		n.largeInteger = x > 1<<53 || x < -1<<53
	case int64: // as from a method of a time
		n.largeInteger = x > 1<<53 || x < -1<<53
	case []any:
		for _, element := range x {
			of := numbersOf(element)
			n = numbers{n.float || of.float, n.largeInteger || of.largeInteger}
		}
	}
	return n
}

// open implements $open.
func (m *machine) open(args ...any) (any, error) {
	x, o := args[0], m.operands[args[1].(int)]
	var lost losses
	if m.hasInexact {
		x = lost.open(x, o.use)
	}
	o.last = numbersOf(x)
	meetsFloat := o.use == divides || o.use == computes && o.last.float || o.left != nil && o.left.last.float
	if lost.digits || o.last.largeInteger && meetsFloat {
		m.warnOfDigits(o)
	}
	if o.left != nil && o.left.last.largeInteger && o.last.float {
		m.warnOfDigits(o.left)
	}
	if lost.infinity && o.lostInfinity != m.loaded {
		o.lostInfinity = m.loaded
		m.warn(fmt.Sprintf("%s has taken an infinite date or timestamp in %.100s for an ordinary one: %s", o.key, o.source, infinityRemedy))
	}
	return x, nil
}

const infinityRemedy = "give such records another result, by testing FIELD > date('9999-12-31') || FIELD < date('0001-01-01') first"

func (m *machine) warnOfDigits(o *operand) {
	if o.lostDigits != m.loaded {
		o.lostDigits = m.loaded
		m.warn(fmt.Sprintf("%s has computed with a number in %.100s that has more digits than a float, so its result may be wrong: "+
			"compute it in SQL, or accept the rounding with float(…) around that number", o.key, o.source))
	}
}

// opening rewrites an expression so that it opens its operands.
type opening struct {
	*machine
	key      string
	sources  map[ast.Node]string // from before any rewriting
	inserted map[ast.Node]bool
}

// passing lists the functions that only move the elements of their first argument, or hand them to a predicate.
var passing = []string{
	"all", "any", "one", "none", "count", "filter", "map", "reduce", "find", "findIndex", "findLast", "findLastIndex",
	"len", "first", "last", "get", "take", "reverse", "concat", "flatten", "keys", "values",
}

var functionUses = map[string]use{
	"float": accepts, "string": prints, "toJSON": prints, "mean": divides, "median": divides, "round": divides, "floor": divides,
	"ceil": divides,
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
		if n.Operator == "-" || n.Operator == "+" {
			o.wrap(&n.Node, computes)
		}
	case *ast.BinaryNode:
		if u, ok := operatorUses[n.Operator]; ok && !isNil(n.Left) && !isNil(n.Right) {
			left := o.wrap(&n.Left, u)
			o.wrap(&n.Right, u).left = left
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

func (o *opening) call(n *ast.CallNode) {
	u := computes
	if method, ok := n.Callee.(*ast.MemberNode); ok {
		if name, ok := method.Property.(*ast.StringNode); ok && slices.Contains(comparingMethods, name.Value) {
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
		case isPredicate && computesResults:
			o.wrap(&predicate.Node, computes).source = o.sources[predicate]
		case isPredicate, i == 0 && (passes || computesResults), n.Name == "concat", n.Name == "reduce":
		default:
			o.wrap(&n.Arguments[i], functionUses[n.Name])
		}
	}
}

// wrap returns the new operand.
func (o *opening) wrap(node *ast.Node, u use) *operand {
	if *node == nil || o.inserted[*node] {
		return &operand{} // which is never used
	}
	o.operands = append(o.operands, &operand{key: o.key, source: o.sources[*node], use: u})
	name := &ast.IdentifierNode{Value: openName}
	call := &ast.CallNode{Callee: name, Arguments: []ast.Node{*node, &ast.IntegerNode{Value: len(o.operands) - 1}}}
	o.inserted[name], o.inserted[call] = true, true
	ast.Patch(node, call)
	return o.operands[len(o.operands)-1]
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
