package rel

// Text that has no collated column in it is compared by its bytes here, and by a default collation in a database. That collation is not
// known, so the texts that an operand can have are sampled, and a comparison is accepted only if all usual collations agree on them:
//
//	CASE WHEN paid THEN 'low' ELSE 'high' END  low, high    they first differ in letters of one case
//	CASE WHEN paid THEN 'a' ELSE 'B' END || n  a0, B0       the order warns
//	CASE WHEN paid THEN 'a' END = 'A'          a; A         the equality warns for MySQL
//	to_char(day, 'Mon') = 'jan'                Jan, …; jan  so does this one
//	n::text                                    -1, 1        the order warns, because collations place or ignore a sign

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// LiteralWarning is the warning for a plan that ComparesLiterals.
const LiteralWarning = "the comparison of text that consists of literals, numbers or times may differ from the database's; " +
	`write COLLATE "C" to compare bytes`

// Databases is the set of the systems that rows come from.
type Databases uint8

// The members of Databases. Their numbers are stored.
const (
	NoDatabase Databases = 1 << iota // a topic that is no captured table
	MySQL
	OtherDatabase
)

// Captured reports whether the set has a database.
func (d Databases) Captured() bool { return d&^NoDatabase != 0 }

// DatabasesOf unites the Databases of the sources that a node reads.
func DatabasesOf(n *Node, of func(source.Source) Databases) (all Databases) {
	Walk(n, func(n *Node) bool {
		if scan, ok := n.Op.(*Scan); ok {
			all |= of(scan.Source)
		}
		return true
	})
	return all
}

const (
	// maxLiteralSteps bounds the work for one plan, which is then warned of. A step is an expression, or about 16 bytes of samples.
	maxLiteralSteps = 1 << 20
	// anyText is the sample of a parameter.
	anyText = "\xff"
	// lowerHex is the sample of a hexadecimal number.
	lowerHex = "0123456789abcdef"
)

type literalCheck struct {
	compiler  Compiler
	folds     bool // equality depends on the collation too
	sorts     bool // an order is being sampled
	producers Producers
	open      map[*Plan]bool // the producers that are being sampled
	steps     int
	found     bool
}

// ComparesLiterals reports whether the result of a plan may depend on the default collation of its databases. Its error is that of
// scope.Interrupted.
func ComparesLiterals(p *Plan, scope expr.Scope, from Databases, producers Producers) (_ bool, err error) {
	defer checkpoint.Recover(&err)
	if !from.Captured() {
		return false, nil
	}
	c := &literalCheck{compiler: quietCompiler(p, scope), folds: from&MySQL != 0, producers: producers, open: map[*Plan]bool{}}
	Walk(p.Root, func(n *Node) bool {
		c.node(n)
		return !c.found
	})
	return c.found, nil
}

func quietCompiler(p *Plan, scope expr.Scope) Compiler {
	scope.Dialect, scope.Times, scope.Resolve, scope.Inexact = p.Dialect, p.Times, nil, nil
	return Compiler{Scope: scope, Parameters: p.Parameters}
}

func (c *literalCheck) node(n *Node) {
	among := func(equality bool, all ...syntax.Expr) {
		for _, e := range all {
			c.comparison(n, e, all, equality)
		}
	}
	for _, o := range ordersOf(n) {
		among(false, o.Expr)
	}
	if _, joins := n.Op.(*Join); !joins {
		equated, _ := comparedColumns(n)
		for _, column := range equated {
			among(true, inputRef(n, column))
		}
	}
	walkComparisons(n, func(x syntax.Expr, others []syntax.Expr, equality bool) { c.comparison(n, x, others, equality) })
	for _, e := range Expressions(n) {
		syntax.Walk(e, func(e syntax.Expr) bool {
			if like, ok := e.(*syntax.Like); ok && c.folds && !like.AnyCase {
				c.compare(n, like.X, []syntax.Expr{like.Pattern}, mayMatch)
			}
			switch call, ok := e.(*syntax.Call); {
			case !ok || len(call.Args) == 0:
			case isCall(call, "min max greatest least", 1):
				among(false, call.Args...)
			case isCall(call, "strpos position instr", 2) && c.folds:
				c.compare(n, call.Args[0], call.Args[1:2], mayMatch)
			case call.Distinct:
				among(true, call.Args[0])
			}
			return true
		})
	}
}

func (c *literalCheck) comparison(n *Node, x syntax.Expr, others []syntax.Expr, equality bool) {
	if c.sorts = !equality; c.sorts {
		c.compare(n, x, others, func(a, b string) bool { return maySwap(a, b) || c.folds && mayEqual(a, b) })
	} else if c.folds {
		c.compare(n, x, others, mayEqual)
	}
	c.sorts = false
}

// compare takes the function that tells whether a collation may decide the comparison of two samples.
func (c *literalCheck) compare(n *Node, x syntax.Expr, others []syntax.Expr, depends func(a, b string) bool) {
	isTyped := func(e syntax.Expr) bool {
		t, _ := c.compiler.Type(e) // the binder has reported its errors
		return t.Kind != row.Unknown && !isUncollated(t)
	}
	if c.found || isTyped(x) {
		return
	}
	left := c.samples(n, x)
	if len(left) == 0 || slices.ContainsFunc(others, isTyped) {
		return
	}
	for _, y := range others {
		if isParameter(x) && !readsRow(y) || isParameter(y) && !readsRow(x) { // an option of the query, as in $1 = 'all'
			continue
		}
		for _, b := range c.samples(n, y) {
			c.found = c.found || slices.ContainsFunc(left, func(a string) bool { return !c.spend(len(a)+len(b)) || a != b && depends(a, b) })
		}
	}
}

func isParameter(e syntax.Expr) bool {
	_, ok := e.(*syntax.Parameter)
	return ok
}

func (c *literalCheck) spend(bytes int) bool {
	c.steps += 1 + bytes/16
	c.found = c.found || c.steps > maxLiteralSteps
	return !c.found
}

func isUncollated(t row.Type) bool {
	if t.Kind == row.Array {
		return isUncollated(*t.Element)
	}
	return t.Kind == row.Varchar && t.Rules == nil && t.Postgres != "uuid"
}

// samples returns the texts that e has from literals.
func (c *literalCheck) samples(n *Node, e syntax.Expr) (all []string) {
	walkOrigins(n, e, func(n *Node, e syntax.Expr) bool {
		if !c.spend(0) {
			return false
		}
		switch e := e.(type) {
		case *syntax.Literal:
			if text, ok := literalText(e); ok {
				all = append(all, text)
			}
		case *syntax.Parameter:
			all = append(all, anyText)
		case *Ref:
			all = append(all, c.stored(n, e)...)
		case *syntax.Cast:
			if isUncollated(e.Type) {
				all = append(all, c.printed(n, e.X)...)
				return true
			}
		case *syntax.Binary:
			if e.Op == "||" {
				all = append(all, c.concatenated(n, e.X, e.Y)...)
			}
		case *syntax.Call:
			if isCall(e, "coalesce ifnull greatest least lag lead", 1) {
				return true
			}
			all = append(all, c.results(n, e)...)
		case *syntax.Construct, *syntax.Index:
			return true
		}
		return false
	})
	slices.Sort(all)
	return slices.Compact(all)
}

// stored samples a column of a view.
func (c *literalCheck) stored(n *Node, origin *Ref) (all []string) {
	column := scannedColumn(n, origin)
	if column < 0 || !isUncollated(origin.Type) {
		return nil
	}
	s := n.Op.(*Scan).Source
	plans, earlier := c.producers(s)
	all = earlier.of(s.Columns[column].Name)
	for _, p := range plans {
		if !c.open[p] {
			c.open[p] = true
			all = append(all, c.samples(&Node{Inputs: []*Node{p.Root}}, &Ref{Column: column})...)
			delete(c.open, p)
		}
	}
	return all
}

// results samples a call. Most functions return a part of their first argument.
func (c *literalCheck) results(n *Node, e *syntax.Call) []string {
	switch {
	case len(e.Args) == 0, isCall(e, "extract date_part date_trunc timezone", 1):
		return nil
	case isCall(e, "md5 to_hex", 1):
		return []string{lowerHex}
	case isCall(e, "to_char", 2):
		return append(c.formatted(n, e), c.spelledOut(n, e)...)
	case isCall(e, "format_timestamp format_date format_time datetostring timestamptostring", 2):
		return c.spelledOut(n, e)
	case isCall(e, "concat", 1):
		return c.concatenated(n, e.Args...)
	case isCall(e, "concat_ws", 2):
		return c.concatenated(n, e.Args[1:]...)
	case isCall(e, "lower lcase upper ucase initcap trim btrim ltrim rtrim left right substr substring", 1):
		return c.edited(n, e)
	}
	return c.samples(n, e.Args[0])
}

// concatenated has a digit for each part without literals.
func (c *literalCheck) concatenated(n *Node, parts ...syntax.Expr) []string {
	all := []string{""}
	for _, part := range parts {
		heads, tails := all, append(c.samples(n, part), c.printed(n, part)...)
		if all = nil; len(tails) == 0 {
			tails = []string{"0"}
		}
		for _, head := range heads {
			for i := 0; i < len(tails) && c.spend(len(head)+len(tails[i])); i++ {
				all = append(all, head+tails[i])
			}
		}
	}
	return all
}

func afterCommonPrefix(a, b string) (_, _ string) {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	return min(a, b), max(a, b)
}

// maySwap reports whether two texts first differ in more than digits and letters of one case.
func maySwap(a, b string) bool {
	a, b = afterCommonPrefix(a, b)
	return a != "" && !slices.ContainsFunc([]string{"ABCDEFGHIJKLMNOPQRSTUVWXYZ", "abcdefghijklmnopqrstuvwxyz"}, func(letters string) bool {
		return strings.Trim(a[:1]+b[:1], "0123456789"+letters) == ""
	})
}

var (
	loosest  = &dbtype.Rules{Collation: dbtype.MySQLCollation("utf8mb4_uca1400_ai_ci")}
	noDigits = strings.NewReplacer("0", "", "1", "", "2", "", "3", "", "4", "", "5", "", "6", "", "7", "", "8", "", "9", "")
)

// mayEqual reports whether two texts differ only in what MySQL's default collations may ignore. Digits may stand for any number.
func mayEqual(a, b string) bool {
	if mayEqualAsHex(a, b) || mayEqualAsHex(b, a) {
		return true
	}
	if a, b = noDigits.Replace(a), noDigits.Replace(b); a == b {
		return false
	}
	a, b = afterCommonPrefix(loosest.Canonical(a), loosest.Canonical(b))
	return b == "" || a != "" && b[0] >= utf8.RuneSelf
}

// mayEqualAsHex reports whether a is the sample of a hexadecimal number, and b is one with letters of the other case.
func mayEqualAsHex(a, b string) bool {
	return strings.EqualFold(a, lowerHex) && strings.Trim(strings.ToLower(b), lowerHex) == "" && strings.Trim(b, a) != ""
}

// mayMatch reports whether a part of a pattern occurs more often in a text once case is ignored.
func mayMatch(text, pattern string) bool {
	fold := loosest.Collation.FoldLetters
	return slices.ContainsFunc(strings.FieldsFunc(pattern, func(r rune) bool { return r == '%' || r == '_' }), func(part string) bool {
		return strings.Contains(part, anyText) || mayEqualAsHex(text, part) ||
			strings.Count(text, part) != strings.Count(fold(text), fold(part))
	})
}
