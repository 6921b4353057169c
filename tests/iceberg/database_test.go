//go:build integration

package iceberg

// PostgreSQL computes the rows that a table must have. For each column, an expression gives the value under the sink's mapping of types,
// in the form of package lakereaders: the date 1970-01-03 becomes "2", and infinity null.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/tests/servers"
)

// database is captured by the connector capture, into the topics shop.public.TABLE.
type database struct {
	*servers.Database
	w       *world
	session *servers.Session
	plain   bool // the records are plain JSON
}

var avroConverters = settings{"key.converter": "avro", "value.converter": "avro"}

const allCaptured = `shop\..*`

func (w *world) capture(setup string, more settings) *database {
	w.t.Helper()
	d := &database{Database: servers.Postgres(w.t), w: w, plain: more["value.converter"] == ""}
	d.session = d.Session(w.t)
	d.run("SET intervalstyle = iso_8601; SET timezone = 'UTC';" + setup)
	w.put("capture", settings{
		"connector.class": "postgres-cdc", "database.hostname": "127.0.0.1", "database.port": d.Port, "database.dbname": d.Name,
		"database.user": d.User, "database.password": servers.DatabasePassword, "topic.prefix": "shop", "slot.name": d.Name,
	}, more)
	return d
}

func (d *database) run(statements string) [][]string {
	d.w.t.Helper()
	return d.session.Rows(d.w.t, statements)
}

// createView makes a materialized view on the node, and a plain one in the database.
func (d *database) createView(name, query string) {
	d.w.t.Helper()
	d.run("CREATE VIEW " + name + " AS " + query)
	d.w.await(func() error { return d.w.sql("CREATE MATERIALIZED VIEW " + name + " AS " + query) })
}

// awaitTable waits until every reader has the rows of a captured table.
func (d *database) awaitTable(name string, dropped ...string) {
	d.w.t.Helper()
	d.w.awaitRows("shop_public_"+name, d.rows(name, "true"), slices.Concat(ownColumns, dropped)...)
}

func (d *database) awaitView(name string) {
	d.w.t.Helper()
	d.w.awaitRows(name, d.rows(name, "true"), ownColumns...)
}

// column has the type of a column's elements if it is an array, and the base type of a domain. Capture has box[] as text.
type column struct {
	name, quoted, kind string
	isComputed         bool // in a view
	isArray            bool
	precision          int // of a numeric, or 0
}

func (d *database) columns(table string) (all []column) {
	for _, r := range d.run(`SELECT attname, quote_ident(attname), coalesce(e.typname, b.typname, t.typname), e.oid IS NOT NULL,
			greatest(atttypmod, t.typtypmod, 0) >> 16, (SELECT relkind = 'v' FROM pg_class WHERE oid = attrelid)
		FROM pg_attribute JOIN pg_type t ON t.oid = atttypid LEFT JOIN pg_type e ON e.typarray = t.oid AND e.typdelim = ','
			LEFT JOIN pg_type b ON b.oid = t.typbasetype
		WHERE attrelid = '` + table + `'::regclass AND attnum > 0 AND NOT attisdropped ORDER BY attnum`) {
		precision, _ := strconv.Atoi(r[4])
		all = append(all, column{name: r[0], quoted: r[1], kind: r[2], isArray: r[3] == "t", precision: precision, isComputed: r[5] == "t"})
	}
	return all
}

// mapped returns an expression for a value v that is not null.
func (d *database) mapped(c column) string {
	switch {
	case c.kind == "bool":
		return "v"
	case c.kind == "bytea":
		return "encode(v, 'hex')"
	case c.kind == "date":
		return "CASE WHEN isfinite(v) THEN (v - '1970-01-01')::text END"
	case strings.HasPrefix(c.kind, "timestamp"):
		return "CASE WHEN isfinite(v) AND v < '290000-01-01' THEN (extract(epoch FROM v) * 1000000)::bigint::text END"
	case c.kind == "numeric" && c.precision == 0 && (d.plain || c.isComputed): // a schema has it as text
		return "CASE WHEN abs(v) < 'Infinity' THEN round(v, 18)::text END"
	case c.kind == "numeric" && c.precision > 0 && c.precision <= 38:
		return "nullif(v, 'NaN')::text"
	}
	return "format('%s', v)"
}

// rows returns the rows that satisfy a condition.
func (d *database) rows(table, condition string) (all []row) {
	d.w.t.Helper()
	columns := d.columns(table)
	expressions := make([]string, len(columns))
	for i, c := range columns {
		value := "CASE WHEN num_nulls(v) = 0 THEN " + d.mapped(c) + " END"
		if expressions[i] = fmt.Sprintf("(SELECT to_json(%s) FROM (SELECT t.%s AS v) one)", value, c.quoted); c.isArray {
			expressions[i] = fmt.Sprintf("(SELECT coalesce(json_agg(%s), '[]') FROM (SELECT unnest(t.%s) AS v) u HAVING t.%[2]s IS NOT NULL)",
				value, c.quoted)
		}
	}
	for _, texts := range d.run("SELECT " + strings.Join(expressions, ", ") + " FROM " + table + " t WHERE " + condition) {
		r := row{}
		for i, c := range columns {
			var value any
			if texts[i] != servers.Null {
				if err := json.Unmarshal([]byte(texts[i]), &value); err != nil {
					d.w.t.Fatal(err)
				}
			}
			r[c.name] = d.reformatted(c.kind, value)
		}
		all = append(all, r)
	}
	return all
}

// reformatted does what SQL cannot: floats get Go's format, and plain JSON loses the whitespace of json.
func (d *database) reformatted(kind string, value any) any {
	switch value := value.(type) {
	case []any:
		for i := range value {
			value[i] = d.reformatted(kind, value[i])
		}
	case string:
		var compact bytes.Buffer
		if bits := map[string]int{"float4": 32, "float8": 64}[kind]; bits != 0 {
			f, _ := strconv.ParseFloat(value, bits)
			return strconv.FormatFloat(f, 'g', -1, bits)
		} else if d.plain && strings.HasPrefix(kind, "json") && json.Compact(&compact, []byte(value)) == nil {
			return compact.String()
		}
	}
	return value
}
