package expression

import (
	"errors"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/parser"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/pattern"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Whoever may read a topic may filter it, so a filter lives on what its records bring in: a search costs a bounded multiple of reading.
const (
	mostSaved    = 16 << 20
	recordIncome = 16 << 10
	byteIncome   = 256
	mostElements = 1 << 16 // of ranges and of lists that are made, for one record
	mostSteps    = 10_000  // of all patterns
)

// Filter compiles an expression that says whether a record is wanted. match is for one goroutine, and takes records whose key and
// value are bytes: the key is seen as text, the value as JSON where it is that, else as text. Errors of both have the code
// fault.InvalidRequest where the search cannot go on; any other error of match is about that record alone.
func Filter(source string) (match func(*connect.Record) (bool, error), err error) {
	refuse := func(format string, args ...any) error {
		return fault.New(fault.InvalidRequest, format, args...).WithHint(`write one like value.amount > 100 && key startsWith "eu-"`)
	}
	var all patterns
	if len(source) <= maxLength {
		if tree, err := parser.Parse(source); err == nil { // else compile says why
			ast.Walk(&tree.Node, &all)
		}
	}
	if all.steps > mostSteps {
		return nil, refuse("the patterns of the filter repeat too much")
	}
	m := &machine{steps: pattern.Steps}
	p, err := m.compile("the filter", source)
	if err != nil {
		return nil, refuse("the filter %v", err)
	}
	m.vm.MemoryBudget = mostElements
	saved := mostSaved
	return func(r *connect.Record) (bool, error) {
		seen := *r
		key, _ := r.Key.Tree.([]byte)
		value, _ := r.Value.Tree.([]byte)
		if p.namesValue {
			if tree, err := data.ParseJSON(value); err == nil {
				seen.Value = data.Value{Tree: tree}
			}
		}
		size := len(key) + len(value)
		for _, h := range r.Headers {
			size += len(h.Key) + len(h.Value)
		}
		m.load(&seen)
		m.left = min(saved+recordIncome+size*byteIncome, mostSaved)
		result, err := m.run(p)
		saved = m.left
		wanted, isBool := result.(bool)
		switch {
		case errors.Is(err, errBudget):
			return false, fault.New(fault.InvalidRequest, "the filter takes too much time or memory").WithHint("loop less, or over less")
		case err == nil && !isBool:
			err = errors.New("the filter gives neither true nor false: compare, as in value.paid == true")
		}
		return wanted, err
	}, nil
}

// patterns sums the steps of those in an expression.
type patterns struct{ steps int }

// Visit implements ast.Visitor.
func (p *patterns) Visit(node *ast.Node) {
	if n, ok := (*node).(*ast.BinaryNode); ok && n.Operator == "matches" {
		if text, ok := n.Right.(*ast.StringNode); ok {
			p.steps += pattern.Steps(text.Value)
		}
	}
}
