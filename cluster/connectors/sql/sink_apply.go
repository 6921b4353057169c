package sql

import (
	"slices"
	"strconv"
)

// Bounds of one statement, below those of all three databases.
const (
	statementRows  = 500
	statementArgs  = 30_000
	statementBytes = 1 << 20
)

// run is edits that follow each other and can be done together: first all deletions, then the last write of each row that stays.
// Where that breaks a constraint which single steps would keep, the batch comes again in smaller parts.
type run struct {
	deletions []*edit
	writes    []*edit // nil where a later edit has replaced it
	last      *edit   // that was put into writes
	at        map[string]int
}

// takes reports whether an edit has the same key columns as the run, and a write the same verb and columns as those before.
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

func (r *run) add(e *edit) {
	if e.verb != insert {
		var id []byte
		for _, cell := range e.cells[:e.keys] {
			id = strconv.AppendQuote(id, cellText(cell))
		}
		if i, ok := r.at[string(id)]; ok {
			r.writes[i] = nil
		}
		if e.verb == remove {
			delete(r.at, string(id))
			r.deletions = append(r.deletions, e)
			return
		}
		r.at[string(id)] = len(r.writes)
	}
	r.writes, r.last = append(r.writes, e), e
}

// apply runs the statements of a table's edits, but for those that are written already.
func (s *sink) apply(to *target) error {
	table, r := s.db.table(to.name), run{at: map[string]int{}}
	for i := range to.edits {
		e := &to.edits[i]
		if e.verb == leave || s.book.has(e.record.Place) {
			continue
		}
		alone := e.verb == truncate || e.verb == update || e.verb == patch
		if alone || !r.takes(e) {
			if err := s.flush(table, &r); err != nil {
				return err
			}
		}
		if !alone {
			r.add(e)
		} else if err := s.single(table, e); err != nil {
			return err
		}
	}
	return s.flush(table, &r)
}

func (s *sink) flush(table string, r *run) error {
	writes := slices.DeleteFunc(r.writes, func(e *edit) bool { return e == nil })
	for _, edits := range [][]*edit{r.deletions, writes} {
		for len(edits) > 0 {
			some, build := edits[:fitting(edits)], s.db.insertion
			if edits = edits[len(some):]; some[0].verb == remove {
				build = s.db.deletion
			}
			if _, err := s.db.exec(build(table, some)); err != nil {
				return err
			}
		}
	}
	clear(r.at)
	*r = run{at: r.at}
	return nil
}

// fitting is how many of the first edits go into one statement.
func fitting(edits []*edit) int {
	args, bytes := 0, 0
	for i, e := range edits {
		for _, cell := range e.cells {
			args, bytes = args+1, bytes+cellBytes(cell)
		}
		if i == statementRows || i > 0 && (args > statementArgs || bytes > statementBytes) {
			return i
		}
	}
	return len(edits)
}

func (s *sink) single(table string, e *edit) error {
	if e.verb == truncate {
		_, err := s.db.exec(s.db.statement("DELETE FROM ", table)) // TRUNCATE would end MySQL's transaction
		return err
	}
	st := s.db.statement("UPDATE ", table, " SET ")
	from := e.firstSet()
	for i, name := range e.columns[from:] {
		st.add(between(i, ", "), s.db.quote(name), " = ").arg(e.cells[from+i])
	}
	n, err := s.db.exec(s.db.matching(st.add(" WHERE "), e))
	if err == nil && n == 0 && e.verb == patch {
		_, err = s.db.exec(s.db.insertion(table, []*edit{e}))
	}
	return err
}

// firstSet is the first column that an update sets. Of a row that is only a key it sets the key's last, since it has to set something.
func (e *edit) firstSet() int { return min(e.keys, len(e.columns)-1) }

func (d *Dialect) matching(st *statement, e *edit) *statement {
	for i, name := range e.columns[:e.keys] {
		st.add(between(i, " AND "), d.quote(name), " = ").arg(e.cells[i])
	}
	return st
}

func (d *Dialect) insertion(table string, edits []*edit) *statement {
	first := edits[0]
	st := d.statement("INSERT INTO ", table, " (", d.quoteAll(first.columns), ")", d.Values)
	for i, e := range edits {
		st.add(between(i, ", ")).list(e.cells)
	}
	if first.verb == upsert && first.keys == len(first.columns) && d.Keep != "" {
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
