package syntax

import (
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Text formats e canonically, so that it parses back to the same tree: keywords and function names in upper case, and parentheses
// only where needed. column formats each column. With it, unquoted fields are in lower case, so that equivalent expressions have
// the same text. If column is nil, columns and fields keep their spelling. Constants and types are written as the dialect KSQL
// reads them.
func Text(e Expr, column func(*ColumnRef) string) string {
	w := writer{column: column}
	w.expr(e)
	return w.text.String()
}

type writer struct {
	text   strings.Builder
	column func(*ColumnRef) string
}

func (w *writer) put(parts ...string) {
	for _, s := range parts {
		w.text.WriteString(s)
	}
}

// then writes before and e, if there is an e.
func (w *writer) then(before string, e Expr) {
	if e != nil {
		w.put(before)
		w.expr(e)
	}
}

// operand writes e between two texts, in parentheses if it binds less tightly than least.
func (w *writer) operand(before string, e Expr, least level, behind string) {
	if levelOf(e) < least {
		before, behind = before+"(", ")"+behind
	}
	w.then(before, e)
	w.put(behind)
}

func (w *writer) list(list []Expr) {
	separator := ""
	for _, e := range list {
		w.then(separator, e)
		separator = ", "
	}
}

func levelOf(e Expr) level {
	switch e := e.(type) {
	case *Binary:
		return binaryLevel(e.Op)
	case *Quantified, *Lambda:
		return orLevel
	case *Unary:
		if e.Op == "NOT" {
			return notLevel
		}
		if e.Op == "~" {
			return matchLevel
		}
		return signLevel
	case *IsNull:
		return isLevel
	case *In, *Between, *Like:
		return matchLevel
	case *Literal:
		if strings.HasPrefix(literalText(e), "-") {
			return signLevel
		}
	}
	return postfixLevel
}

func (w *writer) expr(e Expr) {
	switch e := e.(type) {
	case *Literal:
		w.put(literalText(e))
	case *ColumnRef:
		w.columnRef(e)
	case *Unary:
		w.unary(e)
	case *Binary:
		l := binaryLevel(e.Op)
		left := l
		if l == compareLevel {
			left++
		}
		w.operand("", e.X, left, " "+e.Op)
		if _, constant := e.Y.(*Literal); e.Op == "->" && (!constant || beginsWord(rune(Text(e.Y, nil)[0]))) {
			l = postfixLevel // a word after the arrow would be a field
		}
		w.operand(" ", e.Y, l+1, "")
	case *IsNull:
		w.operand("", e.X, isLevel, " IS NULL")
	case *In:
		w.operand("", e.X, concatLevel, " IN (")
		w.list(e.List)
		w.put(")")
	case *Between:
		w.operand("", e.X, concatLevel, "")
		w.operand(" BETWEEN ", e.Low, concatLevel, "")
		w.operand(" AND ", e.High, concatLevel, "")
	case *Like:
		w.like(e)
	case *Case:
		w.put("CASE")
		w.then(" ", e.Operand)
		for _, when := range e.Whens {
			w.then(" WHEN ", when.If)
			w.then(" THEN ", when.Then)
		}
		w.then(" ELSE ", e.Else)
		w.put(" END")
	case *Cast:
		if e.Type.Rules.Is(dbtype.Collate) {
			w.then("((", e.X)
			w.put(`) COLLATE "`, e.Type.Rules.Collation.Name, `")`)
			break
		}
		w.then("CAST(", e.X)
		w.put(" AS ", typeText(e.Type), ")")
	case *Call:
		w.call(e)
	case *Index:
		w.operand("", e.X, postfixLevel, "")
		w.operand("[", e.At, orLevel, "]")
	case *Field:
		name := e.Name
		if w.column != nil && !name.Quoted {
			name.Text = shift(name.Text, 'A', 'a')
		}
		w.operand("", e.X, postfixLevel, "->"+nameText(name))
	case *Construct:
		w.construct(e)
	default:
		w.relational(e)
	}
}

func nameText(n Name) string {
	if n.Quoted {
		return backquoted(n.Text)
	}
	return n.Text
}

func (w *writer) columnRef(e *ColumnRef) {
	switch {
	case w.column != nil:
		w.put(w.column(e))
	case e.Of.Text != "":
		w.put(nameText(e.Of), ".", nameText(e.Name))
	case !e.Name.Quoted && capitals(e.Name.Text) == "ARRAY": // before [ it would be a keyword
		w.put("(", e.Name.Text, ")")
	default:
		w.put(nameText(e.Name))
	}
}

func (w *writer) unary(e *Unary) {
	least := postfixLevel
	if _, ok := e.X.(*Literal); ok {
		least++ // -5 would be one literal
	}
	if e.Op == "NOT" {
		w.operand("NOT ", e.X, concatLevel, "")
	} else {
		w.operand(e.Op, e.X, least, "")
	}
}

func (w *writer) like(e *Like) {
	op := " LIKE "
	if e.AnyCase {
		op = " ILIKE "
	}
	w.operand("", e.X, concatLevel, "")
	w.operand(op, e.Pattern, concatLevel, "")
	if e.Escape != "" {
		w.put(" ESCAPE ", QuoteString(e.Escape))
	}
}

func (w *writer) call(e *Call) {
	name := e.Name
	if !name.Quoted {
		name.Text = capitals(name.Text)
	}
	w.put(nameText(name), "(")
	if e.Distinct {
		w.put("DISTINCT ")
	}
	if len(e.Args) == 0 && name.Text == "COUNT" {
		w.put("*")
	}
	w.list(e.Args)
	if e.WithinGroup {
		w.orders(") WITHIN GROUP (ORDER BY ", e.OrderBy)
	} else {
		w.orders(" ORDER BY ", e.OrderBy)
	}
	w.put(")")
	if e.Filter != nil {
		w.operand(" FILTER (WHERE ", e.Filter, orLevel, ")")
	}
	if e.Over != nil {
		w.over(e.Over)
	}
}

func (w *writer) construct(e *Construct) {
	if e.Kind == row.Array {
		w.put("ARRAY[")
		w.list(e.Parts)
		w.put("]")
		return
	}
	w.put(string(e.Kind), "(")
	for i, part := range e.Parts {
		if e.Kind == row.Map && i%2 == 1 {
			w.put(" := ")
		} else if i > 0 {
			w.put(", ")
		}
		if e.Kind == row.Struct {
			w.put(nameText(e.Names[i]), " := ")
		}
		w.expr(part)
	}
	w.put(")")
}

// literalText formats a constant so that it parses back with the same type.
func literalText(e *Literal) string {
	v := e.Value
	if !v.Set {
		return "NULL"
	}
	switch e.Type.Kind {
	case row.Boolean:
		return capitals(strconv.FormatBool(v.True()))
	case row.Int, row.BigInt:
		digits := strconv.FormatInt(v.Int(), 10)
		if e.Type.Kind == row.BigInt && v.Int() == int64(int32(v.Int())) {
			return "INTERVAL '" + digits + " milliseconds'"
		}
		return digits
	case row.Double:
		return strconv.FormatFloat(v.Float(), 'e', -1, 64)
	case row.Decimal:
		if _, err := strconv.ParseInt(v.Text, 10, 64); err == nil {
			return v.Text + "."
		}
		return v.Text
	case row.Varchar, row.Unknown:
		return QuoteString(v.Text)
	}
	return "CAST(" + QuoteString(string(row.AppendText(nil, e.Type, v))) + " AS " + typeText(e.Type) + ")"
}
