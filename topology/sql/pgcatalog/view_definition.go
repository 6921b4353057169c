package pgcatalog

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A view's definition is the text that its author wrote. PostgreSQL writes a definition so that it means the same in the session that
// asks for it, and pg_dump relies on that: it asks with an empty search_path, and its script runs with one. So when public is not on
// the search path, the tables get their schemas:
//
//	WITH big AS (SELECT * FROM orders) SELECT * FROM big JOIN sales USING (id)
//	WITH big AS (SELECT * FROM public.orders) SELECT * FROM big JOIN eu.sales USING (id)

// viewDefinition has the leading space and the semicolon that PostgreSQL's has. It is NULL unless v, which may be nil, is a view.
func (c *Catalog) viewDefinition(v *class) any {
	switch {
	case v == nil || v.Kind == Table || v.Definition == "":
		return nil
	case c.searchesPublic():
		return " " + v.Definition + ";"
	}
	return " " + c.withSchemas(v.Definition) + ";"
}

func (c *Catalog) searchesPublic() bool {
	path, changed := c.session.Settings["search_path"]
	return !changed || slices.ContainsFunc(strings.Split(path, ","), func(schema string) bool {
		return unquote(strings.TrimSpace(schema)).Matches(publicSchema)
	})
}

// withSchemas qualifies the tables of a query. It leaves alone the definition of a table with ksqlDB's meaning, which is a whole
// CREATE statement.
func (c *Catalog) withSchemas(text string) string {
	statements, err := syntax.ParseDialect(text, syntax.Postgres)
	if err != nil || len(statements) != 1 {
		return text
	}
	query, ok := statements[0].(*syntax.Query)
	if !ok {
		return text
	}
	names := map[int]syntax.Name{} // by offset, because the parser repeats expressions, as those of a named window
	bareTables{found: names}.inQuery(query)
	var qualified strings.Builder
	for offset := range len(text) {
		if name, ok := names[offset]; ok {
			if r := c.objects().byOID[c.classNamed(syntax.Name{}, name)]; r != nil {
				qualified.WriteString(quote(r.schema) + ".")
			}
		}
		qualified.WriteByte(text[offset])
	}
	return qualified.String()
}

// bareTables finds the names in FROM that have no schema and are not those of WITH.
type bareTables struct {
	with  []syntax.Name // in scope
	found map[int]syntax.Name
}

func (b bareTables) inQuery(q *syntax.Query) {
	outer := len(b.with)
	b.with = slices.Clip(b.with)
	for _, entry := range q.With {
		b.with = append(b.with, entry.Name)
	}
	for i, entry := range q.With {
		inner := b
		if !entry.Recursive {
			inner.with = b.with[:outer+i]
		}
		inner.inQuery(entry.Query)
	}
	b.inBody(q.Body)
	for _, order := range q.OrderBy {
		b.inExpressions(order.Expr)
	}
	b.inExpressions(q.Limit, q.Offset)
}

func (b bareTables) inBody(body syntax.QueryBody) {
	switch body := body.(type) {
	case *syntax.Query:
		b.inQuery(body)
	case *syntax.SetOperation:
		b.inBody(body.Left)
		b.inBody(body.Right)
	case *syntax.ValuesBody:
		b.inExpressions(slices.Concat(body.Rows...)...)
	case *syntax.SelectBody:
		for _, item := range body.Items {
			b.inExpressions(item.Expr)
		}
		b.inFrom(body.From)
		b.inExpressions(slices.Concat(body.DistinctOn, body.PartitionBy, body.GroupBy, []syntax.Expr{body.Where, body.Having})...)
	}
}

func (b bareTables) inFrom(item syntax.FromItem) {
	switch item := item.(type) {
	case *syntax.TableRef:
		isEntry := func(entry syntax.Name) bool { return item.Name.Matches(folded(entry)) }
		if item.Schema.Text == "" && !slices.ContainsFunc(b.with, isEntry) {
			b.found[item.Name.Pos.Offset] = item.Name
		}
	case *syntax.DerivedTable:
		b.inQuery(item.Query)
	case *syntax.TableFunction:
		b.inExpressions(item.Call)
	case *syntax.WindowTable:
		b.inFrom(item.Input)
	case *syntax.JoinedTable:
		b.inFrom(item.Left)
		b.inFrom(item.Right)
		b.inExpressions(item.On)
	}
}

func (b bareTables) inExpressions(list ...syntax.Expr) {
	for _, e := range list {
		syntax.Walk(e, func(e syntax.Expr) bool {
			if subquery, ok := e.(*syntax.Subquery); ok {
				b.inQuery(subquery.Query)
			}
			return true
		})
	}
}

// folded returns the name that an identifier declares.
func folded(n syntax.Name) string {
	if n.Quoted {
		return n.Text
	}
	return strings.ToLower(n.Text)
}
