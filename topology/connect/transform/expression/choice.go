package expression

// Under a schema, a fraction gives a float64 and a time a timestamp in milliseconds. That is too narrow for an expression that only chooses
// among fields, such as value.n ?? 0, if n is a numeric(38,10). Its result takes the type of those fields instead. This goes by their
// schemas and not by their values, so that all records of a table get the same type.

import (
	"strconv"
	"time"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/parser"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	floatDigits   = 15 // that a float64 always keeps
	integerDigits = 19
	keptSchemas   = 1024
)

// choice has the alternatives that ?? and ?: give an expression.
type choice struct {
	fields   [][]string // paths that begin with value or key
	computes bool       // another one is not a literal
	decimals map[decimalType]*data.Schema
}

// decimalType has the digits before and after the point.
type decimalType struct {
	whole, scale int
	unbounded    bool
}

func newChoice(source string) *choice {
	c := &choice{decimals: map[decimalType]*data.Schema{}}
	if len(source) <= maxLength {
		if tree, err := parser.Parse(source); err == nil { // otherwise compile reports the error
			c.add(tree.Node)
		}
	}
	return c
}

func (c *choice) add(node ast.Node) {
	switch n := node.(type) {
	case *ast.NilNode, *ast.IntegerNode, *ast.FloatNode:
		return
	case *ast.UnaryNode: // such as -1
		if pathOf(n.Node) == nil {
			c.add(n.Node)
			return
		}
	case *ast.ConditionalNode:
		c.add(n.Exp1)
		c.add(n.Exp2)
		return
	case *ast.BinaryNode:
		if n.Operator == "??" {
			c.add(n.Left)
			c.add(n.Right)
			return
		}
	}
	if path := pathOf(node); path != nil {
		c.fields = append(c.fields, path)
	} else {
		c.computes = true
	}
}

// pathOf returns nil unless node only names a field.
func pathOf(node ast.Node) []string {
	switch n := node.(type) {
	case *ast.IdentifierNode:
		if n.Value == "value" || n.Value == "key" {
			return []string{n.Value}
		}
	case *ast.ChainNode:
		return pathOf(n.Node)
	case *ast.MemberNode:
		name, isName := n.Property.(*ast.StringNode)
		if path := pathOf(n.Node); isName && path != nil {
			return append(path, name.Value)
		}
	}
	return nil
}

// schemaAt returns nil for a field that is missing or has no schema.
func schemaAt(r *connect.Record, path []string) *data.Schema {
	s := r.Value.Schema
	if path[0] == "key" {
		s = r.Key.Schema
	}
	for _, name := range path[1:] {
		if s == nil || s.Index(name) < 0 {
			return nil
		}
		s = s.Fields[s.Index(name)].Schema
	}
	return s
}

// fineTimes has the types that a timestamp in milliseconds cannot hold.
var fineTimes = func() map[string]*data.Schema {
	all := map[string]*data.Schema{}
	for _, name := range []string{data.NameMicroTime, data.NameNanoTime, data.NameMicroTimestamp, data.NameNanoTimestamp} {
		all[name] = &data.Schema{Type: data.TypeInt64, Optional: true, Name: name, Version: 1}
	}
	all[data.NameZonedTimestamp] = &data.Schema{Type: data.TypeString, Optional: true, Name: data.NameZonedTimestamp, Version: 1}
	return all
}()

// exact returns the result in the type of the fields, or false if they need no wider type or it does not fit theirs.
func (c *choice) exact(result any, r *connect.Record) (v data.Value, ok bool) {
	for _, path := range c.fields {
		if s := schemaAt(r, path); s != nil && fineTimes[s.Name] != nil {
			return timeAs(result, fineTimes[s.Name])
		}
	}
	t, isWide := c.decimalType(r)
	if !isWide {
		return v, false
	}
	if v.Schema = c.decimalSchema(t); result == nil {
		return v, true
	}
	v.Tree, ok = decimalOf(result, t.scale)
	return v, ok
}

// decimalType returns a type that holds all fields, and whether one of them is too wide for a float.
func (c *choice) decimalType(r *connect.Record) (t decimalType, isWide bool) {
	for _, path := range c.fields {
		switch s := schemaAt(r, path); {
		case s == nil:
		case s.Name == data.NameDecimal:
			scale, _ := strconv.Atoi(s.Parameters[data.ParameterScale]) // it is 0 if missing
			precision, err := strconv.Atoi(s.Parameters[data.ParameterPrecision])
			t = decimalType{max(t.whole, precision-scale), max(t.scale, scale), t.unbounded || err != nil}
			isWide = isWide || err != nil || precision > floatDigits
		case s.Name == "" && s.Type >= data.TypeInt8 && s.Type <= data.TypeInt64:
			t.whole = max(t.whole, integerDigits)
		default:
			return t, false
		}
	}
	return t, isWide && !c.computes
}

func (c *choice) decimalSchema(t decimalType) *data.Schema {
	if c.decimals[t] == nil {
		if len(c.decimals) >= keptSchemas {
			clear(c.decimals)
		}
		s := data.DecimalSchema(t.scale, true)
		if !t.unbounded {
			s.Parameters[data.ParameterPrecision] = strconv.Itoa(t.whole + t.scale)
		}
		c.decimals[t] = s
	}
	return c.decimals[t]
}

// timeAs converts a result to one of fineTimes.
func timeAs(result any, s *data.Schema) (v data.Value, ok bool) {
	v.Schema = s
	isZoned := s.Name == data.NameZonedTimestamp
	if x, isInexact := result.(inexact); isInexact {
		result = x.near
	}
	t, isTime := result.(time.Time)
	switch {
	case !isTime:
		v.Tree = result
		return v, result == nil || isZoned && (result == "infinity" || result == "-infinity")
	case isZoned:
		v.Tree = t.UTC().Format(time.RFC3339Nano)
	case s.Name == data.NameNanoTime || s.Name == data.NameNanoTimestamp:
		v.Tree = t.UnixNano()
	default:
		v.Tree = t.UnixMicro()
	}
	back, ok := v.Time()
	return v, ok && back.Equal(t)
}
