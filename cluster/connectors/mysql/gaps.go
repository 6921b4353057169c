package mysql

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// named returns a table's name as it appears in the log's row events.
func (s *stream) named(n capture.Name) capture.Name {
	if s.d.variables["lower_case_table_names"] == "1" {
		return capture.Name{Space: strings.ToLower(n.Space), Table: strings.ToLower(n.Table)}
	}
	return n
}

// definition handles the effects of a DDL statement on rows.
func (s *stream) definition(ctx context.Context, h *replication.EventHeader, e *replication.QueryEvent) error {
	s.log.Look(time.Unix(int64(h.Timestamp), 0))
	if child, added := addedCascades(string(e.Query), string(e.Schema)); s.d.variables["innodb_native_foreign_keys"] != "OFF" {
		for _, c := range added {
			c.Parent = s.named(c.Parent)
			for _, one := range append(cascadesTo(c.Parent, s.d.keys), c) {
				if err := s.log.AddCascade(ctx, s.named(child), one); err != nil {
					return err
				}
			}
		}
	}
	for _, effect := range effectsOf(string(e.Query), string(e.Schema)) {
		n := s.named(effect.table)
		if effect.column != "" {
			effect.Gap = s.d.settings.Recorded(n).Gap(effect.column, effect.Gap)
		}
		if err := s.gapWhere(ctx, effect.Gap, func(o capture.Name) bool { return o == n || n.Table == "" && o.Space == n.Space }); err != nil {
			return err
		}
	}
	return s.alterColumns(ctx, e)
}

func (s *stream) gapWhere(ctx context.Context, g capture.Gap, concerns func(capture.Name) bool) error {
	for n := range s.log.Tables {
		if concerns(n) {
			if err := s.log.Gap(ctx, n, g); err != nil {
				return err
			}
		}
	}
	return nil
}

// unread handles a statement that is logged instead of its rows. Any table that it names may have changed.
func (s *stream) unread(ctx context.Context, sql string) error {
	s.d.unread.Add(1)
	names := map[string]bool{}
	for _, token := range tokens(sql) {
		names[strings.ToLower(unquote(token))] = true
	}
	g := capture.Gap{Why: "a session that has another binlog_format than ROW has changed it", Removed: true}
	return s.gapWhere(ctx, g, func(n capture.Name) bool { return sql == "" || names[strings.ToLower(n.Table)] })
}

// rolledBack records a gap for tables whose logged changes were undone. nil means all tables.
func (s *stream) rolledBack(ctx context.Context, tables map[capture.Name]bool) error {
	g := capture.Gap{Why: "the log has changes of it that were rolled back", Removed: true}
	return s.gapWhere(ctx, g, func(n capture.Name) bool { return tables == nil || tables[n] })
}

// noForeignKeyChecks is the flag of rows whose session has turned the checks, and so the cascades, off.
const noForeignKeyChecks = 0x02

// cascades records a gap for the tables that foreign keys change when these rows of a parent change.
func (s *stream) cascades(ctx context.Context, e *replication.RowsEvent, op string) error {
	if op == change.OpCreate || e.Flags&noForeignKeyChecks != 0 {
		return nil
	}
	parent := nameOf(e.Table)
	reached := map[capture.Name]bool{}
	for _, k := range s.d.keys {
		if k.parent == parent && (op == change.OpDelete && k.onDelete != "" || op == change.OpUpdate && k.onUpdate != "" && alters(e, k.column)) {
			reached[k.child] = true
		}
	}
	for child, stored := range s.log.Cascades(parent) {
		for _, c := range stored {
			if op == change.OpDelete && c.OnDelete || op == change.OpUpdate && c.OnUpdate && alters(e, c.Column) {
				reached[child] = true
			}
		}
	}
	if len(reached) == 0 {
		return nil
	}
	for more := true; more; {
		more = false
		for _, k := range s.d.keys {
			if reached[k.parent] && !reached[k.child] && k.onDelete+k.onUpdate != "" {
				reached[k.child], more = true, true
			}
		}
	}
	g := capture.Gap{Why: fmt.Sprintf("a foreign key may have cascaded to it from %q, which the log leaves out", parent), Removed: true}
	for _, n := range capture.Sorted(reached) {
		if err := s.log.Gap(ctx, n, g); err != nil {
			return err
		}
	}
	return nil
}

// alters reports whether an update changes a column in one of its rows.
func alters(e *replication.RowsEvent, column string) bool {
	at := slices.IndexFunc(e.Table.ColumnNameString(), func(name string) bool { return strings.EqualFold(name, column) })
	for i := 0; i+1 < len(e.Rows); i += 2 {
		if at < 0 || at >= min(len(e.Rows[i]), len(e.Rows[i+1])) || !reflect.DeepEqual(e.Rows[i][at], e.Rows[i+1][at]) {
			return true
		}
	}
	return false
}

// checkLogFilters finds the tables that the server's options keep out of the log.
func (d *database) checkLogFilters(c *capture.Catalog) error {
	a, err := d.control.ask("SHOW MASTER STATUS")
	if code(err) != 0 { // from MySQL 8.4 on
		a, err = d.control.ask("SHOW BINARY LOG STATUS")
	}
	if code(err) != 0 { // on MariaDB, nothing else needs this privilege
		return nil
	}
	for n, t := range c.Definitions {
		if len(c.Tables[n]) > 0 && !isLogged(n.Space, a.text(0, 2), a.text(0, 3)) {
			t.Partial = append(t.Partial, "binlog-do-db or binlog-ignore-db keeps its changes out of the log; remove that option")
			c.Tables[n][factFiltered] = "yes"
		}
	}
	return err
}

func isLogged(database, only, ignored string) bool {
	if only != "" {
		return slices.Contains(strings.Split(only, ","), database)
	}
	return !slices.Contains(strings.Split(ignored, ","), database)
}
