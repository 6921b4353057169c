package pgcatalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Details are the comments and the constraints of a relation. Columns are given by name, and expressions as they were written.
//
// Unstable: it is for the engine.
type Details struct {
	Created        bool // by a user, so that it is no captured table or actor type, whatever its schema
	Comment        string
	ColumnComments map[string]string
	NotNull        []string // beside the primary key
	Defaults       map[string]string
	Checks         []Check
	KeyName        string // "": that of the table, with _pkey
}

// Check is a CHECK constraint.
//
// Unstable: it is for the engine.
type Check struct{ Name, Condition string }

// check is a row of pg_constraint.
type check struct {
	Check
	oid   uint32
	table *class
}

// addChecks numbers constraints like indexes, so that none has the OID of a primary key's constraint.
func (o *objects) addChecks(table *class) {
	for _, k := range table.Details.Checks {
		oid := hashOID(fmt.Sprint(table.oid, k.Name)) + indexOffset
		for slices.ContainsFunc(o.checks, func(other check) bool { return other.oid == oid }) {
			oid += oidsPerName
		}
		o.checks = append(o.checks, check{k, oid, table})
	}
}

// expression has one pair of parentheses around it, as in PostgreSQL, so that a dump of a restored table does not gain more.
func (k check) expression() string {
	if inner, ok := strings.CutPrefix(k.Condition, "("); ok && strings.HasSuffix(inner, ")") {
		if _, err := syntax.ParseExprDialect(inner[:len(inner)-1], syntax.Postgres); err == nil {
			return k.Condition
		}
	}
	return "(" + k.Condition + ")"
}

func (k check) clause() string { return "(" + k.expression() + ")" }

// columnNumbers returns the attnum of each column that the condition names.
func (k check) columnNumbers() (numbers []any) {
	condition, _ := syntax.ParseExprDialect(k.Condition, syntax.Postgres) // one in another dialect names none
	syntax.Walk(condition, func(e syntax.Expr) bool {
		if ref, ok := e.(*syntax.ColumnRef); ok {
			at := slices.IndexFunc(k.table.Columns, func(c row.Column) bool { return ref.Name.Matches(c.Name) })
			if at >= 0 && !slices.Contains(numbers, any(at+1)) {
				numbers = append(numbers, at+1)
			}
		}
		return true
	})
	return numbers
}

func (c *Catalog) checkRows() (rows []fields) {
	for _, k := range c.objects().checks {
		rows = append(rows, fields{
			"oid": k.oid, "conname": k.Name, "connamespace": oidOf(c.objects().schemas, k.table.schema), "contype": "c", "convalidated": true,
			"conrelid": k.table.oid, "confupdtype": " ", "confdeltype": " ", "confmatchtype": " ", "conislocal": true,
			"conkey": k.columnNumbers(), "conbin": k.expression(),
		})
	}
	return rows
}

func (c *Catalog) aboutCheck(k check, f fields) fields {
	f["constraint_catalog"], f["constraint_schema"], f["constraint_name"] = c.session.Database, k.table.schema, k.Name
	return f
}

func (c *Catalog) checkConstraints() (rows []fields) {
	for _, k := range c.objects().checks {
		rows = append(rows, c.aboutCheck(k, fields{"check_clause": k.clause()}))
	}
	return rows
}

func (c *class) notNull(column int) bool {
	return slices.Contains(c.Key, column) || slices.Contains(c.Details.NotNull, c.Columns[column].Name)
}

func (c *Catalog) pgAttrdef() (rows []fields) {
	taken := map[uint32]bool{}
	for _, r := range c.classes(Table) {
		for i, column := range r.Columns {
			if text := r.Details.Defaults[column.Name]; text != "" {
				oid := hashOID(fmt.Sprint(r.oid, column.Name))
				for taken[oid] {
					oid++
				}
				taken[oid] = true
				rows = append(rows, fields{"oid": oid, "adrelid": r.oid, "adnum": i + 1, "adbin": text})
			}
		}
	}
	return rows
}

func (c *Catalog) pgDescription() (rows []fields) {
	add := func(catalog int, oid uint32, column int, comment string) {
		if comment != "" {
			rows = append(rows, fields{"objoid": oid, "classoid": catalog, "objsubid": column, "description": comment})
		}
	}
	for _, s := range c.objects().schemas {
		add(pgNamespaceOID, s.oid, 0, c.schema(s.name).Comment)
	}
	for _, r := range c.objects().classes {
		add(pgClassOID, r.oid, 0, r.Details.Comment)
		for i, column := range r.Columns {
			add(pgClassOID, r.oid, i+1, r.Details.ColumnComments[column.Name])
		}
	}
	return rows
}

// objectDescription needs the name of the catalog if a schema and a relation have the same name, and so the same OID.
func objectDescription(c *Catalog, args row.Row) any {
	id, catalog := oid(args[0]), optional(args, 1).Text
	if r := c.objects().byOID[id]; r != nil && (catalog == "" || catalog == "pg_class") {
		return orNull(r.Details.Comment)
	}
	if name := c.schemaName(id); name != "" && (catalog == "" || catalog == "pg_namespace") {
		return orNull(c.schema(name).Comment)
	}
	return orNull(c.procedure(id).about)
}

func columnDescription(r *class, args row.Row) any {
	if column := args[1].Int(); column > 0 && column <= int64(len(r.Columns)) {
		return orNull(r.Details.ColumnComments[r.Columns[column-1].Name])
	}
	return nil
}
