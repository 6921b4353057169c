package postgres

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

var errChanged = errors.New("the table has been written anew or dropped since the snapshot began, which will go on from a newer one")

// viewTable selects a table's OID, whether it is partitioned, the publication's row filter and columns, and an estimate of its rows.
const viewTable = `SELECT c.oid, c.relkind = 'p', to_jsonb(p)->>'rowfilter', to_jsonb(p)->'attnames',
	coalesce(nullif(greatest(c.reltuples, 0), 0)::bigint, pg_stat_get_live_tuples(c.oid))
	FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
	LEFT JOIN pg_publication_tables p ON p.pubname = $3 AND p.schemaname = $1 AND p.tablename = $2
	WHERE n.nspname = $1 AND c.relname = $2 AND c.oid = to_regclass(format('%I.%I', $1, $2))`

// viewColumns selects the columns that the log includes. A publication may list columns, and generated columns are not sent.
const viewColumns = `SELECT attname, atttypid, atttypmod, nullif(attcollation, 0)::regcollation FROM pg_attribute
	WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
	AND coalesce(nullif(nullif($2, ''), 'null')::jsonb ? attname::text, true) ORDER BY attnum`

// view implements capture.View with a transaction that sees what was committed before a temporary slot began.
type view struct {
	d      *database
	conn   *pgconn.PgConn
	point  capture.Point
	tables map[capture.Name]*scan
}

// scan is how a table is read.
type scan struct {
	*table

	from, filter string
	order        []string // the sort expression for each key column
	casts        []string // the cast that makes a parameter comparable with it
}

// View briefly needs a second slot. A preview needs no log position, and creates no slot.
func (d *database) View(ctx context.Context, _ []capture.Name) (capture.View, error) {
	conn, err := d.connect(ctx, false)
	if err != nil {
		return nil, err
	}
	v := &view{d: d, conn: conn, tables: map[capture.Name]*scan{}}
	if _, err = ask(ctx, conn, "BEGIN READ ONLY ISOLATION LEVEL REPEATABLE READ"); err == nil && !d.task.Preview {
		err = v.freeze(ctx)
	}
	if err != nil {
		v.Close()
		return nil, err
	}
	return v, nil
}

func (v *view) freeze(ctx context.Context) error {
	exporter, err := v.d.connect(ctx, true)
	if err != nil {
		return err
	}
	defer disconnect(exporter)
	var snapshot string
	words := fmt.Sprintf("millstream_snapshot_%d TEMPORARY LOGICAL pgoutput EXPORT_SNAPSHOT", exporter.PID())
	if v.point, snapshot, err = v.d.makeSlot(ctx, exporter, words); err == nil {
		_, err = ask(ctx, v.conn, "SET TRANSACTION SNAPSHOT "+capture.Quote(snapshot, "'"))
	}
	return err
}

// Point is where the temporary slot began.
func (v *view) Point() capture.Point { return v.point }

// Origin has no transaction.
func (v *view) Origin(t *capture.Table) []any {
	return []any{v.tables[t.Name].db, t.Name.Space, nil, int64(v.point.At)}
}

// Close ends the transaction.
func (v *view) Close() { disconnect(v.conn) }

// Table reads the catalog.
func (v *view) Table(ctx context.Context, name capture.Name) (*capture.Table, error) {
	found, err := ask(ctx, v.conn, viewTable, name.Space, name.Table, v.d.publication)
	if err != nil {
		return nil, err
	} else if len(found) == 0 {
		return nil, errChanged
	}
	columns, err := ask(ctx, v.conn, viewColumns, found.text(0, 0), found.text(0, 3))
	if err != nil {
		return nil, err
	}
	key, err := ask(ctx, v.conn, keyColumns, found.text(0, 0))
	if err != nil {
		return nil, err
	}
	r := relation{name: name}
	for i := range columns {
		r.columns = append(r.columns, attribute{name: columns.text(i, 0), kind: columns.number(i, 1), modifier: columns.number(i, 2)})
	}
	s := &scan{from: "ONLY " + qualified(name), filter: found.text(0, 2)}
	if s.table, err = v.d.describe(ctx, r); err != nil {
		return nil, err
	}
	if err := v.addColumnTypes(ctx, s.table, found.text(0, 0)); err != nil {
		return nil, err
	}
	if found.yes(0, 1) {
		s.from = qualified(name)
	}
	if s.filter == "" {
		s.EstimatedRows = found.number(0, 4)
	}
	s.takeKey(key)
	for _, i := range s.Order {
		column, cast := quote(s.Columns[i].Name), "::"+s.types[i].name
		if collation := columns.text(i, 3); s.types[i].space != "pg_catalog" {
			// The operators of an extension's type may not be found, or may differ from those of its index. Its text can always
			// be sorted.
			column, cast, s.Unindexed = "concat("+column+")", `::text COLLATE "C"`, true
		} else if collation != "" {
			cast += " COLLATE " + collation
		}
		s.order, s.casts = append(s.order, column+cast), append(s.casts, cast)
	}
	s.Collation, v.tables[name] = strings.Join(s.casts, ","), s
	return &s.Table, nil
}

// parameters returns a key as a row of parameters, numbered after a given count of others.
func (s *scan) parameters(others int) string {
	var parts []string
	for i, cast := range s.casts {
		parts = append(parts, fmt.Sprintf("$%d%s", others+i+1, cast))
	}
	return "(" + strings.Join(parts, ", ") + ")"
}

// Scan runs one statement and streams its rows.
func (v *view) Scan(ctx context.Context, t *capture.Table, after capture.Row, each func(capture.Row) error) error {
	if err := lock(ctx, v.conn, v.tables[t.Name].from); err != nil {
		return err
	}
	all := capture.Chunk{After: after}
	if v.d.task.Preview {
		all.Order = capture.Unordered
	}
	return v.ScanChunk(ctx, t, all, each)
}

// ScanChunk is Scan for some of the rows.
func (v *view) ScanChunk(ctx context.Context, t *capture.Table, chunk capture.Chunk, each func(capture.Row) error) error {
	s := v.tables[t.Name]
	var names []string
	for i, c := range t.Columns {
		if names = append(names, quote(c.Name)); !v.d.settings.Needs(t, i) {
			names[i] = "NULL" // the user may lack the privilege to read it
		}
	}
	sql, order := "SELECT "+strings.Join(names, ", ")+" FROM "+s.from+" WHERE true", strings.Join(s.order, ", ")
	if s.filter != "" {
		sql += " AND (" + s.filter + ")"
	}
	if chunk.After != nil {
		sql += " AND (" + order + ") > " + s.parameters(0)
	}
	rows := v.conn.ExecParams(ctx, sql+chunk.Clauses(s.order), chunk.After, nil, nil, nil)
	for rows.NextRow() {
		if err := each(rows.Values()); err != nil {
			return err
		}
	}
	_, err := rows.Close()
	return err
}

// Within queries the server, which alone knows its collations, unless the key consists of numbers and UUIDs.
func (v *view) Within(ctx context.Context, t *capture.Table, key, last capture.Row) (bool, error) {
	s := v.tables[t.Name]
	for n, i := range t.Order {
		var order int
		switch s.types[i].oid {
		case typeInt2, typeInt4, typeInt8:
			order = capture.CompareIntegers(key[n], last[n])
		case typeUUID:
			order = bytes.Compare(key[n], last[n])
		default:
			var args []string
			for _, value := range append(key[:len(key):len(key)], last...) {
				args = append(args, string(value))
			}
			a, err := ask(ctx, v.conn, "SELECT "+s.parameters(0)+" <= "+s.parameters(len(key)), args...)
			return a.yes(0, 0), err
		}
		if order != 0 {
			return order < 0, nil
		}
	}
	return true, nil
}
