package postgresql

import (
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/cluster/connectors/sql"
	"github.com/millstream-io/millstream/topology/connect"
)

// Dialect returns the dialect of PostgreSQL, for URLs that start with postgres: or postgresql:.
func Dialect() sql.Dialect {
	return sql.Dialect{
		Schemes: []string{"postgres", "postgresql"}, Port: "5432", Open: open,
		Quote: `"`, Numbered: true, NameBytes: 63, NaN: true,
		Tables: `SELECT n.nspname, c.relname FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
			WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition AND n.nspname !~ '^(pg_|information_schema$)' ORDER BY 1, 2`,
		Key: `SELECT a.attname FROM pg_constraint c, unnest(c.conkey) WITH ORDINALITY k(number, place), pg_attribute a
			WHERE c.conrelid = ` + named + ` AND c.contype = 'p'
			AND a.attrelid = c.conrelid AND a.attnum = k.number ORDER BY k.place`,
		Generated: `SELECT attname FROM pg_attribute WHERE attgenerated <> '' AND attrelid = ` + named,
		Now:       "now()", Instant: "{}", Begin: begin, Values: " OVERRIDING SYSTEM VALUE VALUES ",
		Excluded: "excluded.{}", Conflict: " ON CONFLICT ({}) DO UPDATE SET ", Keep: " ON CONFLICT ({}) DO NOTHING",
		Declared: `SELECT attname, format_type(atttypid, atttypmod), information_schema._pg_char_max_length(atttypid, atttypmod),
			information_schema._pg_datetime_precision(atttypid, atttypmod),
			CASE WHEN typcategory = 'A' THEN 'array' WHEN typarray <> 0 AND typdelim = ',' THEN 'element' END
			FROM pg_attribute JOIN pg_type t ON t.oid = atttypid WHERE attrelid = ` + named + ` AND attnum > 0`,
		Traits: `WITH t AS (SELECT ` + named + ` AS oid)
			SELECT 'own' FROM t WHERE obj_description(oid, 'pg_class') = '` + sql.OwnTable + `'
			UNION SELECT 'linked' FROM t JOIN pg_constraint c ON c.contype = 'f' AND t.oid IN (c.conrelid, c.confrelid)
			UNION SELECT 'cascades' FROM t JOIN pg_constraint c ON c.contype = 'f' AND t.oid = c.confrelid AND c.confdeltype NOT IN ('a', 'r')
			UNION SELECT 'no upsert' FROM t JOIN pg_constraint c ON c.contype = 'p' AND t.oid = c.conrelid AND c.condeferrable`,
		DropKey: `WITH k AS (SELECT * FROM pg_constraint WHERE contype = 'p' AND conrelid = ` + named + `)
			SELECT format('DROP CONSTRAINT %I', conname), 0 FROM k UNION ALL SELECT format('ALTER %I DROP NOT NULL', attname), attnum
			FROM k JOIN pg_attribute ON attrelid = conrelid AND attnum = ANY (conkey) ORDER BY 2`,
		Mark: "COMMENT ON TABLE {} IS '" + sql.OwnTable + "'", Widen: "ALTER COLUMN {} TYPE", RowID: "tableoid, ctid", Same: same,
	}
}

// named is the table of the parameters $1 and $2.
const named = "to_regclass(concat_ws('.', quote_ident(nullif($1::text, '')), quote_ident($2::text)))"

// same compares text, since some types have no equality.
func same(column, typeName string, c sql.Column) (before, after string) {
	as := "::text"
	if c.Kind == sql.JSON && !c.Array {
		as = "::jsonb"
	}
	return column + as + " IS NOT DISTINCT FROM CAST(", " AS " + typeName + ")" + as
}

// kinds maps the OIDs of the built-in types to kinds.
var kinds = map[uint32]sql.Kind{
	16: sql.Bool, 17: sql.Bytes, 20: sql.Int64, 21: sql.Int16, 23: sql.Int32, 26: sql.Int64, 114: sql.JSON, 700: sql.Float32,
	701: sql.Float64, 1082: sql.Date, 1083: sql.Time, 1114: sql.Timestamp, 1184: sql.Zoned, 1700: sql.Decimal, 2950: sql.UUID, 3802: sql.JSON,
}

var types = map[sql.Kind]string{
	sql.Text: "text", sql.Bool: "boolean", sql.Int16: "smallint", sql.Int32: "integer", sql.Int64: "bigint", sql.Float32: "real",
	sql.Float64: "double precision", sql.Decimal: "numeric", sql.Bytes: "bytea", sql.Date: "date", sql.Time: "time",
	sql.Timestamp: "timestamp", sql.Zoned: "timestamptz", sql.JSON: "jsonb", sql.UUID: "uuid", sql.Any: "numeric",
}

func (*conn) Type(c sql.Column, _ int) string {
	name := types[c.Kind]
	if c.Kind == sql.Decimal && c.Scale >= 0 && c.Precision >= max(1, c.Scale) && c.Precision <= 1000 {
		name += fmt.Sprintf("(%d, %d)", c.Precision, c.Scale)
	}
	if c.Array {
		name += "[]"
	}
	return name
}

func (c *conn) column(f pgconn.FieldDescription) sql.Column {
	element, array := c.elements[f.DataTypeOID]
	if !array {
		element = f.DataTypeOID
	}
	column := sql.Column{Name: f.Name, Kind: kinds[element], Array: array}
	if digits := int(f.TypeModifier) - 4; column.Kind == sql.Decimal && digits > 0 && digits&0xffff <= 1000 { // else the scale is negative
		column.Precision, column.Scale = digits>>16, digits&0xffff
	}
	return column
}

// rowErrors replace the server's messages, which reveal values. The entry of a class covers its codes that are not listed.
var rowErrors = map[string]string{
	"21": "two rows have the same key", "22": "a value does not fit its column", "22001": "a value is too long for its column",
	"22003": "a number is out of range", "22007": "a date or time cannot be read", "22008": "a date or time is out of range",
	"22012": "a number is divided by zero", "22021": "text is no UTF-8, or has a zero byte", "23": "the row breaks a constraint",
	"23502": "a column may not be null", "23503": "the row breaks a foreign key", "23505": "another row has the same unique value",
	"44": "the row is outside the view", "54": "the row, its key or its table is too large", "P0001": "a trigger has rejected the row",
	"42701": "a column has a name that is taken",
}

func explain(err error) error {
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || len(e.Code) != 5 {
		return err
	}
	why, refused := rowErrors[e.Code]
	if !refused {
		why, refused = rowErrors[e.Code[:2]]
	}
	refusal := fmt.Errorf("%s (%s)", why, strings.TrimSpace("SQLSTATE "+e.Code+" "+e.ColumnName+e.ConstraintName))
	switch {
	case e.Routine == "ExecFindPartition":
		return errors.New("the table has no partition for a row: create it")
	case e.Code == "23503", e.Code == "23505", e.Code == "23001", e.Code == "23P01":
		return sql.Constraint(refusal)
	case refused:
		return connect.Unfit(refusal)
	case e.Code == "42P01":
		return fmt.Errorf("%w: %s", sql.ErrNoTable, e.Message)
	}
	return err
}
