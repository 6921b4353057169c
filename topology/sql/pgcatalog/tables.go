package pgcatalog

import (
	_ "embed"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Table finds a table of the catalog. Without a schema it looks in pg_catalog. The columns are read-only. Unless the table is a
// view in PostgreSQL, the last one is the system column tableoid, which the binder leaves out of *.
func (c *Catalog) Table(schema, name syntax.Name) (columns []row.Column, rows func() []row.Row, ok bool) {
	if schema.Text == "" {
		schema.Text = systemSchema
	}
	for _, t := range tables() {
		if name.Matches(t.name) && schema.Matches(t.schema) {
			return t.columns, func() []row.Row { return t.rows(c) }, true
		}
	}
	return nil, nil, false
}

// contents has the tables that can have rows.
var contents = map[string]func(*Catalog) []fields{
	"pg_am": (*Catalog).pgAM, "pg_attribute": (*Catalog).pgAttribute, "pg_class": (*Catalog).pgClass,
	"pg_collation": (*Catalog).pgCollation, "pg_constraint": (*Catalog).pgConstraint, "pg_database": (*Catalog).pgDatabase,
	"pg_depend": (*Catalog).pgDepend, "pg_index": (*Catalog).pgIndex, "pg_indexes": (*Catalog).pgIndexes,
	"pg_language": (*Catalog).pgLanguage, "pg_matviews": (*Catalog).pgMatviews, "pg_namespace": (*Catalog).pgNamespace,
	"pg_proc": (*Catalog).pgProc, "pg_rewrite": (*Catalog).pgRewrite, "pg_roles": (*Catalog).pgRoles,
	"pg_settings": (*Catalog).pgSettings, "pg_stat_user_tables": (*Catalog).pgStatUserTables, "pg_tables": (*Catalog).pgTables,
	"pg_tablespace": (*Catalog).pgTablespace, "pg_type": (*Catalog).pgType, "pg_user": (*Catalog).pgUser, "pg_views": (*Catalog).pgViews,
	"pg_description": (*Catalog).pgDescription, "pg_extension": (*Catalog).pgExtension, "pg_statio_all_tables": (*Catalog).pgStatioAllTables,
	"pg_attrdef": (*Catalog).pgAttrdef,

	"character_sets": (*Catalog).characterSets, "columns": (*Catalog).columns, "constraint_column_usage": (*Catalog).keyColumns,
	"key_column_usage": (*Catalog).keyColumns, "schemata": (*Catalog).schemata, "table_constraints": (*Catalog).tableConstraints,
	"tables": (*Catalog).tables, "views": (*Catalog).views, "check_constraints": (*Catalog).checkConstraints,
}

// fields is a row by column name. See valueOf for the types of its values.
type fields map[string]any

// table is the definition of a catalog table.
type table struct {
	schema, name string
	oid          uint32
	columns      []row.Column
	declared     int // how many of the columns are no system columns
	defaults     row.Row
}

// firstViewOID is above the OIDs of PostgreSQL's catalog tables, and below those of its views.
const firstViewOID = 10000

//go:embed tables.txt
var tablesText string

var tables = sync.OnceValue(func() (all []*table) {
	for _, paragraph := range strings.Split(tablesText, "\n\n")[1:] {
		words := strings.Fields(paragraph)
		oid, _ := strconv.Atoi(words[2]) // a test compares the file with PostgreSQL
		t := &table{schema: words[0], name: words[1], oid: uint32(oid)}
		for _, column := range words[3:] {
			column, notNull := strings.CutSuffix(column, "!")
			t.columns = append(t.columns, parseColumn(column))
			t.defaults = append(t.defaults, row.Value{Set: notNull})
		}
		if t.declared = len(t.columns); t.oid < firstViewOID {
			t.columns, t.defaults = append(t.columns, parseColumn("tableoid:oid")), append(t.defaults, valueOf(t.oid))
		}
		all = append(all, t)
	}
	return all
})

// parseColumn reads name:type.
func parseColumn(text string) row.Column {
	name, typeName, _ := strings.Cut(text, ":")
	return row.Column{Name: name, Type: typesByName[typeName].sql}
}

func (t *table) rows(c *Catalog) (rows []row.Row) {
	list := contents[t.name]
	if list == nil {
		return nil
	}
	for _, f := range list(c) {
		r := slices.Clone(t.defaults)
		for i, column := range t.columns {
			if v, ok := f[column.Name]; ok {
				r[i] = valueOf(v)
			}
		}
		rows = append(rows, r)
	}
	return rows
}

// valueOf converts a Go value. nil is NULL.
func valueOf(v any) row.Value {
	switch v := v.(type) {
	case bool:
		return row.FromBool(v)
	case int:
		return row.FromInt(int64(v))
	case uint32:
		return row.FromInt(int64(v))
	case float64:
		return row.FromFloat(v)
	case string:
		return row.FromText(v)
	case []any:
		return arrayOf(v)
	case []string:
		return arrayOf(v)
	}
	return row.Value{}
}

func arrayOf[T any](list []T) row.Value {
	elements := make(row.Row, len(list))
	for i, e := range list {
		elements[i] = valueOf(e)
	}
	return row.Pack(elements...)
}

// orNull makes the zero value NULL.
func orNull[T comparable](v T) any {
	if v == *new(T) {
		return nil
	}
	return v
}
