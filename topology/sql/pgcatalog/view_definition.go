package pgcatalog

import (
	"strings"

	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A view's definition is the text that its author wrote. PostgreSQL writes a definition so that it means the same in the session that
// asks for it, and pg_dump relies on that: it asks with an empty search_path, and its script runs with one. So unless the search
// path is public alone, the tables get their schemas:
//
//	WITH big AS (SELECT * FROM orders) SELECT * FROM big JOIN sales USING (id)
//	WITH big AS (SELECT * FROM public.orders) SELECT * FROM big JOIN eu.sales USING (id)

// viewDefinition has the leading space and the semicolon that PostgreSQL's has. It is NULL unless v, which may be nil, is a view.
func (c *Catalog) viewDefinition(v *class) any {
	switch {
	case v == nil || v.Kind == Table || v.Definition == "":
		return nil
	case c.searchesOnlyPublic():
		return " " + v.Definition + ";"
	}
	return " " + c.withSchemas(v.Definition) + ";"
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
	return syntax.ReplaceTables(query, func(name syntax.Name, _ bool) []string {
		if r := c.objects().byOID[c.firstClass(name, (*class).bare)]; r != nil && name.Schema == nil {
			if name.Quoted {
				return []string{quote(r.schema), `"` + strings.ReplaceAll(name.Text, `"`, `""`) + `"`}
			}
			return []string{quote(r.schema), name.Text}
		}
		return nil
	})
}
