package sql

import (
	"fmt"
	"slices"
	"strconv"
)

// The edits of a batch are combined into few statements, which leave the same rows as applying them one by one.
// Consecutive edits of a table form a run, which keeps only the last write of each row, and sends its deletes before
// its writes:
//
//	edits        upsert 1, upsert 2, delete 1, upsert 2 with other values
//	statements   DELETE of 1; INSERT of the second row 2, with a conflict clause
//
// A run ends before a write with other columns or another verb, and before any edit with other key columns, since one
// statement has one form. It also ends in these cases:
//
//   - A truncation, an update, a patch or a removeOne has a statement of its own, and must follow all edits before it.
//   - A delete that cascades must not overtake earlier writes, which may change the rows that it reaches.
//   - A delete does not join a run of plain inserts. A run does not track inserted rows by key, so it could not drop
//     the insert of the deleted row.
//
// All runs of a batch are in one transaction. If a constraint rejects changes in this order, sink_deferred.go tries
// another.

// Bounds of one statement, below those of all three databases.
const (
	statementRows  = 500
	statementArgs  = 30_000
	statementBytes = 1 << 20
)

// run is a sequence of edits that can be applied together: first all deletes, then the last write of each remaining row. If that
// violates a constraint that single steps would satisfy, the batch is retried in smaller parts.
type run struct {
	deletions []*edit
	writes    []*edit        // nil if a later edit has replaced it
	last      *edit          // that was put into writes
	at        map[string]int // by rowID: the index in writes
}

// takes reports whether an edit has the same key columns as the run and, for a write, the same verb and columns as the earlier
// writes.
func (r *run) takes(e *edit) bool {
	sameKey := func(o *edit) bool { return slices.Equal(o.columns[:o.keys], e.columns[:e.keys]) }
	switch {
	case len(r.deletions) > 0 && !sameKey(r.deletions[0]):
		return false
	case r.last == nil:
		return true
	case e.verb == remove:
		return r.last.verb == upsert && sameKey(r.last)
	}
	return e.verb == r.last.verb && e.keys == r.last.keys && slices.Equal(e.columns, r.last.columns)
}

// cascadeWouldOvertake reports whether an edit is a delete that changes other rows, and would be sent before writes that precede it.
func (r *run) cascadeWouldOvertake(e *edit) bool {
	return e.verb == remove && r.last != nil && e.target.table.cascades
}

func (r *run) add(e *edit) {
	if e.verb != insert {
		id := e.rowID()
		if i, ok := r.at[id]; ok {
			r.writes[i] = nil
		}
		if e.verb == remove {
			delete(r.at, id)
			r.deletions = append(r.deletions, e)
			return
		}
		r.at[id] = len(r.writes)
	}
	r.writes = append(r.writes, e)
	r.last = e
}

// rowID is the same for edits of one row.
func (e *edit) rowID() string {
	if e.keys == 1 {
		return cellText(e.cells[0])
	}
	var id []byte
	for _, cell := range e.cells[:e.keys] {
		id = strconv.AppendQuote(id, cellText(cell))
	}
	return string(id)
}

// unwritten lists the edits that are still to be applied. Edits of tables that are linked by foreign keys stay in batch order;
// the others are grouped by table.
func (s *sink) unwritten(targets []*target) (edits []*edit) {
	var linked []*edit
	for _, to := range targets {
		list := &edits
		if to.table != nil && to.table.linked {
			list = &linked
		}
		for i := range to.edits {
			if e := &to.edits[i]; e.verb != leave && !s.offsetStore.has(e.record.Place) {
				*list = append(*list, e)
			}
		}
	}
	slices.SortStableFunc(linked, func(a, b *edit) int { return a.index - b.index })
	return append(edits, linked...)
}

// apply runs the statements of edits.
func (s *sink) apply(edits []*edit) error {
	for len(edits) > 0 {
		to := edits[0].target
		n := 1
		for n < len(edits) && edits[n].target == to {
			n++
		}
		if err := s.applyTo(s.db.table(to.name), edits[:n]); err != nil {
			return tableError{fmt.Errorf("write to the table %q: %w", to.name, err), to}
		}
		edits = edits[n:]
	}
	return nil
}

func (s *sink) applyTo(table string, edits []*edit) error {
	r := run{at: make(map[string]int, len(edits))}
	for _, e := range edits {
		ownStatement := e.verb == truncate || e.verb == update || e.verb == patch || e.verb == removeOne
		if ownStatement || !r.takes(e) || r.cascadeWouldOvertake(e) {
			if err := s.flush(table, &r); err != nil {
				return err
			}
		}
		if !ownStatement {
			r.add(e)
		} else if err := s.single(table, e); err != nil {
			return err
		}
	}
	return s.flush(table, &r)
}

// flush sends the statements of a run, and empties it.
func (s *sink) flush(table string, r *run) error {
	writes := slices.DeleteFunc(r.writes, func(e *edit) bool { return e == nil })
	for _, edits := range [][]*edit{r.deletions, writes} {
		for len(edits) > 0 {
			some := edits[:fitting(edits)]
			build := s.db.insertion
			if s.db.takesArrays(some) {
				some = edits[:fittingBytes(edits)]
			}
			edits = edits[len(some):]
			if some[0].verb == remove {
				build = s.db.deletion
			} else if s.areNew(some) {
				s.assumedNew = true // also if the first row fails alone: it may refer to one of the others
				// One upsert still fails if someone has dropped or changed the primary key, and locks the table against that.
				if _, err := s.db.exec(build(table, some[:1])); err != nil {
					return err
				}
				some = some[1:]
				build = s.db.plainInsertion
			}
			if _, err := s.db.exec(build(table, some)); err != nil {
				return err
			}
		}
	}
	if len(r.at) > 0 {
		r.at = map[string]int{} // clearing a large map for each short run would cost more
	}
	*r = run{at: r.at}
	return nil
}

// fitting returns how many of the first edits fit into one statement.
func fitting(edits []*edit) int { return fittingBytes(edits[:min(len(edits), statementRows)]) }

// fittingBytes is fitting for any number of rows.
func fittingBytes(edits []*edit) int {
	args := 0
	bytes := 0
	for i, e := range edits {
		for _, cell := range e.cells {
			args++
			bytes += cellBytes(cell)
		}
		if i > 0 && (args > statementArgs || bytes > statementBytes) { // the first edit is sent whatever its size
			return i
		}
	}
	return len(edits)
}

// single applies an edit that needs a statement of its own.
func (s *sink) single(table string, e *edit) error {
	if e.verb == truncate {
		_, err := s.db.exec(s.db.statement("DELETE FROM ", table)) // TRUNCATE would end MySQL's transaction
		return err
	}
	if e.verb == removeOne {
		return s.removeOne(table, e)
	}
	st := s.db.statement("UPDATE ", table, " SET ")
	from := e.firstSet()
	for i, name := range e.columns[from:] {
		st.add(between(i, ", "), s.db.quote(name), " = ").arg(e.cells[from+i])
	}
	n, err := s.db.exec(s.db.matching(st.add(" WHERE "), e))
	if err == nil && n == 0 && e.verb == patch {
		_, err = s.db.exec(s.db.insertion(table, []*edit{e}))
		e.incomplete = e.partial && err == nil
	}
	return err
}

// removeOne deletes one row that has all values of an edit, or else the row with its key.
func (s *sink) removeOne(table string, e *edit) error {
	st := s.db.statement("DELETE FROM ", table, " WHERE ")
	end := " LIMIT 1"
	if s.db.RowID != "" {
		st = st.add("(", s.db.RowID, ") = (SELECT ", s.db.RowID, " FROM ", table, " WHERE ")
		end = " LIMIT 1)"
	}
	if e.keys > 0 {
		s.db.matching(st, e).add(between(len(e.columns)-e.keys, " AND "))
	}
	for i, name := range e.columns[e.keys:] {
		c := e.target.table.columns[s.db.folded(name)]
		before, after := s.db.Same(s.db.quote(name), c.typeName, c.Column)
		st.add(between(i, " AND "), before).arg(e.cells[e.keys+i]).add(after)
	}
	n, err := s.db.exec(st.add(end))
	switch {
	case err != nil || n > 0:
	case e.keys > 0:
		_, err = s.db.exec(s.db.deletion(table, []*edit{e}))
	default:
		e.differs("unmatched", "table %q has no key, and no row with the values that a change names, so it differs from its source: "+
			"give both a primary key, or read it again with %s --truncate", e.target.name, e.snapshotCommand())
	}
	return err
}

// firstSet returns the first column that an update sets. If a row is only a key, the update sets the last key column, since it
// must set something.
func (e *edit) firstSet() int { return min(e.keys, len(e.columns)-1) }

func (d *Dialect) matching(st *statement, e *edit) *statement {
	for i, name := range e.columns[:e.keys] {
		st.add(between(i, " AND "), d.quote(name), " = ").arg(e.cells[i])
	}
	return st
}

// plainInsertion has no conflict clause.
func (d *Dialect) plainInsertion(table string, edits []*edit) *statement {
	st := d.statement("INSERT INTO ", table, " (", d.quoteAll(edits[0].columns), ")")
	d.addRows(st, table, edits)
	return st
}

func (d *Dialect) insertion(table string, edits []*edit) *statement {
	first := edits[0]
	st := d.plainInsertion(table, edits)
	onlyKey := first.keys == len(first.columns) // an existing row has nothing to update
	if first.verb == upsert && onlyKey && d.Keep != "" {
		st.add(fill(d.Keep, d.quoteAll(first.columns)))
	} else if first.verb == upsert {
		st.add(fill(d.Conflict, d.quoteAll(first.columns[:first.keys])))
		for i, name := range first.columns[first.firstSet():] {
			st.add(between(i, ", "), d.quote(name), " = ", fill(d.Excluded, d.quote(name)))
		}
	}
	return st
}

func (d *Dialect) deletion(table string, edits []*edit) *statement {
	st := d.statement("DELETE FROM ", table, " WHERE ")
	if edits[0].keys > 1 {
		for i, e := range edits {
			d.matching(st.add(between(i, " OR ")), e)
		}
		return st
	}
	keys := make([]any, len(edits))
	for i, e := range edits {
		keys[i] = e.cells[0]
	}
	return st.add(d.quote(edits[0].columns[0]), " IN ").list(keys)
}
