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

// view is capture.View: a transaction of InnoDB.
type view struct {
	d      *database
	conn   *connection
	point  capture.Point
	tables map[capture.Name]*table
}

// View takes no lock on MariaDB, which tells the place of a transaction.
func (d *database) View(ctx context.Context, tables []capture.Name) (capture.View, error) {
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
	switch {
	case err != nil, d.task.Preview:
	case d.mariadb:
		err = v.freeze()
	default:
		err = v.freezeLocked(ctx, tables)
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
		return errors.New("the server does not tell the place of a snapshot in its log")
	}
	at, err := parsePlace(capture.Point{Note: byDomains + " " + a.text(0, 1)})
	if err == nil {
		v.point = at.point()
	}
	return err
}

// freezeLocked keeps writers off these tables, and no others, from the beginning of the view until it knows the end of the log.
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
		return fmt.Errorf("lock the tables for a moment, which takes the right LOCK TABLES and waits for their writers: %w", err)
	}
	if _, err := v.conn.ask(beginView); err != nil {
		return err
	}
	at, err := v.d.end(locker) // an answer also shows that the locks have held
	if err == nil {
		v.point = at.point()
	}
	return err
}

// Point is behind the last transaction that the view has.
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
	t := newTable(name, columns, order)
	for _, i := range order {
		t.Collation += columns[i].sorted() + columns[i].literal(nil)
	}
	v.tables[name] = t
	return &t.Table, nil
}

// selected gives a value as the log has it.
func (c column) selected() string {
	switch name := quote(c.name); c.kind {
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

// sorted is what rows are sorted by: the column itself, so that its index serves, wherever a literal compares as the index does.
func (c column) sorted() string {
	switch c.kind {
	case "enum", "set", "time":
		return "CAST(" + c.selected() + " AS BINARY)"
	case "bit":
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

// Scan is one statement, whose rows are taken as they come.
func (v *view) Scan(_ context.Context, t *capture.Table, after capture.Row, each func(capture.Row) error) error {
	columns := v.tables[t.Name].columns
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
	if sorted != nil && !v.d.task.Preview {
		sql += " ORDER BY " + strings.Join(sorted, ", ")
	}
	v.conn.within(0)
	return v.conn.each(sql, each)
}

// Within asks the server, which alone knows its collations, unless whole numbers decide.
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
