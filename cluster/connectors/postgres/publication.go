package postgres

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// keyIndex is the condition that i is the replica identity index of the table l.
const keyIndex = `i.indrelid = l.oid AND i.indimmediate AND i.indisvalid
	AND CASE l.relreplident WHEN 'i' THEN i.indisreplident WHEN 'n' THEN false ELSE i.indisprimary END
	AND NOT EXISTS (SELECT FROM pg_attribute g WHERE g.attrelid = l.oid AND g.attnum = ANY (i.indkey) AND g.attgenerated <> '')`

// allTables selects for each table: its schema and name; an ID that changes when it is recreated or published again; whether it
// is in the publication, may be read, is owned by the user, and can be published with all its partitions; and the columns that
// may not be read.
const allTables = `WITH published AS MATERIALIZED (SELECT schemaname, tablename, nullif(to_jsonb(p)->'attnames', 'null') AS columns
	FROM pg_publication_tables p WHERE pubname = $1)
SELECT n.nspname, c.relname, concat_ws('.', c.oid, r.oid), p.tablename IS NOT NULL,
	has_schema_privilege(n.oid, 'USAGE') AND has_any_column_privilege(c.oid, 'SELECT'), pg_has_role(c.relowner, 'USAGE'),
	p.tablename IS NOT NULL OR NOT EXISTS (SELECT FROM pg_class l
		WHERE l.oid = ANY (` + withPartitions + `)
		AND l.relreplident <> 'f' AND NOT EXISTS (SELECT FROM pg_index i WHERE ` + keyIndex + `)),
	(SELECT jsonb_agg(a.attname ORDER BY a.attnum) FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
		AND a.attgenerated = '' AND coalesce(p.columns ? a.attname::text, true) AND NOT has_column_privilege(c.oid, a.attnum, 'SELECT')),
	row_security_active(c.oid)
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
LEFT JOIN published p ON p.schemaname = n.nspname AND p.tablename = c.relname
LEFT JOIN pg_publication_rel r ON r.prrelid = c.oid AND r.prpubid = (SELECT oid FROM pg_publication WHERE pubname = $1)
WHERE c.relkind IN ('r', 'p') AND c.relpersistence = 'p' AND c.oid >= 16384 AND (NOT c.relispartition OR p.tablename IS NOT NULL)
ORDER BY 1, 2`

// findings holds what the catalog has for the settings.
type findings struct {
	exists    bool
	names     []capture.Name          // all tables that the settings select
	ids       map[capture.Name]string // those of them that are captured, or will be when they are added
	add, drop []string
	problems  []connect.Problem // why the others are left out
	lacking   []connect.Problem // operations that the publication leaves out
}

// signature returns the comment by which the connector recognizes its own publication.
func (d *database) signature() string { return "made by Millstream for the slot " + d.slot }

func (d *database) findPublication(ctx context.Context) (exists, own bool, err error) {
	a, err := d.query(ctx, "SELECT obj_description(oid, 'pg_publication') FROM pg_publication WHERE pubname = $1", d.publication)
	return len(a) > 0, a.text(0, 0) == d.signature(), err
}

// selectTables reads the catalog, and changes nothing.
func (d *database) selectTables(ctx context.Context) (f findings, err error) {
	var own bool
	if f.exists, own, err = d.findPublication(ctx); err != nil {
		return f, err
	}
	if !f.exists {
		if err := d.mayPublish(ctx); err != nil {
			return f, err
		}
	}
	ours := !f.exists || own && d.task.Config["publication.autocreate.mode"] != "disabled"
	a, err := d.query(ctx, allTables, d.publication)
	f.ids = map[capture.Name]string{}
	for i := range a {
		n, published, why := capture.Name{Space: a.text(i, 0), Table: a.text(i, 1)}, a.yes(i, 3), ""
		switch {
		case !d.settings.Takes(n):
			if published && ours {
				f.drop = append(f.drop, "ONLY "+qualified(n))
			}
			continue
		case !published && !ours && d.task.Config["table.include.list"] == "":
			continue
		case !published && !ours:
			why = "is not in the publication " + quote(d.publication) + ": add it there"
		case d.unreadable(n, a, i) != "" && d.settings.Snapshots() && (!published || !d.begun):
			why = d.unreadable(n, a, i)
		case published:
		case !a.yes(i, 6):
			why = "has no key that the log can name its rows by, and publishing it would make its UPDATEs and DELETEs fail: give it a " +
				"primary key or REPLICA IDENTITY FULL, its partitions too (a deferrable or generated key does not count)"
		case !a.yes(i, 5):
			why = "can be published by its owner only: have a publication made, and name it in publication.name"
		default:
			f.add = append(f.add, "ONLY "+qualified(n))
		}
		f.names = append(f.names, n)
		if why == "" {
			f.ids[n] = a.text(i, 2)
		} else {
			f.problems = append(f.problems, connect.Problemf("table.include.list", "%q %s, or leave it out", n, why)...)
		}
	}
	if err == nil {
		f.lacking, err = d.lacking(ctx)
	}
	return f, err
}

// unreadable returns why a snapshot of the table in a row of allTables would fail, or "" if it would not.
func (d *database) unreadable(n capture.Name, a resultSet, row int) string {
	var denied []string
	_ = json.Unmarshal([]byte(a.text(row, 7)), &denied) // null: none
	denied = slices.DeleteFunc(denied, func(column string) bool { return !d.settings.TakesColumn(n, column) })
	switch {
	case !a.yes(row, 4):
		return "may not be read by the user: grant SELECT on it and USAGE on its schema"
	case len(denied) > 0:
		return fmt.Sprintf("has columns that the user may not read, %.300q: grant SELECT on them, or name them in column.exclude.list", denied)
	case a.yes(row, 8):
		return "has row-level security, which would hide rows from the snapshot: give the user BYPASSRLS"
	}
	return ""
}

// lacking finds the operations that the publication omits although the settings include them.
func (d *database) lacking(ctx context.Context) (problems []connect.Problem, err error) {
	a, err := d.query(ctx, "SELECT pubinsert, pubupdate, pubdelete, pubtruncate FROM pg_publication WHERE pubname = $1", d.publication)
	var words, ops []string
	for i, op := range []string{change.OpCreate, change.OpUpdate, change.OpDelete, change.OpTruncate} {
		if len(a) > 0 && !a.yes(0, i) && !d.settings.Skips(op) {
			words, ops = append(words, []string{"insert", "update", "delete", "truncate"}[i]), append(ops, op)
		}
	}
	if words == nil {
		return nil, err
	}
	return connect.Problemf("publication.name", "the publication %s does not publish %s, so topics differ from their tables: run ALTER "+
		"PUBLICATION %[1]s SET (publish = 'insert, update, delete, truncate'), or add %[3]s to skipped.operations", quote(d.publication),
		strings.Join(words, ", "), strings.Join(ops, ",")), err
}

func (d *database) mayPublish(ctx context.Context) error {
	if d.begun {
		return capture.Lost("the publication %q is gone", d.publication)
	}
	if d.task.Config["publication.autocreate.mode"] == "disabled" {
		return connect.Problem{Key: "publication.name", Message: fmt.Sprintf("there is no publication %q: make it, or let the "+
			"connector by publication.autocreate.mode=filtered", d.publication)}
	}
	a, err := d.query(ctx, "SELECT has_database_privilege(current_database(), 'CREATE')")
	if err == nil && !a.yes(0, 0) {
		return connect.Problem{Key: "database.user", Message: "may not make a publication: grant CREATE on the database, or have one " +
			"made and name it in publication.name"}
	}
	return err
}

// Tables keeps the connector's own publication in line with the settings. A table that cannot be captured stops no other.
func (d *database) Tables(ctx context.Context) (map[capture.Name]string, error) {
	f, err := d.selectTables(ctx)
	if err != nil {
		return nil, err
	}
	if len(f.ids) == 0 && !d.begun {
		return nil, append(f.problems, d.settings.CheckTables(nil)...)[0]
	}
	d.leftOut.Store(int64(len(f.problems)))
	d.warnings.Store(capture.Messages(slices.Concat(f.problems, f.lacking)))
	for _, p := range f.problems {
		if !d.told[p] {
			d.told[p] = true
			d.task.Logger.Warn("table is left out", "err", p.Message)
		}
	}
	if d.task.Preview || len(f.add)+len(f.drop) == 0 {
		return f.ids, nil
	}
	if err := d.publish(ctx, f); err != nil {
		return nil, fmt.Errorf("publication %q: %w", d.publication, err)
	}
	f, err = d.selectTables(ctx)
	// A table that was created just now waits for the next call, since no view may have a table before the log does.
	maps.DeleteFunc(f.ids, func(n capture.Name, _ string) bool { return slices.Contains(f.add, "ONLY "+qualified(n)) })
	return f.ids, err
}

func (d *database) publish(ctx context.Context, f findings) error {
	var sql []string
	publication := "PUBLICATION " + quote(d.publication)
	if !f.exists {
		sql = []string{"CREATE " + publication + " WITH (publish_via_partition_root = true)",
			"COMMENT ON " + publication + " IS " + capture.Quote(d.signature(), "'")}
	}
	if len(f.drop) > 0 {
		sql = append(sql, "ALTER "+publication+" DROP TABLE "+strings.Join(f.drop, ", "))
	}
	if len(f.add) > 0 {
		sql = append(sql, "ALTER "+publication+" ADD TABLE "+strings.Join(f.add, ", "))
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	d.asking.Lock()
	defer d.asking.Unlock()
	_, err := command(ctx, d.control, strings.Join(sql, "; ")) // one transaction
	return err
}
