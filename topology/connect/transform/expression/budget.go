package expression

import (
	"errors"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/expr-lang/expr"
	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/builtin"
	"github.com/expr-lang/expr/vm/runtime"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// Each operand and result is charged by its size. The library's own limit is off: it does not bound loops over a record, and counts a
// byte of text like an element of a range, so that no value suits both.
const (
	fullBudget = 64 << 20 // for all expressions of a transform on one record
	valueCost  = 32       // of any value, in addition to the bytes of a text
	fullRanges = 1 << 20  // the elements of all ranges of one expression
	spendName  = "$spend"
	rangeName  = "$range"
)

var errBudget = errors.New("it takes too much time or memory for this record: loop less, or over less")

// budget is the remaining cost that a record may incur.
type budget struct {
	left     int
	elements int // that ranges may still have
}

func (b *budget) pay(n int) error {
	b.left -= n
	if b.left < 0 {
		return errBudget
	}
	return nil
}

// makeRange is the operator `..`.
func (b *budget) makeRange(args ...any) (any, error) {
	from, to := runtime.ToInt(args[0]), runtime.ToInt(args[1])
	if to < from {
		return []int{}, nil
	}
	if uint(to-from) >= uint(b.elements) { // as an int, the difference may overflow
		return nil, b.pay(b.left + 1)
	}
	b.elements -= to - from + 1
	return runtime.MakeRange(from, to), nil
}

func (b *budget) spend(x any) error { return b.weigh(x, 0) }

func (b *budget) weigh(x any, depth int) error {
	if depth > 2*data.MaxDepth {
		return b.pay(fullBudget)
	}
	err := b.pay(valueCost + depth) // toJSON indents
	if number, ok := x.(inexact); ok {
		return b.pay(len(number.digits))
	}
	switch r := reflect.ValueOf(x); r.Kind() {
	case reflect.String:
		return b.pay(r.Len())
	case reflect.Slice, reflect.Array:
		for i := 0; i < r.Len() && err == nil; i++ {
			err = b.weigh(r.Index(i).Interface(), depth+1)
		}
	case reflect.Map:
		for entries := r.MapRange(); err == nil && entries.Next(); {
			err = errors.Join(b.weigh(entries.Key().Interface(), depth+1), b.weigh(entries.Value().Interface(), depth+1))
		}
	}
	return err
}

// prepaid lists the functions whose result can be much larger than their arguments, with their maximum cost.
var prepaid = map[string]func(args []any) int{
	"replace": func(args []any) int { return (strings.Count(text(args, 0), text(args, 1)) + 1) * len(text(args, 2)) },
	"split":   func(args []any) int { return strings.Count(text(args, 0), text(args, 1)) * valueCost },
	"join": func(args []any) int {
		if list := reflect.ValueOf(args[0]); list.Kind() == reflect.Slice {
			return list.Len() * len(text(args, 1))
		}
		return 0
	},
	"splitAfter": func(args []any) int { return strings.Count(text(args, 0), text(args, 1)) * valueCost },
	"fromJSON":   func(args []any) int { return len(text(args, 0)) * 8 },
	"trim":       func(args []any) int { return len(text(args, 0)) * len(text(args, 1)) / 16 },
	"uniq": func(args []any) int { // it compares all pairs
		if list := reflect.ValueOf(args[0]); list.Kind() == reflect.Slice {
			return list.Len() * list.Len() * 4
		}
		return 0
	},
}

func text(args []any, i int) (s string) {
	if i < len(args) {
		s, _ = args[i].(string)
	}
	return s
}

// functions returns the functions that metering inserts calls to.
func (b *budget) functions(fromJSON func(...any) (any, error)) []expr.Option {
	options := []expr.Option{expr.Function(spendName, func(args ...any) (any, error) {
		if len(args) > 1 {
			return args[0], b.pay(valueCost + len(text(args, 0))*args[1].(int))
		}
		return args[0], b.spend(args[0])
	}), expr.Function(rangeName, b.makeRange)}
	for name, cost := range prepaid {
		call := withoutLimit(builtin.Builtins[builtin.Index[name]])
		if name == "fromJSON" {
			call = fromJSON
		}
		options = append(options, expr.Function("$"+name, func(args ...any) (any, error) {
			if err := b.pay(cost(args)); err != nil {
				return nil, err
			}
			return call(args...)
		}))
	}
	return options
}

// withoutLimit gives one form to the library's functions, of which some take its limit of memory.
func withoutLimit(f *builtin.Function) func(...any) (any, error) {
	if f.Safe == nil {
		return f.Func
	}
	return func(args ...any) (any, error) {
		result, _, err := f.Safe(math.MaxInt, args...)
		return result, err
	}
}

// metering rewrites an expression so that it charges the budget, and collects the names in it.
type metering struct {
	names map[string]bool
	steps func(pattern string) int // the steps that a pattern may take for each byte; nil means its length
	opens *opening                 // may be nil
	seen  map[ast.Node]bool
	err   error
}

// Visit is called for each node after its children.
func (m *metering) Visit(node *ast.Node) {
	if isInserted(*node) {
		return
	}
	isNew := !m.seen[*node] // a < b < c has the same b twice, whose parts must be rewritten once
	m.seen[*node] = true
	if m.opens != nil {
		source, isText := m.opens.sources[*node], m.opens.texts[*node]
		if isNew {
			source, isText = m.opens.sourceOf(*node), m.opens.meansText(*node)
			m.opens.sources[*node] = source
			m.opens.visit(*node)
		}
		defer func() { m.opens.sources[*node], m.opens.texts[*node] = source, isText }() // the node may be replaced by then
	}
	if isNew {
		m.rewriteParts(*node)
	}
	switch n := (*node).(type) {
	case *ast.ArrayNode, *ast.MapNode:
		pay(node)
	case *ast.BinaryNode:
		if n.Operator == ".." {
			ast.Patch(node, &ast.CallNode{Callee: &ast.IdentifierNode{Value: rangeName}, Arguments: []ast.Node{n.Left, n.Right}})
		}
	case *ast.BuiltinNode:
		if prepaid[n.Name] != nil {
			ast.Patch(node, &ast.CallNode{Callee: &ast.IdentifierNode{Value: "$" + n.Name}, Arguments: n.Arguments})
		}
	}
}

// isInserted recognizes a call that rewriting has added, and its name, which has no place in the source.
func isInserted(node ast.Node) bool {
	if call, ok := node.(*ast.CallNode); ok {
		node = call.Callee
	}
	name, ok := node.(*ast.IdentifierNode)
	return ok && strings.HasPrefix(name.Value, "$") && name.Location().To == 0
}

func (m *metering) rewriteParts(node ast.Node) {
	switch n := node.(type) {
	case *ast.IdentifierNode:
		m.names[n.Value] = true
		if strings.HasPrefix(n.Value, "$") {
			m.err = errors.New("names that begin with $ are not there: use value, key, headers, topic, partition, offset and timestamp")
		}
	case *ast.BinaryNode:
		m.binary(n)
	case *ast.PredicateNode:
		pay(&n.Node)
	case *ast.SliceNode:
		payText(&n.Node, 1)
	case *ast.MemberNode:
		if _, isName := n.Property.(*ast.StringNode); !isName {
			pay(&n.Property)
		}
	case *ast.CallNode:
		payAll(n.Arguments)
	case *ast.BuiltinNode:
		if n.Name == "len" && len(n.Arguments) == 1 {
			payText(&n.Arguments[0], 1)
		} else {
			payAll(n.Arguments)
		}
	}
}

func (m *metering) binary(n *ast.BinaryNode) {
	switch pattern, isText := n.Right.(*ast.StringNode); {
	case slices.Contains([]string{"and", "&&", "or", "||", "??", ".."}, n.Operator):
	case n.Operator != "matches":
		pay(&n.Left)
		pay(&n.Right)
	case !isText:
		m.err = errors.New("matches takes its pattern in quotes, not a computed one")
	case m.steps != nil:
		payText(&n.Left, 1+m.steps(pattern.Value)/2)
	default:
		payText(&n.Left, 1+len(pattern.Value)/8)
	}
}

func payAll(nodes []ast.Node) {
	for i := range nodes {
		if _, isPredicate := nodes[i].(*ast.PredicateNode); !isPredicate {
			pay(&nodes[i])
		}
	}
}

// payText charges only the bytes of a text, multiplied by times. A list then costs as little as a number.
func payText(node *ast.Node, times int) { pay(node, &ast.IntegerNode{Value: times}) }

// pay charges the full size of a node's value.
func pay(node *ast.Node, more ...ast.Node) {
	ast.Patch(node, &ast.CallNode{Callee: &ast.IdentifierNode{Value: spendName}, Arguments: append([]ast.Node{*node}, more...)})
}
