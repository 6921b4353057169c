package pgcatalog

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// The OIDs of the tables that pg_depend and pg_description refer to.
const (
	pgProcOID      = 1255
	pgClassOID     = 1259
	pgNamespaceOID = 2615
	pgRewriteOID   = 2618
	pgExtensionOID = 3079
)

func (c *Catalog) pgClass() (rows []fields) {
	for _, r := range c.objects().classes {
		f := fields{
			"oid": r.oid, "relname": r.Name, "relnamespace": oidOf(c.objects().schemas, r.schema),
			"relowner": hashOID(r.Owner), "relam": heapOID,
			"reltuples": -1.0, "relhasindex": len(r.Key) > 0, "relpersistence": "p", "relkind": string(r.Kind),
			"relnatts": len(r.Columns), "relhasrules": r.Definition != "", "relispopulated": true, "relreplident": "d",
			"relchecks": len(r.Details.Checks),
		}
		if len(r.Options) > 0 {
			f["reloptions"] = r.Options
		}
		switch r.Kind {
		case View:
			f["relam"], f["relreplident"] = 0, "n"
		case index:
			f["relam"], f["relreplident"] = btreeOID, "n"
		}
		rows = append(rows, f)
	}
	return rows
}

func (c *Catalog) pgAttribute() (rows []fields) {
	for _, r := range c.objects().classes {
		for i, column := range r.Columns {
			p := postgresType(column.Type)
			f := fields{
				"attrelid": r.oid, "attname": column.Name, "atttypid": p.oid, "attstattarget": -1, "attlen": p.size, "attnum": i + 1,
				"attcacheoff": -1, "atttypmod": int(Describe(column.Type).Modifier), "attbyval": p.byValue(), "attalign": p.alignment(),
				"attstorage": p.storage(), "attnotnull": r.notNull(i), "attislocal": true, "attcollation": p.collation(),
				"atthasdef": r.Details.Defaults[column.Name] != "",
			}
			if p.element != nil {
				f["attndims"] = 1
			}
			rows = append(rows, f)
		}
	}
	return rows
}

func (c *Catalog) pgIndex() (rows []fields) {
	for _, key := range c.classes(index) {
		zeros := slices.Repeat([]any{0}, len(key.Columns))
		rows = append(rows, fields{
			"indexrelid": key.oid, "indrelid": key.table.oid, "indnatts": len(zeros), "indnkeyatts": len(zeros), "indisunique": true,
			"indisprimary": true, "indimmediate": true, "indisvalid": true, "indisready": true, "indislive": true,
			"indkey": key.table.keyNumbers(), "indcollation": zeros, "indclass": zeros, "indoption": zeros,
		})
	}
	return rows
}

func (c *Catalog) pgConstraint() (rows []fields) {
	for _, key := range c.classes(index) {
		rows = append(rows, fields{
			"oid": key.table.oid + constraintOffset, "conname": key.Name, "connamespace": oidOf(c.objects().schemas, key.schema),
			"contype": "p", "convalidated": true,
			"conrelid": key.table.oid, "conindid": key.oid, "confupdtype": " ", "confdeltype": " ", "confmatchtype": " ",
			"conislocal": true, "connoinherit": true, "conkey": key.table.keyNumbers(),
		})
	}
	return append(rows, c.checkRows()...)
}

// keyNumbers returns the attnum of each key column.
func (c *class) keyNumbers() (numbers []any) {
	for _, at := range c.Key {
		numbers = append(numbers, at+1)
	}
	return numbers
}

// pgRewrite has the rule that PostgreSQL keeps for each view. Tools find the inputs of a view through it and pg_depend.
func (c *Catalog) pgRewrite() (rows []fields) {
	for _, v := range c.classes(View, MaterializedView) {
		rows = append(rows, fields{
			"oid": v.oid + ruleOffset, "rulename": "_RETURN", "ev_class": v.oid, "ev_type": "1", "ev_enabled": "O", "is_instead": true,
		})
	}
	return rows
}

func (c *Catalog) pgDepend() (rows []fields) {
	dependency := func(view, on *class, kind string) fields {
		return fields{"classid": pgRewriteOID, "objid": view.oid + ruleOffset, "refclassid": pgClassOID, "refobjid": on.oid, "deptype": kind}
	}
	for _, v := range c.classes(View, MaterializedView) {
		rows = append(rows, dependency(v, v, "i"))
		for _, input := range c.objects().classes {
			bare := input.bare() && slices.Contains(v.Reads, input.Name)
			if !input.builtIn() && (bare || slices.Contains(v.Reads, input.schema+"."+input.Name)) {
				rows = append(rows, dependency(v, input, "n"))
			}
		}
	}
	return append(rows, c.extensionMembers()...)
}

func (c *Catalog) pgTables() (rows []fields) {
	for _, r := range c.classes(Table) {
		rows = append(rows, fields{
			"schemaname": r.schema, "tablename": r.Name, "tableowner": r.Owner, "hasindexes": len(r.Key) > 0, "hasrules": false,
			"hastriggers": false, "rowsecurity": false,
		})
	}
	return rows
}

func (c *Catalog) pgViews() (rows []fields) {
	for _, v := range c.classes(View) {
		rows = append(rows, fields{"schemaname": v.schema, "viewname": v.Name, "viewowner": v.Owner, "definition": c.viewDefinition(v)})
	}
	return rows
}

func (c *Catalog) pgMatviews() (rows []fields) {
	for _, v := range c.classes(MaterializedView) {
		rows = append(rows, fields{
			"schemaname": v.schema, "matviewname": v.Name, "matviewowner": v.Owner, "hasindexes": false, "ispopulated": true,
			"definition": c.viewDefinition(v),
		})
	}
	return rows
}

func (c *Catalog) pgIndexes() (rows []fields) {
	for _, key := range c.classes(index) {
		rows = append(rows, fields{
			"schemaname": key.schema, "tablename": key.table.Name, "indexname": key.Name, "indexdef": key.indexDefinition(false),
		})
	}
	return rows
}

// pgStatUserTables leaves all statistics NULL.
func (c *Catalog) pgStatUserTables() []fields {
	return slices.DeleteFunc(c.pgStatioAllTables(), func(f fields) bool {
		return f["schemaname"] == systemSchema || f["schemaname"] == standardSchema
	})
}

// pgStatioAllTables leaves all statistics NULL. Sequelize finds the OIDs of tables in it.
func (c *Catalog) pgStatioAllTables() (rows []fields) {
	for _, r := range c.classes(Table, MaterializedView) {
		rows = append(rows, fields{"relid": r.oid, "schemaname": r.schema, "relname": r.Name})
	}
	return rows
}

func (c *class) indexDefinition(pretty bool) string {
	table := quote(c.table.Name)
	if !pretty {
		table = quote(c.schema) + "." + table
	}
	return "CREATE UNIQUE INDEX " + quote(c.Name) + " ON " + table + " USING btree " + columnList(c.Columns)
}

func columnList(columns []row.Column) string {
	names := make([]string, len(columns))
	for i, column := range columns {
		names[i] = quote(column.Name)
	}
	return "(" + strings.Join(names, ", ") + ")"
}
