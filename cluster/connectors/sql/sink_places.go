package sql

// With pk.mode=kafka, the row at a new record's key may be another record's. The stored offsets do not always show that: a reset erases
// them, and another connector has its own. So each write first looks for rows at its keys, and compares those that it finds.
//
// If one differs and the offset is known to be used again, the task waits. Otherwise the topic may just be written again with other
// settings, so the row is replaced, with a stored warning.
//
// To know a recreated topic, the offsets table has a row with topic_partition -2, whose reading is the first id that the topic had.

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	// placeColumns are topic, partition and offset, in this order.
	placeColumns = 3
	// comparedRows keeps a comparison below SQLite's limit for the depth of expressions.
	comparedRows = 100
)

// findRecreated sets s.recreated.
func (s *sink) findRecreated(parts []connect.Partition) error {
	s.recreated = map[string]bool{}
	for _, p := range parts {
		if _, known := s.recreated[p.Topic]; known || !s.offsetStore.keyed || s.task.Topic == nil {
			continue
		}
		topic, exists := s.task.Topic(p.Topic)
		if !exists {
			continue
		}
		id := fmt.Sprintf("%.16x", sha256.Sum256(fmt.Appendf(nil, "%q %q", s.task.Connector, p.Topic)))
		st := s.offsetStore.insertion().list([]any{id, s.task.Connector, p.Topic, int64(-2), topic.ID, "", int64(0)})
		_, err := s.db.exec(st.add(fill(s.db.Conflict, "id"), "next_offset = 0"))
		if err == nil {
			st = s.db.statement("SELECT 1 FROM ", s.db.table(s.offsetStore.name), " WHERE id = ").arg(id).add(" AND reading <> ").arg(topic.ID)
			s.recreated[p.Topic], err = s.finds(st)
		}
		if err != nil {
			return fmt.Errorf("keep the id of topic %s in the table %q: %v", p.Topic, s.offsetStore.name, err) // %v: no record is at fault
		}
	}
	return nil
}

// checkPlaces must precede the edits.
func (s *sink) checkPlaces(edits []*edit) error {
	if !s.offsetStore.keyed {
		return nil
	}
	edits = slices.SortedStableFunc(slices.Values(edits), func(a, b *edit) int { return int(a.record.Place.Number - b.record.Place.Number) })
	for len(edits) > 0 {
		e, n := edits[0], 1
		if !e.replacesByPlace() {
			edits = edits[1:]
			continue
		}
		at, reused := e.record.Place, s.isReused(e)
		for n < min(len(edits), statementRows) && edits[n].replacesByPlace() && edits[n].target == e.target &&
			edits[n].record.Place.Partition == at.Partition {
			n++
		}
		if s.isReused(edits[n-1]) != reused {
			n = slices.IndexFunc(edits, func(o *edit) bool { return s.isReused(o) != reused })
		}
		switch differs, err := s.hasOtherRows(edits[:n]); {
		case err != nil:
			return tableError{fmt.Errorf("compare the rows of the table %q: %w", e.target.name, err), e.target}
		case differs && reused:
			return fmt.Errorf("%s/%d was recreated, restored or recovered, and with pk.mode=kafka new records would replace other rows of "+
				"table %q from offset %d on: move those rows away or delete them, or set another table.name.format",
				at.Topic, at.Number, e.target.name, at.Offset)
		case differs:
			e.differs("replaced "+at.Topic, "records of topic %s have replaced different rows of table %q that had their offsets. That is "+
				"right if the topic is written again. If it was recreated, those were other records: restore them from a backup of the table",
				at.Topic, e.target.name)
		}
		edits = edits[n:]
	}
	return nil
}

func (e *edit) replacesByPlace() bool {
	return e.keys == placeColumns && (e.verb == upsert || e.verb == patch || e.verb == update)
}

// isReused reports whether another record may have had an edit's offset. An update needs its row, so it never waits for that to go.
func (s *sink) isReused(e *edit) bool {
	at := e.record.Place
	_, branch := history.Split(s.offsetStore.readings[at.Partition])
	return e.verb != update && (s.recreated[at.Topic] || branch.Suffix(at.Offset) != "")
}

// hasOtherRows reports whether edits of one table and partition would change a row.
func (s *sink) hasOtherRows(edits []*edit) (bool, error) {
	first, offsets := edits[0], make([]any, len(edits))
	for i, e := range edits {
		offsets[i] = e.cells[placeColumns-1]
	}
	query := "SELECT 1 FROM " + s.db.table(first.target.name) + " WHERE "
	st := s.db.matching(s.db.statement(query), &edit{columns: first.columns, cells: first.cells, keys: placeColumns - 1})
	taken, err := s.finds(st.add(" AND ", s.db.quote(first.columns[placeColumns-1]), " IN ").list(offsets))
	if !taken || s.db.Same == nil {
		return taken, err
	}
	for len(edits) > 0 {
		st, n := s.db.statement(query), min(fitting(edits), comparedRows)
		for i, e := range edits[:n] {
			s.db.matching(st.add(between(i, " OR ")), e).add(" AND (1 = 1")
			for j, name := range e.columns[e.keys:] {
				c := e.target.table.columns[s.db.folded(name)]
				before, after := s.db.Same(s.db.quote(name), c.typeName, c.Column)
				st.add(" AND ", before).arg(e.cells[e.keys+j]).add(after)
			}
			st.add(") IS NOT TRUE")
		}
		if differs, err := s.finds(st); differs || err != nil {
			return differs, err
		}
		edits = edits[n:]
	}
	return false, nil
}

func (s *sink) finds(st *statement) (bool, error) {
	_, rows, err := s.db.all(string(st.text), st.args...)
	return err == nil && len(rows) > 0, err
}
