package expr

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Uses declares that an operation at a position uses the equality or the order of a type, and tells s.Inexact if that may differ
// from the database. If it depends on the values, each of them has to be passed to check, which is otherwise nil.
func (s Scope) Uses(at syntax.Pos, t row.Type, use dbtype.Use) (check func(row.Value)) {
	if t.Nested() {
		return s.usesParts(at, t, use)
	}
	rules, report := t.Rules, s.Inexact
	exactness := rules.Exactness(use)
	if exactness == dbtype.Always {
		return nil
	}
	warning := rules.Warning(use)
	switch foreseen := exactness == dbtype.Never || rules.NeedsASCII(use); {
	case foreseen && report != nil:
		report(warning, exactness == dbtype.Never)
	case !foreseen && report == nil && s.Failed != nil: // a stored query, whose CREATE had no reason to warn
		failed := s.Failed
		report = func(warning string, _ bool) { failed(at, warning) }
	}
	if report == nil || exactness == dbtype.Never {
		return nil
	}
	return func(v row.Value) {
		if v.Set && !rules.Covers(use, v.Text) {
			report(warning, true)
		}
	}
}

func (s Scope) usesParts(at syntax.Pos, t row.Type, use dbtype.Use) func(row.Value) {
	if !HasRules(t) {
		return nil
	}
	checks := make([]func(row.Value), max(len(t.Fields), 1))
	if t.Kind == row.Map {
		checks = append(checks, nil)
	}
	for i := range checks {
		checks[i] = s.Uses(at, t.Part(i), use)
	}
	return func(v row.Value) {
		for i, part := range parts(v.Text) {
			if check := checks[i%len(checks)]; check != nil {
				check(part)
			}
		}
	}
}

// Using is Uses for the values of an expression. It returns the expression with the check.
func (s Scope) Using(at syntax.Pos, c Compiled, use dbtype.Use) Compiled {
	switch check, eval := s.Uses(at, c.Type, use), c.Eval; {
	case check == nil || c.bad():
	case c.Constant:
		check(eval(nil))
	default:
		c.Eval = func(r row.Row) row.Value {
			v := eval(r)
			check(v)
			return v
		}
	}
	return c
}

// using is Scope.Using for an operand that is compared in the type t.
func (b *binder) using(x operand, t row.Type, use dbtype.Use) operand {
	if HasRules(t) {
		c := x.Compiled
		c.Type = t
		x.Eval = b.scope.Using(x.e.Position(), c, use).Eval
	}
	return x
}

func useOf(ordered bool) dbtype.Use {
	if ordered {
		return dbtype.Order
	}
	return dbtype.Equality
}

// ruledMatch is match for operands of which at least one has rules.
func (b *binder) ruledMatch(at syntax.Expr, x, y operand, ordered bool) (match, bool) {
	b.usesDoubted(useOf(ordered), x, y)
	b.usesYear(x.Type, y)
	b.usesYear(y.Type, x)
	switch {
	case x.Type.Rules.Is(dbtype.MySQLEnum) && isWhole(y.Type):
		return match{b.labelNumber(x), y, orderWhole}, true
	case y.Type.Rules.Is(dbtype.MySQLEnum) && isWhole(x.Type):
		return match{nil, b.apply(typeInt, y, b.labelNumber(y)), orderWhole}, true
	}
	m, ok := b.pgMatch(at, x, y)
	if !ok {
		return m, false
	}
	use, order := useOf(ordered), m.order
	m.y = b.using(m.y, m.y.Type, use)
	if check := b.scope.Uses(at.Position(), m.y.Type, use); check != nil {
		m.order = func(u, v row.Value) int {
			check(u)
			return order(u, v)
		}
	}
	return m, true
}

// usesDoubted declares a use of times and numbers before they are converted, since only text passes a doubt on.
func (b *binder) usesDoubted(use dbtype.Use, operands ...operand) {
	for _, x := range operands {
		if x.Type.Rules.Doubted() && x.Type.Kind != row.Varchar {
			b.scope.Uses(syntax.Pos{}, x.Type, use)
		}
	}
}

// usesYear declares the comparison of a type with other operands, or with their elements. MySQL converts a constant to the YEAR that it
// is compared with, but only in some conditions and query plans, so that cannot be imitated.
func (b *binder) usesYear(t row.Type, others ...operand) {
	if !t.Rules.Is(dbtype.MySQLYear) || b.scope.Inexact == nil {
		return
	}
	for _, x := range others {
		_, isParameter := x.e.(*syntax.Parameter)
		unchecked := isParameter && t.Rules.Doubted() // only a plan that never runs has such a mark
		if unchecked || x.Constant && isShortYear(x.Type, x.Eval(nil)) {
			b.scope.Inexact(t.Rules.Warning(dbtype.ShortYear), true)
		}
	}
}

// isShortYear reports whether a value changes when it is converted to a YEAR. The number 0 does not, but the texts '0' and '00' are 2000.
func isShortYear(t row.Type, v row.Value) bool {
	if !v.Set {
		return false
	}
	if t.Kind == row.Array {
		for _, element := range parts(v.Text) {
			if isShortYear(*t.Element, element) {
				return true
			}
		}
		return false
	}
	text := strings.TrimSpace(string(row.AppendText(nil, t, v)))
	n, err := strconv.ParseFloat(text, 64)
	isShortZero := n == 0 && t.Kind == row.Varchar && text != "0000"
	return err == nil && (0 < n && n < 100 || n != math.Trunc(n) || isShortZero)
}

func (b *binder) labelNumber(x operand) step {
	check := b.scope.Uses(x.e.Position(), x.Type, dbtype.Order)
	return func(v row.Value) row.Value {
		number, known := x.Type.Rules.Number(v.Text)
		if !known && check != nil {
			check(v)
		}
		return row.FromInt(int64(number))
	}
}

// likeOperands converts the operands of LIKE so that their bytes match as the database matches them. It returns the changed e.
func (b *binder) likeOperands(e syntax.Like, x, pattern operand) (_ *syntax.Like, _, _ operand) {
	collation := collationOf(x.Type).Merge(collationOf(pattern.Type))
	b.usesFunction("LIKE", x, pattern)
	var fold func(string) string
	switch {
	case collation.Fold != dbtype.NoFold:
		fold = collation.FoldLetters
	case x.Type.Rules.Is(dbtype.CIText), e.AnyCase && collation.ASCIICase && b.scope.postgres():
		fold, e.AnyCase = collation.Lower, false
	}
	text := collated(typeVarchar, collation)
	x = b.using(b.apply(text, x, printed(x.Type)), text, dbtype.Equality)
	if pattern = b.using(b.pgCoerce(pattern, text), text, dbtype.Equality); fold == nil {
		return &e, x, pattern
	}
	if strings.ToLower(e.Escape) != strings.ToUpper(e.Escape) {
		b.refuseAs(codeUnsupported, &e, "a letter cannot be the ESCAPE of a LIKE that ignores case; use another character")
	}
	folded := func(v row.Value) row.Value { return row.FromText(fold(v.Text)) }
	return &e, b.apply(text, x, folded), b.apply(text, pattern, folded)
}

// usesFunction declares that a function computes with its operands, which is not exact for an opaque type.
func (b *binder) usesFunction(name string, operands ...operand) {
	for _, x := range operands {
		if x.Type.Rules.Is(dbtype.Opaque) {
			b.using(x, x.Type, dbtype.Use(name))
		}
	}
}

// Functions and operators by what they use of their arguments.
var (
	orderingCalls = strings.Fields("MIN MAX GREATEST LEAST PERCENTILE_DISC MODE TOPK TOPKDISTINCT ARRAY_MIN ARRAY_MAX ARRAY_SORT")
	// These order by their second argument.
	orderingByCalls = strings.Fields("MIN_BY MAX_BY ARG_MIN ARG_MAX")
	equatingCalls   = strings.Fields("COLLECT_SET COUNT_DISTINCT APPROX_COUNT_DISTINCT ARRAY_POSITION ARRAY_POSITIONS ARRAY_REMOVE " +
		"ARRAY_REPLACE ARRAY_CONTAINS ARRAY_DISTINCT ARRAY_EXCEPT ARRAY_INTERSECT ARRAY_UNION @> <@ &&")
	// These compare bytes here, and follow the collation in a database. So do the functions REGEXP_….
	searchingCalls = strings.Fields("STRPOS POSITION INSTR FIELD HISTOGRAM ~ !~ ~~ !~~")
	// These also ignore case for citext.
	citextCalls = strings.Fields("REPLACE SPLIT_PART TRANSLATE")
	// These see the padding of char(n).
	paddedCalls = strings.Fields("OCTET_LENGTH ~ !~ ~* !~* ~~ !~~ ~~* !~~*")
	// These only pass values on, or print them.
	passingCalls = strings.Fields("COUNT COALESCE IFNULL NULLIF ARRAY_AGG COLLECT_LIST LATEST_BY_OFFSET EARLIEST_BY_OFFSET ANY_VALUE " +
		"CONCAT CONCAT_WS FORMAT PG_TYPEOF")
)

// applyRules adapts the arguments of a call that have rules. It returns an implementation if the usual ones do not fit.
func (c *call) applyRules() *overload {
	for i, x := range c.args {
		if HasRules(x.Type) {
			c.args[i] = c.ruledArgument(i, x)
		}
	}
	if len(c.args) != 1 || c.args[0].Type.Rules == nil || c.args[0].Type.Kind != row.Varchar {
		return nil
	}
	switch rules := c.args[0].Type.Rules; {
	case c.name == "SUM" && rules.Is(dbtype.Money):
		return &overload{aggregate: moneySum}
	case !rules.Collation.ASCIICase || !c.scope.postgres():
	case c.name == "LOWER":
		return c.choose(pgBuilt("text -> text", ofText(rules.Collation.Lower)), c.knownTypes(), costImpossible)
	case c.name == "UPPER":
		return c.choose(pgBuilt("text -> text", ofText(dbtype.UpperASCII)), c.knownTypes(), costImpossible)
	}
	return nil
}

const enumExtreme = "min and max of an ENUM may differ from the database's, which compares positions if it uses an index, and else text; " +
	"cast the column to text, or write ORDER BY with LIMIT 1"

func (c *call) ruledArgument(i int, x operand) operand {
	among, rules := func(names []string) bool { return slices.Contains(names, c.name) }, x.Type.Rules
	searches := among(searchingCalls) || strings.HasPrefix(c.name, "REGEXP_")
	if c.e.Distinct {
		x = c.using(x, x.Type, dbtype.Equality)
	}
	switch {
	case among(orderingCalls), among(orderingByCalls) && i == 1:
		if (c.name == "MIN" || c.name == "MAX") && c.scope.Inexact != nil && rules.HasTwoOrders() {
			c.scope.Inexact(enumExtreme, true)
		}
		x.Type = compared(x.Type)
		return c.using(x, x.Type, dbtype.Order)
	case among(equatingCalls):
		return c.using(x, x.Type, dbtype.Equality)
	case searches && collationOf(x.Type).Equality != dbtype.Always, rules.Is(dbtype.CIText) && (searches || among(citextCalls)):
		return c.using(x, x.Type, dbtype.Use(c.name))
	case rules.Is(dbtype.Char) && i == 0 && among(paddedCalls), c.name == "CONCAT" && printed(x.Type) != nil:
		return c.apply(typeVarchar, x, printed(x.Type))
	case rules.Is(dbtype.MySQLFloat) && c.name == "SUM":
		return c.pgCoerce(x, typeDouble)
	case !among(passingCalls):
		c.usesFunction(c.name, x)
	}
	return x
}
