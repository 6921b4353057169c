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

// Anyone who may read a topic may filter it, so a filter's budget grows only with the records that it reads. A search then costs
// a bounded multiple of reading.
const (
	mostSaved    = 16 << 20
	recordIncome = 16 << 10
	byteIncome   = 256
	mostElements = 1 << 16 // of ranges, for one record
	mostSteps    = 10_000  // of all patterns
)

// Filter compiles an expression that selects records. match must be used by one goroutine, and takes records whose key and value
// are bytes. The expression sees the key as text, and the value as JSON if it parses, else as text. An error of Filter or match
// has the code fault.InvalidRequest if the search cannot continue; any other error of match applies to that record only.
func Filter(source string) (match func(*connect.Record) (bool, error), err error) {
	refuse := func(format string, args ...any) error {
		return fault.New(fault.InvalidRequest, format, args...).WithHint(`write one like value.amount > 100 && key startsWith "eu-"`)
	}
	var all patterns
	if len(source) <= maxLength {
		if tree, err := parser.Parse(source); err == nil { // otherwise compile reports the error
			ast.Walk(&tree.Node, &all)
		}
	}
	if all.steps > mostSteps {
		return nil, refuse("the patterns of the filter repeat too much")
	}
	m := &machine{steps: pattern.Steps, isSearch: true}
	p, err := m.compile("the filter", source)
	if err != nil {
		return nil, refuse("the filter %v", err)
	}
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

// patterns sums the steps of the regular expressions in an expression.
type patterns struct{ steps int }

// Visit implements ast.Visitor.
func (p *patterns) Visit(node *ast.Node) {
	if n, ok := (*node).(*ast.BinaryNode); ok && n.Operator == "matches" {
		if text, ok := n.Right.(*ast.StringNode); ok {
			p.steps += pattern.Steps(text.Value)
		}
	}
}
