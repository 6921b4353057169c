package rel

import (
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Samples has, by column, the texts without a collation that queries have written. An empty list stands for any text. It is stored.
type Samples map[string][]string

// Producers returns the plans that write a source, and the Samples of those that have ended.
type Producers func(source.Source) ([]*Plan, Samples)

// maxSampleBytes bounds the Samples of a source.
const maxSampleBytes = 2 << 10

// SamplesOf returns what ComparesLiterals needs to know of a source without its producers. Its error is that of scope.Interrupted.
func SamplesOf(s source.Source, scope expr.Scope, producers Producers) (all Samples, err error) {
	defer checkpoint.Recover(&err)
	c := &literalCheck{sorts: true, producers: producers, open: map[*Plan]bool{}}
	c.compiler = quietCompiler(&Plan{Dialect: syntax.Postgres, Times: expr.Micros}, scope)
	all, bytes := Samples{}, 0
	for i, column := range s.Columns {
		texts := c.stored(&Node{Op: &Scan{Source: s, Fields: []int{i}}}, &Ref{Type: column.Type})
		texts = slices.Compact(slices.Sorted(slices.Values(texts)))
		size := len(strings.Join(texts, `","`))
		if c.found && isUncollated(column.Type) || bytes+size > maxSampleBytes || strings.Contains(strings.Join(texts, ""), anyText) {
			all[column.Name] = []string{}
		} else if len(texts) > 0 {
			all[column.Name], bytes = texts, bytes+size
		}
	}
	return all, nil
}

func (s Samples) of(column string) []string {
	if texts, ok := s[column]; !ok || len(texts) > 0 {
		return slices.Clone(texts)
	}
	return []string{"a", anyText}
}

// printed samples the text of a value of another type, for an order. There is none if all values have their punctuation in the same places,
// as dates do. The zone of a timestamp follows its seconds or their fraction.
func (c *literalCheck) printed(n *Node, e syntax.Expr) []string {
	if !c.sorts || !readsRow(e) {
		return nil
	}
	switch t, _ := c.compiler.Type(e); { // after an error, it may be any type
	case slices.Contains([]row.Kind{row.Varchar, row.Bytes, row.Boolean, row.Date, row.Time}, t.Kind), t.Postgres == "timestamp":
		return nil
	case t.Kind == row.Timestamp:
		return []string{"0+00", "0.1+00"}
	case isNatural(n, e):
		return nil
	}
	return []string{"-1", "1"}
}

// isNatural reports whether e is known to print only digits.
func isNatural(n *Node, e syntax.Expr) bool {
	natural := true
	walkOrigins(n, e, func(_ *Node, e syntax.Expr) bool {
		if cast, ok := e.(*syntax.Cast); ok && (cast.Type.Kind == row.Int || cast.Type.Kind == row.BigInt) {
			return true
		}
		call, ok := e.(*syntax.Call)
		natural = natural && ok && (isCall(call, "count length char_length row_number rank dense_rank", 0) ||
			isCall(call, "extract date_part", 2) && hasUnit(call, "year quarter month week day hour minute dow doy"))
		return false
	})
	return natural
}

// unpadded matches a template with a number of varying width before its end.
var unpadded = regexp.MustCompile(`(?i)FM(MM|DD|HH|MI|SS|WW|IW)\w*\W`)

// formatted is printed for a call of to_char.
func (c *literalCheck) formatted(n *Node, e *syntax.Call) []string {
	if t, _ := c.compiler.Type(e.Args[0]); !isMoment(t) {
		return c.printed(n, e.Args[0])
	}
	if template, ok := literalText(e.Args[1]); c.sorts && (!ok || unpadded.MatchString(template)) {
		return []string{"1-", "10"}
	}
	return nil
}

// spelledOut samples a formatted time that has letters, such as the name of a month. Each month meets each day of the week, before and
// after noon. Of the texts that differ only in their digits, one is kept.
func (c *literalCheck) spelledOut(n *Node, e *syntax.Call) (all []string) {
	if !c.sorts && !c.folds {
		return nil
	}
	moment := &Ref{Type: row.Of(row.Timestamp)}
	if t, _ := c.compiler.Type(e.Args[0]); !isMoment(t) && isCall(e, "to_char", 2) {
		return nil
	} else if !isCall(e, "to_char", 2) {
		e = &syntax.Call{Name: syntax.Name{Text: "format_timestamp"}, Args: e.Args, Dialect: e.Dialect}
	}
	seen := map[string]bool{}
	for _, template := range c.samples(n, e.Args[1]) {
		format := c.withArguments(e, moment, &syntax.Literal{Type: row.Of(row.Varchar), Value: row.FromText(template)})
		if format == nil || strings.Contains(template, anyText) {
			return []string{"a", anyText}
		}
		for i := 0; i < 12*7*2 && c.spend(len(template)); i++ {
			at := time.Date(2021, time.Month(1+i%12), 1+i/12%7, 10+12*(i/84), 0, 0, 0, time.UTC)
			text := format(row.Row{row.FromInt(at.UnixMilli())}).Text
			if shape := noDigits.Replace(text); !seen[shape] && strings.ContainsFunc(shape, hasCase) {
				seen[shape], all = true, append(all, text)
			}
		}
	}
	return all
}

func hasCase(r rune) bool { return unicode.IsLower(r) || unicode.IsUpper(r) }

// edited samples a function that changes the case of its first argument, or cuts it.
func (c *literalCheck) edited(n *Node, e *syntax.Call) (all []string) {
	texts := c.samples(n, e.Args[0])
	isVariable := func(e syntax.Expr) bool { return readsRow(e) || isParameter(e) }
	if len(texts) == 0 || slices.ContainsFunc(e.Args[1:], isVariable) {
		return texts
	}
	edit := c.withArguments(e, append([]syntax.Expr{&Ref{Type: row.Of(row.Varchar)}}, e.Args[1:]...)...)
	if edit == nil {
		return texts
	}
	for _, text := range texts {
		// A digit stands for a number of any width, so a position after it may be anywhere.
		unknownWidth := isCall(e, "left right substr substring", 1) && noDigits.Replace(text) != text
		if unknownWidth || strings.Contains(text, anyText) {
			all = append(all, text)
		}
		if v := edit(row.Row{row.FromText(text)}); v.Set && !strings.Contains(text, anyText) {
			all = append(all, v.Text)
		}
	}
	return all
}

// withArguments compiles a call with other arguments. It returns nil if they do not fit.
func (c *literalCheck) withArguments(e *syntax.Call, args ...syntax.Expr) func(row.Row) row.Value {
	call, compiler := *e, c.compiler
	call.Args = args
	compiler.Scope.Failed, compiler.Scope.Builds, compiler.Scope.Memory = nil, nil, compiler.Scope.Memory.Scratch()
	compiled, err := compiler.Expr(&call)
	if err != nil {
		return nil
	}
	return compiled.Eval
}

func isMoment(t row.Type) bool {
	return t.Kind == row.Date || t.Kind == row.Time || t.Kind == row.Timestamp
}
