package statements

// No statement can make a captured table or an actor type: they come with a connector or an application. The catalog gives such a table
// an option, so pg_dump writes its columns and its key as statements that only check it:
//
//	CREATE TABLE eu.sales (id bigint NOT NULL, n bigint) WITH (external='true');
//	ALTER TABLE ONLY eu.sales ADD CONSTRAINT sales_pkey PRIMARY KEY (id);

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const externalOption = "external=true"

// isExternal is false with any other property, so that sql.Declare rejects the statement.
func isExternal(c *syntax.Create) bool {
	return c.Table && c.Query == nil && len(c.With) == 1 && strings.EqualFold(c.With[0].Name.Text+"="+c.With[0].Value, externalOption)
}

// expectExternal is the first use of a table, which the later statements of the script find then.
func (b *binder) expectExternal(c *syntax.Create) error {
	s, err := (&resolver{binder: b, mode: declareAlways}).resolve(c.Name)
	if marked := syntax.Errors(err); err != nil && (len(marked) == 0 || marked[0].Code != undefinedTable) {
		return err
	}
	if err != nil || !hasOrigin(s) {
		return withState(undefinedTable, fault.New(fault.ResourceNotFound, "%s is external, and this cluster has no captured table or actor "+
			"type of that name", syntax.QuoteName(c.Name.Text)).WithHint("start its connector or its application first; for an ordinary "+
			"table, leave the option out"))
	}
	var present []string
	columns := visibleColumns(s)
	for _, column := range columns {
		present = append(present, syntax.QuoteName(column.Name)+" "+pgtext.TypeName(column.Type))
	}
	if !slices.EqualFunc(c.Columns, columns, isColumnAsDumped) {
		b.remark(warningPrefix+"%s is external, and keeps its columns (%s); change them in its database or application", called(s),
			strings.Join(present, ", "))
	}
	b.say("%s is there already", called(s))
	return nil
}

// isColumnAsDumped compares types as the catalog shows them, such as jsonb for a STRUCT.
func isColumnAsDumped(d syntax.ColumnDefinition, c sql.Column) bool {
	sameDigits := c.Type.Kind != row.Decimal || d.Type.Equal(c.Type)
	return strings.EqualFold(d.Name.Text, c.Name) && pgcatalog.Describe(d.Type).OID == pgcatalog.Describe(c.Type).OID && sameDigits
}

// expectKey accepts ADD PRIMARY KEY for the key that an external table has.
func (b *binder) expectKey(s *source, key string) error {
	var columns []string
	for _, column := range s.Columns {
		columns = append(columns, spelling(exactName(column.Name, syntax.Pos{}))+" int")
	}
	c := parseCreate("CREATE TABLE t (" + strings.Join(columns, ", ") + ", " + key + ")")
	for i, column := range s.Columns {
		if c == nil || c.Columns[i].Key != column.Key {
			return withState(invalidDefinition, fault.New(fault.InvalidRequest, "%s has another primary key, from its database or application",
				s.called()).WithHint("change it there, or leave this statement out"))
		}
	}
	b.say("%s has that primary key already", s.called())
	return nil
}
