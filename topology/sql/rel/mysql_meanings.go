package rel

// The language is PostgreSQL's, also over MySQL's tables. Some text is valid in both and has two meanings: 7 / 2 is 3 here, and 3.5000
// there. The table mysqlMeanings has those functions and operators, each with the operands for which the results can differ.

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

var mysqlMeanings = []struct {
	names   string               // between spaces
	differs func(operation) bool // nil: always
	there   string               // completes "in MySQL, NAME …"
}{
	{" concat greatest least ", operation.hasNull, "is NULL if any argument is; use coalesce on the arguments"},
	{" concat concat_ws ", func(o operation) bool { return o.has(row.Boolean, row.Time, row.Timestamp) },
		"prints times and booleans in its own way; use to_char or CASE"},
	{" concat concat_ws ", operation.hasYear, "prints the YEAR 0 as 0000; use lpad on its text"},
	{" || ", nil, "means OR; write concat_ws('', a, b)"},
	{" / ", operation.isWhole, "keeps the fraction of two integers; write div(a, b), or cast one to numeric"},
	{" / avg stddev_pop stddev_samp var_pop var_samp ", operation.showsDigits,
		"adds only four decimals; round to no more, or cast to numeric"},
	{" stddev variance ", nil, "is that of the population; write stddev_pop, stddev_samp, var_pop or var_samp"},
	{" log ", func(o operation) bool { return len(o.args) == 1 }, "is the natural logarithm; write ln or log10"},
	{" round ", func(o operation) bool { return o.has(row.Double) && (len(o.args) == 2 || o.dialect == syntax.KSQL) },
		"rounds half of a DOUBLE to even; cast it to numeric"},
	{" ^ ", nil, "is exclusive or; write power or #"},
	{" & | ~ << >> bit_and bit_or bit_xor ", operation.showsSign, "has 64 bits without a sign; cast its operand to bigint"},
	{" length ", operation.hasWideText, "counts bytes; write char_length or octet_length"},
	{" ascii ", operation.hasWideText, "is the first byte; use left(text, 1)"},
	{" md5 octet_length bit_length ", operation.isRecoded, "takes the bytes in the column's character set; write convert_to(text, 'UTF8')"},
	{" substring substr ", func(o operation) bool { return o.mayBeBelow(1) },
		"is empty from 0, and counts a negative start from the end; write greatest(coalesce(start, 1), 1), or right"},
	{" left right lpad rpad ", func(o operation) bool { return o.mayBeBelow(0) },
		"is empty or NULL for a negative length; write greatest(coalesce(length, 0), 0)"},
	{" lpad rpad ", operation.mayLackPad, "is empty or NULL for an empty pad; write nullif(pad, '')"},
	{` \ `, nil, "in a string begins an escape; write E'…'"},
	{" + - ", operation.showsMidnight, "of a date and days, months or years is a date; cast the result to date, or the date to timestamp"},
	{" btrim ltrim rtrim ", operation.trimsSeveral, "removes a whole string, not each of its characters; use regexp_replace"},
	{" regexp_replace ", func(o operation) bool { return len(o.args) == 3 && o.dialect == syntax.Postgres },
		"replaces all matches; add the flags 'g' or ''"},
	{" regexp_substr ", nil, "may be empty without a match; use regexp_match"},
	{" decimal ", nil, "without a scale rounds to an integer; write numeric, or decimal(p, s)"},
	{" format ", func(o operation) bool { return len(o.args) > 1 && !strings.Contains(o.text(0), "%") }, "formats a number; use to_char"},
	{" char(n) ", nil, "in a cast does not pad, and has no limit without n; cast to text"},
	{" + - ", operation.computesTimes, "treats dates and times as numbers such as 20240131; use an interval, or extract(epoch FROM …)"},
	{" + - ", func(o operation) bool { return o.has(row.Time) && o.has(row.Interval) }, "takes a time past 24 hours; use a timestamp"},
	{" extract ", func(o operation) bool { return hasUnit(o.e.(*syntax.Call), "week second microsecond") },
		"starts weeks on Sunday, and separates seconds from microseconds; write date_part"},
	{" unix_timestamp from_unixtime ", nil, "has seconds, not milliseconds; write extract(epoch FROM …) or to_timestamp"},
	{" localtime ", nil, "has the date too; write localtimestamp or now()::time"},
	{" = <> < >= ", operation.dropsClock, "compares a date with the time of day in a literal too; write date '…' or timestamp '…'"},
}

// operation is a call or an operator in a node.
type operation struct {
	compiler *Compiler
	dialect  syntax.Dialect
	node     *Node
	e        syntax.Expr
	name     string
	args     []syntax.Expr
	rounded  bool  // its result is rounded
	digits   int64 // to at most so many decimals
	compared bool  // only the instant of its result matters, not the type
}

// bareDecimal matches a cast that a plan does not tell from one to numeric, which MySQL does not have.
var bareDecimal = regexp.MustCompile(`(?i)\bAS\s+DEC(IMAL)?\s*\)`)

// quoted matches strings, and what may contain a quote without beginning one.
var quoted = regexp.MustCompile(`(?s)--[^\n]*|/\*.*?\*/|"[^"]*"|\x60[^\x60]*\x60|\$\$.*?\$\$|\b[eE]'(\\.|''|[^'\\])*'|'[^']*'`)

// keptEscapes removes those that MySQL leaves as they are, for LIKE.
var keptEscapes = strings.NewReplacer(`\%`, "", `\_`, "")

func hasEscape(statement string) bool {
	return strings.Contains(statement, `\`) && slices.ContainsFunc(quoted.FindAllString(statement, -1), func(text string) bool {
		return text[0] == '\'' && strings.Contains(keptEscapes.Replace(text), `\`)
	})
}

// MySQLMeanings returns a note for each function or operator of a plan that may have another result in MySQL. Its error is that of
// scope.Interrupted.
func MySQLMeanings(statement string, p *Plan, scope expr.Scope) (notes []string, err error) {
	defer checkpoint.Recover(&err)
	compiler, digits, compared := quietCompiler(p, scope), map[syntax.Expr]int64{}, map[syntax.Expr]bool{}
	seen := map[int64]map[nodeColumn]bool{}
	var all []operation
	if hasEscape(statement) {
		all = append(all, operation{name: `\`})
	}
	if bareDecimal.MatchString(statement) {
		all = append(all, operation{name: "decimal"})
	}
	Walk(p.Root, func(n *Node) bool {
		for _, e := range Expressions(n) {
			syntax.Walk(e, func(e syntax.Expr) bool {
				o := operationOf(&compiler, n, e)
				if o.name == "round" {
					to := o.roundsTo()
					if seen[to] == nil {
						seen[to] = map[nodeColumn]bool{}
					}
					origins{func(_ *Node, e syntax.Expr) bool {
						digits[e] = max(digits[e], to)
						return true
					}, seen[to]}.expression(n, e)
				}
				o.compared = compared[e]
				for _, operand := range o.instants() {
					compared[operand] = true
				}
				if o.name != "" {
					all = append(all, o)
				}
				return true
			})
		}
		return true
	})
	for _, o := range all {
		o.digits, o.rounded = digits[o.e]
		for _, m := range mysqlMeanings {
			if !strings.Contains(m.names, " "+o.name+" ") {
				continue
			}
			if note := "in MySQL, unlike here, " + o.name + " " + m.there; !slices.Contains(notes, note) && (m.differs == nil || m.differs(o)) {
				notes = append(notes, note)
			}
		}
	}
	return notes, nil
}

func operationOf(c *Compiler, n *Node, e syntax.Expr) operation {
	o := operation{compiler: c, dialect: c.Scope.Dialect, node: n, e: e}
	switch e := e.(type) {
	case *syntax.Call:
		o.name, o.args, o.dialect = strings.ToLower(e.Name.Text), e.Args, cmp.Or(e.Dialect, o.dialect)
	case *syntax.Binary:
		o.name, o.args = e.Op, []syntax.Expr{e.X, e.Y}
	case *syntax.Unary:
		o.name, o.args = e.Op, []syntax.Expr{e.X}
	case *syntax.Cast:
		if strings.HasPrefix(e.Type.Postgres, "bpchar(") {
			o.name = "char(n)"
		}
	}
	return o
}

// has reports whether an operand has one of the kinds.
func (o operation) hasYear() bool {
	return slices.ContainsFunc(o.args, func(e syntax.Expr) bool {
		t, _ := o.compiler.Type(e) // the binder has reported its errors
		return t.Rules.Is(dbtype.MySQLYear)
	})
}

func (o operation) has(kinds ...row.Kind) bool {
	return slices.ContainsFunc(o.args, func(e syntax.Expr) bool {
		t, _ := o.compiler.Type(e) // the binder has reported its errors
		return slices.Contains(kinds, t.Kind)
	})
}

// text is empty unless the operand is a literal.
func (o operation) text(i int) string {
	text, _ := literalText(o.args[i])
	return text
}

// isCast reports whether the author has chosen the type of an operand, with a cast that MySQL does not have.
func (o operation) isCast() bool {
	return slices.ContainsFunc(o.args, func(e syntax.Expr) bool {
		cast, ok := e.(*syntax.Cast)
		return ok && (cast.Type.Kind == row.Numeric || cast.Type.Kind == row.BigInt)
	})
}

func (o operation) isWhole() bool {
	return o.has(row.Int, row.BigInt) && !o.has(row.Decimal, row.Numeric, row.Double, row.Interval)
}

func (o operation) showsDigits() bool {
	t, _ := o.compiler.Type(o.args[0]) // see has
	hidden := o.rounded && o.digits <= int64(t.Scale)+4
	return !hidden && !o.isCast() && !o.has(row.Double, row.Interval) && (o.name != "/" || !o.isWhole())
}

// roundsTo returns the most decimals that a call of round leaves.
func (o operation) roundsTo() int64 {
	if len(o.args) < 2 {
		return 0
	}
	if l, ok := o.args[1].(*syntax.Literal); ok {
		return l.Value.Int()
	}
	return math.MaxInt64
}

func (o operation) mayLackPad() bool {
	if len(o.args) < 3 || o.text(2) != "" {
		return false
	}
	if call, ok := o.args[2].(*syntax.Call); ok && isCall(call, "nullif", 2) {
		text, literal := literalText(call.Args[1])
		return !literal || text != ""
	}
	return true
}

func (o operation) showsMidnight() bool { return !o.compared && o.has(row.Date) && o.has(row.Interval) }

// instants returns the operands for which a date and its midnight give the same result.
func (o operation) instants() []syntax.Expr {
	switch e := o.e.(type) {
	case *syntax.Between:
		return []syntax.Expr{e.X, e.Low, e.High}
	case *syntax.Cast:
		if e.Type.Kind == row.Date || e.Type.Kind == row.Timestamp {
			return []syntax.Expr{e.X}
		}
	}
	if strings.Contains(" = <> < <= > >= date extract date_part to_char ", " "+o.name+" ") || o.compared && (o.name == "+" || o.name == "-") {
		return o.args
	}
	return nil
}

func (o operation) showsSign() bool {
	masked := o.name == "&" && (isAtLeast(o.args[0], 0) || isAtLeast(o.args[1], 0))
	return !masked && !o.isCast() && o.isWhole()
}

func (o operation) hasWideText() bool {
	if cast, ok := o.args[0].(*syntax.Cast); ok {
		o.args = []syntax.Expr{cast.X}
	}
	if text, ok := literalText(o.args[0]); ok {
		return utf8.RuneCountInString(text) < len(text)
	}
	return o.has(row.Varchar, row.JSON)
}

func (o operation) isRecoded() bool {
	t, _ := o.compiler.Type(o.args[0]) // see has
	if t.Kind != row.Varchar || t.Rules == nil {
		return false
	}
	charset, _, named := strings.Cut(t.Rules.Collation.Name, "_")
	return named && charset != "ascii" && !strings.HasPrefix(charset, "utf8")
}

func (o operation) trimsSeveral() bool {
	return len(o.args) == 2 && utf8.RuneCountInString(o.text(1)) != 1
}

func (o operation) computesTimes() bool {
	return o.has(row.Date, row.Time, row.Timestamp) && !o.has(row.Interval)
}

func (o operation) dropsClock() bool {
	_, clock, _ := strings.Cut(strings.Replace(o.text(0)+o.text(1), "T", " ", 1), " ")
	return strings.Trim(clock, "0:.") != "" && o.has(row.Date)
}

// mayBeBelow is about the second operand.
func (o operation) mayBeBelow(least int64) bool {
	return len(o.args) > 1 && o.text(1) == "" && !isAtLeast(o.args[1], least)
}

func isAtLeast(e syntax.Expr, least int64) bool {
	switch e := e.(type) {
	case *syntax.Literal:
		return e.Value.Int() >= least
	case *syntax.Binary:
		return e.Op == "+" && isAtLeast(e.X, 0) && isAtLeast(e.Y, least)
	case *syntax.Call:
		return least == 0 && isCall(e, "length char_length strpos position instr abs", 1) ||
			isCall(e, "greatest", 2) && isAtLeast(e.Args[1], least)
	}
	return false
}

// hasUnit reports whether the first argument of a call is one of the units, which are separated by spaces.
func hasUnit(e *syntax.Call, units string) bool {
	unit, _ := literalText(e.Args[0])
	return slices.Contains(strings.Fields(units), calendar.Unit(unit))
}

func (o operation) hasNull() bool {
	return slices.ContainsFunc(o.args, func(e syntax.Expr) bool { return !isNeverNull(o.node, e) })
}

// isNeverNull knows only literals, counts and primary keys, since a declaration does not have NOT NULL.
func isNeverNull(n *Node, e syntax.Expr) bool {
	switch e := e.(type) {
	case *syntax.Literal:
		return e.Value.Set
	case *syntax.Cast:
		return isNeverNull(n, e.X)
	case *syntax.Call:
		return isCall(e, "count now", 0) || isCall(e, "coalesce ifnull greatest least", 1) && isNeverNull(n, e.Args[len(e.Args)-1])
	case *Ref:
		column := e.Column
		for _, input := range n.Inputs {
			if column < len(input.Columns) {
				return isOutputNeverNull(input, column)
			}
			column -= len(input.Columns)
		}
	}
	return false
}

func isOutputNeverNull(n *Node, column int) bool {
	same := &Ref{Column: column}
	if strings.EqualFold(n.Columns[column].Name, source.RowTime) { // the binder takes the greatest in a join
		return true
	}
	switch op := n.Op.(type) {
	case *Scan:
		i := scannedColumn(n, same)
		return i < 0 || op.Source.Columns[i].Key && op.Source.KeyFormat == source.DebeziumFormat
	case *Project:
		return isNeverNull(n, op.Exprs[column])
	case *Aggregate:
		if column < len(op.GroupBy) {
			return isNeverNull(n, &Ref{Column: op.GroupBy[column]})
		}
		return isNeverNull(n, op.Calls[column-len(op.GroupBy)])
	case *Join:
		left := column < len(n.Inputs[0].Columns)
		return op.Kind != Full && (left && op.Kind != Right || !left && op.Kind != Left) && isNeverNull(n, same)
	case *Filter, *Sort, *Rank, *Limit, *Over:
		return isNeverNull(n, same)
	}
	return false
}
