package mysql

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	protocol "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// origin lists MySQL's fields in the envelope's "source".
var origin = []data.Field{
	{Name: "db", Schema: &data.Schema{Type: data.TypeString}},
	{Name: "server_id", Schema: &data.Schema{Type: data.TypeInt64}},
	{Name: "gtid", Schema: &data.Schema{Type: data.TypeString, Optional: true}},
	{Name: "file", Schema: &data.Schema{Type: data.TypeString}},
	{Name: "pos", Schema: &data.Schema{Type: data.TypeInt64}},
	{Name: "row", Schema: &data.Schema{Type: data.TypeInt32}},
}

// kinds maps the log's types that need no further information.
var kinds = map[byte]string{
	protocol.MYSQL_TYPE_TINY: "tinyint", protocol.MYSQL_TYPE_SHORT: "smallint", protocol.MYSQL_TYPE_INT24: "mediumint",
	protocol.MYSQL_TYPE_LONG: "int", protocol.MYSQL_TYPE_LONGLONG: "bigint", protocol.MYSQL_TYPE_YEAR: "year",
	protocol.MYSQL_TYPE_FLOAT: "float", protocol.MYSQL_TYPE_DOUBLE: "double", protocol.MYSQL_TYPE_NEWDECIMAL: "decimal",
	protocol.MYSQL_TYPE_BIT: "bit", protocol.MYSQL_TYPE_JSON: "json", protocol.MYSQL_TYPE_DATE: "date",
	protocol.MYSQL_TYPE_TIME: "time", protocol.MYSQL_TYPE_TIME2: "time", protocol.MYSQL_TYPE_DATETIME: "datetime",
	protocol.MYSQL_TYPE_DATETIME2: "datetime", protocol.MYSQL_TYPE_TIMESTAMP: "timestamp", protocol.MYSQL_TYPE_TIMESTAMP2: "timestamp",
}

// fixed has the widths of MariaDB's types that the log shows as mere bytes.
var fixed = map[string]int{"uuid": 16, "inet6": 16, "inet4": 4}

// table is a table with the types of its columns.
type table struct {
	capture.Table

	columns []column
	mapped  string // the table map event, without the parts that vary
}

func newTable(n capture.Name, columns []column, order []int) *table {
	t := &table{Table: capture.Table{Name: n, Order: order, Connector: "mysql", Origin: origin}, columns: columns}
	for _, c := range columns {
		t.Columns = append(t.Columns, c.captured())
	}
	return t
}

// catalog returns the current columns of a table, or none if it is gone, and the indexes of its key.
func (d *database) catalog(c *connection, n capture.Name) (columns []column, order []int, err error) {
	of := func(schema string) string {
		return fmt.Sprintf("%s = %s AND table_name = %s", schema, literal("utf8", []byte(n.Space)), literal("utf8", []byte(n.Table)))
	}
	checked := "NULL"
	if d.mariadb {
		checked = "concat('json_valid(`', replace(column_name, '`', '``'), '`)') IN (SELECT check_clause " +
			"FROM information_schema.check_constraints WHERE " + of("constraint_schema") + ")"
	}
	a, err := c.ask(`SELECT column_name, data_type, column_type, numeric_precision, numeric_scale, character_set_name, collation_name,
		column_key, (SELECT min(seq_in_index) FROM information_schema.statistics s WHERE ` + of("table_schema") + `
			AND index_name = 'PRIMARY' AND s.column_name = c.column_name), ` + checked + `, table_schema, table_name,
		datetime_precision, character_maximum_length
		FROM information_schema.columns c WHERE ` + of("table_schema") + " ORDER BY ordinal_position")
	// The catalog may take names without regard to case.
	a = slices.DeleteFunc(a, func(row []string) bool { return len(row) < 12 || row[10] != n.Space || row[11] != n.Table })
	for i := range a {
		col := column{
			name: a.text(i, 0), kind: a.text(i, 1), unsigned: strings.Contains(a.text(i, 2), " unsigned"), precision: a.number(i, 3),
			scale: a.number(i, 4), charset: a.text(i, 5), collation: a.text(i, 6), json: a.text(i, 9) == "1",
			digits: a.number(i, 12), length: a.number(i, 13), labels: enumLabels(a.text(i, 2)), twoDigits: a.text(i, 2) == "year(2)",
		}
		if strings.HasSuffix(col.kind, "char") || strings.HasSuffix(col.kind, "text") {
			col.kind = "text"
		}
		if columns = append(columns, col); a.text(i, 7) == "PRI" { // also a unique key that stands in for a primary one, as in the log
			order = append(order, i)
		}
	}
	slices.SortStableFunc(order, func(i, j int) int { return cmp.Compare(a.number(i, 8), a.number(j, 8)) })
	return columns, order, err
}

// describe builds a table from the log's metadata. The catalog adds lengths, and the types that MariaDB's log does not
// distinguish from text and bytes.
func (d *database) describe(n capture.Name, e *replication.TableMapEvent) (*table, error) {
	if len(e.ColumnName) != len(e.ColumnType) {
		return nil, capture.Lost("the log has a change of %q from a time without binlog_row_metadata=FULL", n)
	}
	now, _, err := d.catalog(d.control, n)
	if err != nil {
		return nil, err
	}
	var columns []column
	unsigned, collations, labelCollations := e.UnsignedMap(), collationsOf(e), e.EnumSetCollationMap()
	enums, sets := e.EnumStrValueMap(), e.SetStrValueMap()
	for i, name := range e.ColumnNameString() {
		meta := int(e.ColumnMeta[i])
		c := column{name: name, kind: cmp.Or(kinds[e.ColumnType[i]], "bytes"), unsigned: unsigned[i], charset: d.charsets[collations[i]]}
		switch {
		case c.kind == "decimal":
			c.precision, c.scale = meta>>8, meta&0xff
		case c.kind == "time", c.kind == "datetime", c.kind == "timestamp":
			c.digits = meta
		case c.kind == "bit":
			c.precision = meta>>8*8 + meta&0xff
		case e.IsEnumColumn(i):
			c.kind, c.labels = "enum", decodeAll(enums[i], d.charsets[labelCollations[i]])
		case e.IsSetColumn(i):
			c.kind, c.labels = "set", decodeAll(sets[i], d.charsets[labelCollations[i]])
		case c.kind == "bytes" && e.IsCharacterColumn(i) && c.charset != "binary":
			c.kind = "text"
		case e.ColumnType[i] == protocol.MYSQL_TYPE_STRING:
			c.width = meta & 0xff
		}
		if j := slices.IndexFunc(now, func(o column) bool { return o.name == name }); j >= 0 {
			c.json, c.length, c.twoDigits = now[j].json, now[j].length, c.kind == "year" && now[j].twoDigits
			if c.width > 0 && c.width == fixed[now[j].kind] {
				c.kind = now[j].kind
			}
		} else if d.mariadb && strings.HasPrefix(name, "DB_ROW_HASH_") { // of long unique keys; these come last
			break
		}
		columns = append(columns, c)
	}
	var order []int
	for _, i := range e.PrimaryKey {
		if i < uint64(len(columns)) {
			order = append(order, int(i))
		}
	}
	return newTable(n, columns, order), nil
}

// collationsOf counts a VECTOR among the columns that have a collation, as the server does and the library does not.
func collationsOf(e *replication.TableMapEvent) map[int]uint64 {
	asBlobs := *e
	asBlobs.ColumnType = bytes.ReplaceAll(e.ColumnType, []byte{protocol.MYSQL_TYPE_VECTOR}, []byte{protocol.MYSQL_TYPE_BLOB})
	return asBlobs.CollationMap()
}

func decodeAll(raw []string, charset string) (labels []string) {
	decode := decoder(charset)
	if decode == nil {
		decode = decoder("utf8")
	}
	for _, label := range raw {
		labels = append(labels, decode([]byte(label)))
	}
	return labels
}

// text formats a value from the log like a value from a view. It returns false for a partial value.
func (c *column) text(value any) (text []byte, whole bool) {
	switch v := value.(type) {
	case nil:
		return nil, true
	case string:
		return append([]byte(v), make([]byte, max(0, c.width-len(v)))...), true
	case []byte:
		return present(v), true
	case float32:
		return strconv.AppendFloat(nil, float64(v), 'g', -1, 64), true
	case float64:
		return strconv.AppendFloat(nil, v, 'g', -1, 64), true
	case int64:
		return c.integer(v), true
	case int32:
		return c.integer(int64(v)), true
	case int, int8, int16, uint8, uint16, uint32, uint64:
		return fmt.Append(nil, v), true
	}
	return nil, false
}

func (c *column) integer(v int64) []byte {
	switch c.kind {
	case "bit":
		return strconv.AppendUint(nil, uint64(v), 10)
	case "enum":
		if v < 1 || v > int64(len(c.labels)) { // what a lenient server stores for a wrong label
			return []byte{}
		}
		return []byte(c.labels[v-1])
	case "set":
		var chosen []string
		for i, label := range c.labels {
			if uint64(v)>>i&1 != 0 {
				chosen = append(chosen, label)
			}
		}
		return []byte(strings.Join(chosen, ","))
	}
	return strconv.AppendInt(nil, v, 10)
}
