package expression

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/expr-lang/expr"
	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/file"
	"github.com/expr-lang/expr/vm"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Bounds of an expression.
const (
	maxLength = 8 << 10
	maxNodes  = 2000
)

// scope is all that an expression sees.
type scope struct {
	Value     any            `expr:"value"`
	Key       any            `expr:"key"`
	Headers   map[string]any `expr:"headers"`
	Topic     string         `expr:"topic"`
	Partition int            `expr:"partition"`
	Offset    int            `expr:"offset"`
	Time      time.Time      `expr:"timestamp"`
}

// machine runs the expressions of one transform, on one record at a time.
type machine struct {
	vm    vm.VM
	scope scope
	named map[string]bool          // names that any expression uses; only those are built from a record
	steps func(pattern string) int // for metering
	budget

	// See inexact.go. A search has no status to warn in, and no operands.
	isSearch   bool
	operands   []*operand
	loaded     int          // counts the records
	hasInexact bool         // in scope
	warnTo     func(string) // of the current record; may be nil
}

func (m *machine) warn(warning string) {
	if m.warnTo != nil {
		m.warnTo(warning)
	}
}

type program struct {
	key        string // its setting
	code       *vm.Program
	namesValue bool
}

// absent lists the disabled functions: they read the clock or the local time zone, or have large results.
var absent = []string{"now", "timezone", "repeat"}

func (m *machine) compile(key, source string) (*program, error) {
	if len(source) > maxLength {
		return nil, fmt.Errorf("takes at most %d bytes", maxLength)
	}
	options := []expr.Option{expr.Env(scope{}), expr.MaxNodes(maxNodes)}
	for _, name := range absent {
		options = append(options, expr.DisableBuiltin(name))
	}
	// Types are checked first, since metering hides them.
	_, err := expr.Compile(source, append(slices.Clip(options), expr.Optimize(false))...)
	meter := &metering{names: map[string]bool{}, steps: m.steps, seen: map[ast.Node]bool{}}
	if !m.isSearch {
		meter.opens = &opening{m, key, map[ast.Node]string{}, map[ast.Node]bool{}}
	}
	var code *vm.Program
	if err == nil {
		options = append(options, expr.Function(openName, m.open), expr.Optimize(false), expr.Patch(meter))
		code, err = expr.Compile(source, slices.Concat(options, m.functions(m.fromJSON))...)
	}
	if wrong, ok := errors.AsType[*file.Error](err); ok {
		return nil, fmt.Errorf("is no expression: %s, at %s", wrong.Message, place(wrong))
	}
	if err = errors.Join(err, meter.err); err != nil {
		return nil, fmt.Errorf("is no expression: %w", err)
	}
	if m.named == nil {
		m.named = map[string]bool{}
	}
	for name := range meter.names {
		m.named[name] = true
	}
	return &program{key, code, meter.names["value"]}, nil
}

func place(e *file.Error) string { return fmt.Sprintf("line %d, column %d", e.Line, e.Column+1) }

// load sets the record that expressions see.
func (m *machine) load(r *connect.Record) {
	m.scope = scope{Topic: r.Topic, Partition: -1, Offset: -1, Time: r.Time.UTC()}
	m.left, m.hasInexact, m.warnTo = fullBudget, false, r.Warn
	m.loaded++
	if r.Place.Topic != "" {
		m.scope.Partition, m.scope.Offset = int(r.Place.Number), int(r.Place.Offset)
	}
	if m.named["value"] {
		m.scope.Value = m.plain(r.Value)
	}
	if m.named["key"] {
		m.scope.Key = m.plain(r.Key)
	}
	if m.named["headers"] {
		m.scope.Headers = make(map[string]any, len(r.Headers))
		for _, h := range r.Headers {
			m.scope.Headers[h.Key] = string(h.Value)
		}
	}
}

// plain normalizes a value to one integer type, one float type and one time type, and bytes to text.
func (m *machine) plain(v data.Value) any {
	if t, ok := v.Time(); ok && isInfinite(t) {
		return m.admit(inexact{near: t})
	} else if ok {
		return t
	}
	switch tree := v.Tree.(type) {
	case int8:
		return int(tree)
	case int16:
		return int(tree)
	case int32:
		return int(tree)
	case int64:
		return int(tree)
	case float32:
		return float64(tree)
	case data.Decimal:
		return m.admit(floatOf(tree))
	case []byte:
		return string(tree)
	case []any:
		out := make([]any, len(tree))
		for i, element := range tree {
			out[i] = m.plain(v.Element(element))
		}
		return out
	case data.Object:
		out := make(map[string]any, len(tree))
		for i, member := range tree {
			out[member.Name] = m.plain(v.Member(i))
		}
		return out
	case data.Map:
		out := make(map[string]any, len(tree))
		for _, e := range tree {
			out[string(data.AppendText(nil, data.Value{Tree: e.Key}))] = m.plain(v.Element(e.Value))
		}
		return out
	}
	return v.Tree
}

// admit notes an inexact that enters the scope.
func (m *machine) admit(x any) any {
	special, isInexact := x.(inexact)
	if isInexact && m.isSearch {
		return special.near
	}
	m.hasInexact = m.hasInexact || isInexact
	return x
}

// run hides the library's errors, since they quote values.
func (m *machine) run(p *program) (any, error) {
	m.vm.MemoryBudget, m.elements = math.MaxInt, fullRanges
	if m.isSearch {
		m.elements = mostElements
	}
	result, err := m.vm.Run(p.code, &m.scope)
	if err == nil {
		err = m.spend(result)
	}
	if err == nil {
		return result, nil
	}
	wrong, ok := errors.AsType[*file.Error](err)
	switch {
	case m.left < 0 || !ok:
		return nil, fmt.Errorf("%s: %w", p.key, errBudget)
	case strings.Contains(wrong.Message, "<nil>"):
		return nil, fmt.Errorf("%s meets nil at %s: allow for it, as in value.a?.b or (value.n ?? 0)", p.key, place(wrong))
	}
	return nil, fmt.Errorf("%s fails at %s: a value there is not of the type or the form that is needed. Text needs "+
		"float(…) or date(…) beside a number or a time, and fields need a converter such as json", p.key, place(wrong))
}
