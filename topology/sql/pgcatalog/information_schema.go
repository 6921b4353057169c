package pgcatalog

import (
	"strconv"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// about adds the name of a relation to a row.
func (c *Catalog) about(r *class, f fields) fields {
	f["table_catalog"], f["table_schema"], f["table_name"] = c.session.Database, r.schema, r.Name
	return f
}

// aboutKey adds the names of a primary key and of its table to a row.
func (c *Catalog) aboutKey(key *class, f fields) fields {
	f["constraint_catalog"], f["constraint_schema"], f["constraint_name"] = c.session.Database, key.schema, key.Name
	return c.about(key.table, f)
}

func yesOrNo(yes bool) string {
	if yes {
		return "YES"
	}
	return "NO"
}

// tables includes materialized views, unlike PostgreSQL's: tools such as Grafana offer only what they find here.
func (c *Catalog) tables() (rows []fields) {
	kinds := map[Kind]string{Table: "BASE TABLE", View: "VIEW", MaterializedView: "MATERIALIZED VIEW"}
	for _, r := range c.classes(Table, View, MaterializedView) {
		rows = append(rows, c.about(r, fields{"table_type": kinds[r.Kind], "is_insertable_into": yesOrNo(r.insertable()), "is_typed": "NO"}))
	}
	return rows
}

func (c *class) insertable() bool {
	return c.Kind == Table && (c.schema == publicSchema || c.Details.Created)
}

func (c *Catalog) columns() (rows []fields) {
	for _, r := range c.classes(Table, View, MaterializedView) {
		for i, column := range r.Columns {
			f := c.about(r, fields{
				"column_name": column.Name, "ordinal_position": i + 1, "is_nullable": yesOrNo(!r.notNull(i)),
				"udt_catalog": c.session.Database, "udt_schema": systemSchema, "dtd_identifier": strconv.Itoa(i + 1),
				"is_self_referencing": "NO", "is_identity": "NO", "identity_cycle": "NO", "is_generated": "NEVER",
				"is_updatable": yesOrNo(r.insertable()), "column_default": orNull(r.Details.Defaults[column.Name]),
			})
			describeType(f, column.Type)
			rows = append(rows, f)
		}
	}
	return rows
}

func describeType(f fields, t row.Type) {
	p := postgresType(t)
	f["data_type"], f["udt_name"] = p.standardName, p.name
	if p.element != nil {
		f["data_type"] = "ARRAY"
	}
	switch p.name {
	case "int2", "int4", "int8":
		f["numeric_precision"], f["numeric_precision_radix"], f["numeric_scale"] = 8*p.size, 2, 0
	case "bpchar":
		if t.Rules != nil && t.Rules.Length > 0 {
			f["character_maximum_length"] = t.Rules.Length
		}
	case "float4":
		f["numeric_precision"], f["numeric_precision_radix"] = 24, 2
	case "float8":
		f["numeric_precision"], f["numeric_precision_radix"] = 53, 2
	case "numeric":
		f["numeric_precision_radix"] = 10
		if t.Kind == row.Decimal {
			f["numeric_precision"], f["numeric_scale"] = t.Precision, t.Scale
		}
	case "date":
		f["datetime_precision"] = 0
	case "time", "timestamp", "timestamptz", "interval":
		f["datetime_precision"] = fractionDigits(t)
	}
}

func fractionDigits(t row.Type) int {
	if !t.Micros {
		return 3
	}
	digits := 6
	for unit := t.RoundTo; unit > 1; unit /= 10 {
		digits--
	}
	return digits
}

func (c *Catalog) views() (rows []fields) {
	for _, v := range c.classes(View) {
		rows = append(rows, c.about(v, fields{
			"view_definition": c.viewDefinition(v), "check_option": "NONE", "is_updatable": "NO", "is_insertable_into": "NO",
			"is_trigger_updatable": "NO", "is_trigger_deletable": "NO", "is_trigger_insertable_into": "NO",
		}))
	}
	return rows
}

func (c *Catalog) tableConstraints() (rows []fields) {
	for _, key := range c.classes(index) {
		rows = append(rows, c.aboutKey(key, fields{
			"constraint_type": "PRIMARY KEY", "is_deferrable": "NO", "initially_deferred": "NO", "enforced": "YES",
		}))
	}
	for _, k := range c.objects().checks {
		rows = append(rows, c.about(k.table, c.aboutCheck(k, fields{
			"constraint_type": "CHECK", "is_deferrable": "NO", "initially_deferred": "NO", "enforced": "YES",
		})))
	}
	return rows
}

func (c *Catalog) keyColumns() (rows []fields) {
	for _, key := range c.classes(index) {
		for i, column := range key.Columns {
			rows = append(rows, c.aboutKey(key, fields{"column_name": column.Name, "ordinal_position": i + 1}))
		}
	}
	return rows
}

func (c *Catalog) schemata() (rows []fields) {
	for _, s := range c.objects().schemas {
		rows = append(rows, fields{"catalog_name": c.session.Database, "schema_name": s.name, "schema_owner": c.schema(s.name).Owner})
	}
	return rows
}

func (c *Catalog) characterSets() []fields {
	return []fields{{
		"character_set_name": "UTF8", "character_repertoire": "UCS", "form_of_use": "UTF8", "default_collate_catalog": c.session.Database,
	}}
}
