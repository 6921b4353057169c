package postgres

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// origin lists PostgreSQL's fields in the envelope's "source".
var origin = []data.Field{
	{Name: "db", Schema: &data.Schema{Type: data.TypeString}},
	{Name: "schema", Schema: &data.Schema{Type: data.TypeString}},
	{Name: "txId", Schema: &data.Schema{Type: data.TypeInt64, Optional: true}},
	{Name: "lsn", Schema: &data.Schema{Type: data.TypeInt64, Optional: true}},
}

// keyColumns selects the names of a table's key columns, in index order.
const keyColumns = `SELECT a.attname FROM pg_class l, pg_index i, unnest(i.indkey::int2[]) WITH ORDINALITY k (number, place), pg_attribute a
	WHERE l.oid = $1 AND ` + keyIndex + ` AND k.place <= i.indnkeyatts AND a.attrelid = l.oid AND a.attnum = k.number ORDER BY k.place`

// table is a table with the information needed to query its rows.
type table struct {
	capture.Table

	types      []*pgType
	db, schema any  // for origin, made into trees once
	written    bool // the log has had a row since this description
}

// describe builds a table from the log's or the catalog's description. Its key consists of the columns that are marked as key.
func (d *database) describe(ctx context.Context, r relation) (*table, error) {
	t := &table{Table: capture.Table{Name: r.name, Connector: "postgresql", Origin: origin}}
	t.db, t.schema = d.task.Config["database.dbname"], r.name.Space
	for i, a := range r.columns {
		kind, err := d.typeOf(ctx, a.kind, 0)
		if err != nil {
			return nil, err
		}
		c := kind.column(a.modifier)
		c.Name = a.name
		t.Columns, t.types = append(t.Columns, c), append(t.types, kind)
		if a.key {
			t.Order = append(t.Order, i)
		}
	}
	return t, nil
}

// takeKey sets the key from a result of keyColumns, or to none if one of the columns is not published.
func (t *table) takeKey(names resultSet) {
	t.Order = nil
	for i := range names {
		t.Order = append(t.Order, slices.IndexFunc(t.Columns, func(c capture.Column) bool { return c.Name == names.text(i, 0) }))
	}
	if slices.Contains(t.Order, -1) {
		t.Order = nil
	}
}

// reselect fills in the values that the log has omitted with the table's current values. If those have changed since, a later
// record has the change too. They stay unsent if the row, the column or the privilege to read it is gone.
func (d *database) reselect(ctx context.Context, t *table, row capture.Row, xid uint32) error {
	var wanted []int
	for i, v := range row {
		if capture.IsUnsent(v) && d.settings.TakesColumn(t.Name, t.Columns[i].Name) {
			wanted = append(wanted, i)
		}
	}
	if len(wanted) == 0 || len(t.Order) == 0 || slices.ContainsFunc(t.Key(row), capture.IsUnsent) {
		return nil
	}
	return d.reselectColumns(ctx, t, row, xid, wanted)
}

func (d *database) reselectColumns(ctx context.Context, t *table, row capture.Row, xid uint32, wanted []int) error {
	var names, conditions, args []string
	for _, i := range wanted {
		names = append(names, quote(t.Columns[i].Name))
	}
	for n, i := range t.Order {
		kind := t.types[i]
		conditions, args = append(conditions, fmt.Sprintf("%s::%s OPERATOR(%s.=) $%d::%[2]s", quote(t.Columns[i].Name), kind.name,
			quote(kind.space), n+1)), append(args, string(row[i]))
	}
	sql := "SELECT txid_current_snapshot(), r.* FROM (SELECT) one LEFT JOIN (SELECT true, " + strings.Join(names, ", ") + " FROM " +
		qualified(t.Name) + " WHERE " + strings.Join(conditions, " AND ") + " LIMIT 1) r ON true"
	policy := backoff.Policy{Min: time.Millisecond, Max: time.Second}
	for attempt := 0; ; attempt++ {
		a, err := d.query(ctx, sql, args...)
		if class := code(err); strings.HasPrefix(class, "42") || strings.HasPrefix(class, "22") || class == "3F000" {
			if half := len(wanted) / 2; half > 0 { // an error in one column must not lose the others
				if err := d.reselectColumns(ctx, t, row, xid, wanted[:half]); err != nil {
					return err
				}
				return d.reselectColumns(ctx, t, row, xid, wanted[half:])
			}
			return nil
		} else if err != nil {
			return err
		}
		// A commit is in the log before it is visible, and much earlier if it waits for a synchronous standby.
		if visible(a.text(0, 0), xid) {
			for n := 0; a.yes(0, 1) && n < len(wanted); n++ {
				// The type may have been altered since.
				if v := a[0][2+n]; v == nil || readable(t.Columns[wanted[n]], v) {
					row[wanted[n]] = v
				}
			}
			return nil
		}
		if err := policy.Wait(ctx, attempt); err != nil {
			return err
		}
	}
}

func readable(c capture.Column, text []byte) bool {
	_, err := c.Parse(text)
	return err == nil
}

// visible reports whether a snapshot, written xmin:xmax:running,running, sees a transaction. The log has the low 32 bits of its
// ID.
func visible(snapshot string, xid uint32) bool {
	for i, text := range strings.FieldsFunc(snapshot, func(r rune) bool { return r == ':' || r == ',' }) {
		n, _ := strconv.ParseUint(text, 10, 64) // the server has written it
		if i == 1 && int32(xid-uint32(n)) >= 0 || i > 1 && uint32(n) == xid {
			return false
		}
	}
	return true
}

// lock keeps a table from being altered. A view sees no rows in a table that was rewritten after the view began, so that is an
// error.
func lock(ctx context.Context, conn *pgconn.PgConn, from string) error {
	// Unlike LOCK, this needs only a privilege on one column.
	if _, err := ask(ctx, conn, "SELECT FROM "+from+" LIMIT 0"); err != nil {
		return err
	}
	a, err := ask(ctx, conn, `SELECT FROM pg_locks l JOIN pg_class c ON c.oid = l.relation
		WHERE l.pid = pg_backend_pid() AND c.relkind = 'r' AND c.oid >= 16384 AND c.relfilenode <> pg_relation_filenode(c.oid)`)
	if err == nil && len(a) > 0 {
		return errChanged
	}
	return err
}
