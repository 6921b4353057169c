package syntax

import (
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/topology/sql/row"
)

func textLiteral(at Pos, text string) Expr {
	return &Literal{at, row.Of(row.Varchar), row.FromText(text)}
}

func intLiteral(at Pos, n int32) Expr { return &Literal{at, row.Of(row.Int), row.FromInt(int64(n))} }

func callOf(at Pos, name string, args ...Expr) *Call {
	return &Call{Pos: at, Name: Name{Text: name, Pos: at}, Args: args}
}

func (p *parser) parameter() Expr {
	t := p.advance()
	n, err := strconv.Atoi(t.text)
	if err != nil || n < 1 || n > maxParameter {
		p.fail(t.pos, "there is no parameter $%s; they are numbered from 1 to %d", shown(t.text), maxParameter)
	}
	return &Parameter{t.pos, n}
}

// enclosed takes an expression, a subquery or a row constructor in parentheses.
func (p *parser) enclosed() Expr {
	at := p.tok.pos
	list := p.enclosedList()
	if len(list) > 1 {
		return p.rowOf(at, list)
	}
	return list[0]
}

// enclosedList takes a subquery or at least one expression in parentheses.
func (p *parser) enclosedList() []Expr {
	defer p.close(p.open("("))
	query := p.startsQuery(0)
	list := []Expr{p.expressionOrQuery()}
	for !query && p.accept(",") {
		list = append(list, p.inner())
	}
	return list
}

// expressionOrQuery takes what follows an opening parenthesis. A query is returned as a scalar subquery.
func (p *parser) expressionOrQuery() Expr {
	at, from, copied := p.last.pos, p.tok.pos, p.size.copied
	var first QueryBody
	if !p.startsQuery(0) {
		e := p.inner()
		s := scalarSubquery(e)
		if s == nil || !p.continuesQuery() {
			return e
		}
		first = s.Query
	}
	q := p.fullQuery(first, from)
	if p.size.subqueries == nil {
		p.size.subqueries = map[*Query]int{}
	}
	p.size.subqueries[q] = len(q.Text) + p.size.copied - copied
	return &Subquery{at, ScalarSubquery, q}
}

// scalarSubquery returns e if it is one, or else nil.
func scalarSubquery(e Expr) *Subquery {
	if s, ok := e.(*Subquery); ok && s.Kind == ScalarSubquery {
		return s
	}
	return nil
}

// innerArray takes [1, 2] within ARRAY[…].
func (p *parser) innerArray() Expr {
	p.enter()
	defer p.leave()
	return p.construct(p.tok.pos, row.Array)
}

// relationalOperand takes an operand of the full grammar that begins with a name.
func (p *parser) relationalOperand() Expr {
	t, next := p.tok, p.peek()
	switch {
	case t.is("EXISTS", "ARRAY") && next.key == "(" && (p.startsQuery(2) || p.ahead(2).key == "("):
		return p.keywordSubquery()
	case t.key == "ROW" && next.key == "(" && p.postgres():
		p.advance()
		return p.rowOf(t.pos, p.enclosedList())
	case t.is("B", "X") && next.kind == stringToken:
		p.refuse("a bit string", `write a number, or '\x…'::bytea`)
	case t.key == "U" && next.key == "&" && p.ahead(2).kind == stringToken && p.ahead(2).pos.Offset == t.end+1:
		p.refuse("U&'…'", `write E'\u…'`)
	case p.atTypedLiteral(next):
		to := p.castType()
		at := p.tok.pos
		return &Cast{t.pos, textLiteral(at, p.stringLiteral("a value")), to}
	}
	return p.qualified(p.name("an expression"))
}

// keywordSubquery takes EXISTS (query) or ARRAY (query).
func (p *parser) keywordSubquery() Expr {
	t := p.advance()
	list := p.enclosedList()
	s := scalarSubquery(list[0])
	if s == nil || len(list) > 1 {
		return &Call{Pos: t.pos, Name: t.name(), Args: list}
	}
	s.Pos, s.Kind = t.pos, ArraySubquery
	if t.key == "EXISTS" {
		s.Kind = ExistsSubquery
	}
	return s
}

// qualified takes the rest of a column, a variable or a call.
func (p *parser) qualified(first Name) Expr {
	ref := &ColumnRef{Pos: first.Pos, Name: first}
	if p.tok.key != "(" {
		for _, v := range slices.Backward(p.scope.variables) {
			if first.Matches(v.Text) {
				return &Variable{first.Pos, first}
			}
		}
	}
	for dots := 0; (dots == 0 || dots == 1 && isSchema(first)) && p.accept("."); dots++ {
		if p.tok.key == "*" {
			p.refuse("t.* within an expression", "name the columns")
		}
		ref.Schema, ref.Of, ref.Name = ref.Of, ref.Name, p.anyName("the name of a column")
	}
	if p.tok.key == "(" {
		p.checkSchema(ref.Of)
		return p.relationalCall(ref.Name)
	}
	// Many streams have a column called user, so the binder decides about that word.
	if call := ValueFunction(ref); call != nil && p.postgres() && !first.Matches("user") {
		return call
	}
	return ref
}
