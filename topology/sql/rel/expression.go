package rel

import (
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Ref is a column of a node's input.
type Ref struct {
	syntax.Pos
	Column int
	Type   row.Type
	Name   string // for messages only
}

// Outer is a value of the enclosing query: one of the Args of the nearest Subplan, or of the nearest Join's Lateral.
type Outer struct {
	syntax.Pos
	Arg  int
	Type row.Type
}

// Subplan is a bound subquery. It is correlated if it has Args.
type Subplan struct {
	syntax.Pos
	Kind syntax.SubqueryKind
	Root *Node
	Args []syntax.Expr
	Type row.Type
}

// Operands implements syntax.Extension.
func (*Ref) Operands() []syntax.Expr { return nil }

// WithOperands implements syntax.Extension.
func (r *Ref) WithOperands([]syntax.Expr) syntax.Expr { return r }

// Format implements syntax.Extension.
func (r *Ref) Format([]string) string { return fmt.Sprintf("#%d", r.Column) }

// Operands implements syntax.Extension.
func (*Outer) Operands() []syntax.Expr { return nil }

// WithOperands implements syntax.Extension.
func (o *Outer) WithOperands([]syntax.Expr) syntax.Expr { return o }

// Format implements syntax.Extension.
func (o *Outer) Format([]string) string { return fmt.Sprintf("outer#%d", o.Arg) }

// Operands implements syntax.Extension.
func (s *Subplan) Operands() []syntax.Expr { return s.Args }

// WithOperands implements syntax.Extension.
func (s *Subplan) WithOperands(args []syntax.Expr) syntax.Expr {
	c := *s
	c.Args = args
	return &c
}

// Format implements syntax.Extension.
func (s *Subplan) Format(args []string) string {
	return fmt.Sprintf("%s subquery %p(%s)", s.Kind, s.Root, strings.Join(args, ", "))
}

// Conjuncts splits a condition at its ANDs, from left to right. nil has none.
func Conjuncts(condition syntax.Expr) (all []syntax.Expr) {
	syntax.Walk(condition, func(e syntax.Expr) bool {
		if and, ok := e.(*syntax.Binary); ok && and.Op == "AND" {
			return true
		}
		all = append(all, e)
		return false
	})
	return all
}

// And joins conditions in a tree of logarithmic depth. It returns nil for none.
func And(all ...syntax.Expr) syntax.Expr {
	switch half := (len(all) + 1) / 2; len(all) {
	case 0:
		return nil
	case 1:
		return all[0]
	default:
		return &syntax.Binary{Pos: all[0].Position(), Op: "AND", X: And(all[:half]...), Y: And(all[half:]...)}
	}
}
