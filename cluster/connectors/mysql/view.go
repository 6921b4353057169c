package mysql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

const beginView = "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY"

// view implements capture.View with an InnoDB transaction.
type view struct {
	d      *database
	conn   *connection
	point  capture.Point
	tables map[capture.Name]*table
}

// View takes no lock on MariaDB, which reports the log position of a transaction.
func (d *database) View(ctx context.Context, tables []capture.Name) (capture.View, error) {
	if d.mariadb {
		return d.openView(ctx, (*view).freeze)
	}
	return d.openView(ctx, func(v *view) error { return v.freezeLocked(ctx, tables) })
}

func (d *database) openView(ctx context.Context, freeze func(*view) error) (capture.View, error) {
	conn, err := d.connect(ctx)
	if err != nil {
		return nil, err
	}
	v := &view{d: d, conn: conn, tables: map[capture.Name]*table{}}
	unlimited := "SET max_execution_time = 0"
	if d.mariadb {
		unlimited = "SET max_statement_time = 0"
	}
	_, err = conn.ask(unlimited, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")
	if err == nil && !d.task.Preview {
		err = freeze(v)
	}
	if err != nil {
		v.Close()
		return nil, err
	}
	return v, nil
}

func (v *view) freeze() error {
	a, err := v.conn.ask(beginView, "SHOW STATUS WHERE Variable_name IN ('binlog_snapshot_file', 'binlog_snapshot_position')")
	if err != nil {
		return err
	}
	a, err = v.conn.ask(fmt.Sprintf("SELECT g IS NULL, g FROM (SELECT BINLOG_GTID_POS(%s, %d) g) one",
		literal("utf8mb4", []byte(a.text(0, 1))), a.number(1, 1)))
	if err != nil {
		return err
	} else if a.text(0, 0) != "0" {
		return errors.New("the server does not report the log position of a snapshot")
	}
	at, err := parseLogPosition(capture.Point{Note: byDomains + " " + a.text(0, 1)})
	if err == nil {
		v.point = at.point()
	}
	return err
}

// freezeLocked blocks writers of these tables, and of no others, from the start of the view until it knows the end of the log.
func (v *view) freezeLocked(ctx context.Context, tables []capture.Name) error {
	locker, err := v.d.connect(ctx)
	if err != nil {
		return err
	}
	defer locker.close()
	var locks []string
	for _, n := range tables {
		locks = append(locks, qualified(n)+" READ")
	}
	if _, err := locker.ask("LOCK TABLES " + strings.Join(locks, ", ")); err != nil {
		return fmt.Errorf("lock the tables for a moment, which needs the privilege LOCK TABLES and waits for their writers: %w", err)
	}
	if _, err := v.conn.ask(beginView); err != nil {
		return err
	}
	at, err := v.d.end(locker) // a response also proves that the locks were held
	if err == nil {
		v.point = at.point()
	}
	return err
}

// Point is the position after the view's last transaction.
func (v *view) Point() capture.Point { return v.point }

// Origin has no event.
func (v *view) Origin(t *capture.Table) []any {
	return []any{t.Name.Space, int64(0), nil, "", int64(0), int32(0)}
}

// Close ends the transaction.
func (v *view) Close() { v.conn.close() }

// Table reads the catalog.
func (v *view) Table(_ context.Context, name capture.Name) (*capture.Table, error) {
	columns, order, err := v.d.catalog(v.conn, name)
	if err != nil {
		return nil, err
	} else if len(columns) == 0 {
		return nil, errors.New("the table has been dropped since the snapshot began, which will go on from a newer one")
	}
	statistics, err := v.conn.ask(fmt.Sprintf("SELECT table_rows FROM information_schema.tables WHERE table_schema = %s AND table_name = %s",
		literal("utf8", []byte(name.Space)), literal("utf8", []byte(name.Table))))
	if err != nil {
		return nil, err
	}
	t := newTable(name, columns, order)
	indexed, err := v.hasSortedIndex(t)
	if err != nil {
		return nil, err
	}
	t.Unindexed = !indexed
	t.EstimatedRows = int64(statistics.number(0, 0))
	for _, i := range order {
		t.Collation += columns[i].sorted() + columns[i].literal(nil)
		t.Unindexed = t.Unindexed || columns[i].sorted() != quote(columns[i].name)
	}
	v.tables[name] = t
	return &t.Table, nil
}

// hasSortedIndex reports whether a unique index yields the rows in the order of the table's key. It does not if it has only a prefix of
// a column, mixes ASC and DESC, is a hash, or has the columns in another order, as one that stands in for a primary key may.
func (v *view) hasSortedIndex(t *table) (bool, error) {
	a, err := v.conn.ask(fmt.Sprintf(`SELECT table_schema, table_name, index_name, column_name, collation,
		sub_part IS NULL AND index_type = 'BTREE' FROM information_schema.statistics
		WHERE table_schema = %s AND table_name = %s AND non_unique = 0 ORDER BY seq_in_index`,
		literal("utf8", []byte(t.Name.Space)), literal("utf8", []byte(t.Name.Table))))
	type part struct {
		column, direction string
		sorted            bool
	}
	indexes := map[string][]part{}
	for i := range a {
		if a.text(i, 0) == t.Name.Space && a.text(i, 1) == t.Name.Table { // the catalog may take names without regard to case
			indexes[a.text(i, 2)] = append(indexes[a.text(i, 2)], part{a.text(i, 3), a.text(i, 4), a.text(i, 5) == "1"})
		}
	}
	for _, parts := range indexes {
		matches := func(p part, i int) bool {
			return p.sorted && p.direction == parts[0].direction && strings.EqualFold(p.column, t.columns[i].name)
		}
		if len(parts) >= len(t.Order) && slices.EqualFunc(parts[:len(t.Order)], t.Order, matches) {
			return true, err
		}
	}
	return false, err
}

// selected returns the SQL expression that gives a value the format of the log.
func (c column) selected() string {
	name := quote(c.name)
	if c.twoDigits { // YEAR() gives 1900 for the year 0000
		return fmt.Sprintf("IF(YEAR(%s) = 1900, 0, YEAR(%[1]s))", name)
	}
	switch c.kind {
	case "decimal", "bit": // without the zeros of ZEROFILL, and as a number
		return name + " + 0"
	case "float", "double": // with all digits
		return name + " + 0e0"
	case "enum", "set":
		return "CONVERT(" + name + " USING utf8mb4)"
	case "uuid", "inet4", "inet6":
		return fmt.Sprintf("CAST(%s AS BINARY(%d))", name, fixed[c.kind])
	default:
		return name
	}
}

// sorted returns the expression to sort rows by. It is the column itself, so that its index is used, whenever a literal compares
// like the index.
func (c column) sorted() string {
	switch {
	case c.kind == "enum", c.kind == "set", c.kind == "time":
		return "CAST(" + c.selected() + " AS BINARY)"
	case c.kind == "bit", c.twoDigits:
		return c.selected()
	}
	return quote(c.name)
}

// literal is a value that compares with sorted, and with another literal, in the same order.
func (c column) literal(text []byte) string {
	cast := func(charset, as string) string { return "CAST(" + literal(charset, text) + " AS " + as + ")" }
	switch {
	case c.kind == "text":
		return literal(c.charset, text) + " COLLATE " + quote(c.collation)
	case c.kind == "bit", c.kind == "bigint" && c.unsigned:
		return cast("ascii", "UNSIGNED")
	case c.whole():
		return cast("ascii", "SIGNED")
	case c.kind == "decimal":
		return cast("ascii", fmt.Sprintf("DECIMAL(%d, %d)", c.precision, c.scale))
	case c.kind == "float", c.kind == "double":
		return "(" + literal("ascii", text) + " + 0e0)"
	case c.kind == "date", c.kind == "datetime", c.kind == "timestamp":
		return literal("ascii", text)
	case fixed[c.kind] > 0:
		return cast("binary", c.kind)
	}
	return literal("binary", text)
}

func (c column) whole() bool {
	return slices.Contains([]string{"tinyint", "smallint", "mediumint", "int", "bigint", "year"}, c.kind)
}

// Scan runs one statement and streams its rows.
func (v *view) Scan(_ context.Context, t *capture.Table, after capture.Row, each func(capture.Row) error) error {
	all := capture.Chunk{After: after}
	if v.d.task.Preview {
		all.Order = capture.Unordered
	}
	v.conn.within(0)
	return v.conn.each(v.selectChunk(t, all), each)
}

func (v *view) selectChunk(t *capture.Table, chunk capture.Chunk) string {
	columns, after := v.tables[t.Name].columns, chunk.After
	var selected, sorted, behind []string
	for i, c := range columns {
		if selected = append(selected, c.selected()); !v.d.settings.Needs(t, i) {
			selected[i] = "NULL"
		}
	}
	equal := "" // spelled out, since a comparison of rows would not use the index
	for n, i := range t.Order {
		if sorted = append(sorted, columns[i].sorted()); after != nil {
			behind = append(behind, equal+sorted[n]+" > "+columns[i].literal(after[n]))
			equal += sorted[n] + " = " + columns[i].literal(after[n]) + " AND "
		}
	}
	sql := "SELECT " + strings.Join(selected, ", ") + " FROM " + qualified(t.Name)
	if behind != nil {
		sql += " WHERE " + strings.Join(behind, " OR ")
	}
	return sql + chunk.Clauses(sorted)
}

// Within queries the server, which alone knows its collations, unless integers decide the order.
func (v *view) Within(_ context.Context, t *capture.Table, key, last capture.Row) (bool, error) {
	columns := v.tables[t.Name].columns
	var left, right []string
	for n, i := range t.Order {
		if left != nil || !columns[i].whole() {
			left, right = append(left, columns[i].literal(key[n])), append(right, columns[i].literal(last[n]))
		} else if order := capture.CompareIntegers(key[n], last[n]); order != 0 {
			return order < 0, nil
		}
	}
	if left == nil {
		return true, nil
	}
	a, err := v.conn.ask("SELECT (" + strings.Join(left, ", ") + ") <= (" + strings.Join(right, ", ") + ")")
	return a.text(0, 0) == "1", err
}
