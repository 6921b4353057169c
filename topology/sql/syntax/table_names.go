package syntax

import (
	"maps"
	"slices"
	"strings"
)

// ReplaceTables returns a statement of the dialect Postgres with other names for some of its relations. All else stays as it is written.
// replace gets the name that a CREATE defines or an INSERT writes, and then each table that the query reads. It returns the quoted parts
// of the new name, or nil. A table keeps its old name as an alias if the query may depend on that:
//
//	SELECT orders.id FROM orders
//	SELECT orders.id FROM public.sales AS orders
//
// Unstable: it is for the engine.
func ReplaceTables(st Statement, replace func(n Name, read bool) []string) string {
	target, query := targetAndQuery(st)
	e := &nameEditor{statement: st.Span()}
	if target.Text != "" {
		from := target
		for from.Schema != nil {
			from = *from.Schema
		}
		e.replace(from.Pos, target, replace(target, false))
	}
	if query == nil {
		return e.result()
	}
	tables := map[int]*TableRef{} // by offset, because the parser repeats expressions, as those of a named window
	tableFinder{found: tables}.inQuery(query)
	words := e.otherWords(query, tables)
	for _, offset := range slices.Sorted(maps.Keys(tables)) {
		t := tables[offset]
		parts := replace(t.Name.In(t.Schema), true)
		if e.replace(t.Pos, t.Name, parts); parts == nil || t.Alias.Name.Text != "" {
			continue
		}
		name := strings.ReplaceAll(strings.Trim(parts[len(parts)-1], `"`), `""`, `"`)
		if !t.Name.Matches(name) && (words[capitals(name)] || words[capitals(t.Name.Text)]) {
			e.text.WriteString(" AS " + e.statement.Text[t.Name.Pos.Offset-e.statement.Pos.Offset:e.copied])
		}
	}
	return e.result()
}

func targetAndQuery(st Statement) (Name, *Query) {
	switch st := st.(type) {
	case *Create:
		return st.Name, st.Query
	case *CreateView:
		return st.Name, st.Query
	case *Insert:
		return st.Into, st.Query
	case *Query:
		return Name{}, st
	}
	return Name{}, nil
}

// nameEditor copies a statement from left to right.
type nameEditor struct {
	statement Written
	text      strings.Builder
	copied    int // bytes of the statement
}

func (e *nameEditor) lexerAt(at Pos) lexer {
	l := newLexer(e.statement.Text)
	l.dialect, l.at.Offset = Postgres, at.Offset-e.statement.Pos.Offset
	return l
}

// replace writes parts in place of the text from a position to the end of a name, unless they are nil.
func (e *nameEditor) replace(from Pos, last Name, parts []string) {
	if parts == nil {
		return
	}
	e.text.WriteString(e.statement.Text[e.copied : from.Offset-e.statement.Pos.Offset])
	if before := e.text.String(); before != "" && inWord(rune(before[len(before)-1])) { // FROM"t"
		e.text.WriteByte(' ')
	}
	for i, part := range parts {
		if i > 0 {
			e.text.WriteByte('.')
		}
		e.text.WriteString(part)
	}
	l := e.lexerAt(last.Pos)
	if e.copied = l.next().end; e.copied < len(e.statement.Text) && inWord(rune(e.statement.Text[e.copied])) { // "t"WHERE
		e.text.WriteByte(' ')
	}
}

func (e *nameEditor) result() string { return e.text.String() + e.statement.Text[e.copied:] }

// otherWords returns the words of a query in capitals, except the names of its tables.
func (e *nameEditor) otherWords(q *Query, tables map[int]*TableRef) map[string]bool {
	words, isTable := map[string]bool{}, map[int]bool{}
	for _, t := range tables {
		isTable[t.Name.Pos.Offset-e.statement.Pos.Offset] = true
	}
	l := e.lexerAt(q.Pos)
	for t := l.next(); t.kind != endToken && t.kind != badToken; t = l.next() {
		if (t.kind == wordToken || t.kind == quotedToken) && !isTable[t.pos.Offset] {
			words[capitals(t.text)] = true
		}
	}
	return words
}

// tableFinder finds the names in FROM that are not those of WITH.
type tableFinder struct {
	with  []Name // in scope
	found map[int]*TableRef
}

func (f tableFinder) inQuery(q *Query) {
	outer := len(f.with)
	f.with = slices.Clip(f.with)
	for _, entry := range q.With {
		f.with = append(f.with, entry.Name)
	}
	for i, entry := range q.With {
		inner := f
		if !entry.Recursive {
			inner.with = f.with[:outer+i]
		}
		inner.inQuery(entry.Query)
	}
	f.inBody(q.Body)
	for _, order := range q.OrderBy {
		f.inExpressions(order.Expr)
	}
	f.inExpressions(q.Limit, q.Offset)
}

func (f tableFinder) inBody(body QueryBody) {
	switch body := body.(type) {
	case *Query:
		f.inQuery(body)
	case *SetOperation:
		f.inBody(body.Left)
		f.inBody(body.Right)
	case *ValuesBody:
		f.inExpressions(slices.Concat(body.Rows...)...)
	case *SelectBody:
		for _, item := range body.Items {
			f.inExpressions(item.Expr)
		}
		f.inFrom(body.From)
		f.inExpressions(slices.Concat(body.DistinctOn, body.PartitionBy, body.GroupBy, []Expr{body.Where, body.Having})...)
	}
}

func (f tableFinder) inFrom(item FromItem) {
	switch item := item.(type) {
	case *TableRef:
		isEntry := func(entry Name) bool { return item.Name.Matches(declaredName(entry)) }
		if item.Schema.Text != "" || !slices.ContainsFunc(f.with, isEntry) {
			f.found[item.Offset] = item
		}
		f.inExpressions(item.AsOf)
	case *DerivedTable:
		f.inQuery(item.Query)
	case *TableFunction:
		f.inExpressions(item.Call)
	case *WindowTable:
		f.inFrom(item.Input)
	case *JoinedTable:
		f.inFrom(item.Left)
		f.inFrom(item.Right)
		f.inExpressions(item.On)
	}
}

func (f tableFinder) inExpressions(list ...Expr) {
	for _, e := range list {
		Walk(e, func(e Expr) bool {
			if subquery, ok := e.(*Subquery); ok {
				f.inQuery(subquery.Query)
			}
			return true
		})
	}
}

// declaredName returns the name that an identifier declares.
func declaredName(n Name) string {
	if n.Quoted {
		return n.Text
	}
	return strings.ToLower(n.Text)
}
