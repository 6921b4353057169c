package sql

// What becomes of a change that the database rejects, unless errors.tolerance says otherwise:
//
//  1. If a later change of its batch deletes the row, writes all of it, or truncates the table, it is left out. For example, an insert
//     without its TOAST value is followed by the delete that made the value unavailable. The runner bisects a rejected batch, so the
//     sink notes such changes while it sees the whole batch.
//  2. Otherwise it is a connect.Early: its topic waits, and the others continue.
//  3. A delete that cascades would remove the wrong rows if it ran out of order. So if the table has foreign keys, later changes that
//     a cascade may involve wait too.

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// tableError is an error that concerns one table of a batch.
type tableError struct {
	error
	target *target
}

func (e tableError) Unwrap() error { return e.error }

// waiting is a change of a table with foreign keys that is not written yet.
type waiting struct {
	table    tableName
	sequence origin.Sequence
	holdsAll bool // all tables with foreign keys wait for it, not only deletes that cascade
}

// rejected returns the result of a Write that has failed with err.
func (s *sink) rejected(records []connect.Record, err error) error {
	explicit := s.task.Has("errors.tolerance")
	early, isEarly := errors.AsType[connect.Early](err)
	if explicit && s.task.Config["errors.tolerance"] == "all" || isEarly && errors.Is(early[0].Err, errBehind) {
		return err
	}
	switch {
	case !errors.Is(err, connect.ErrUnfit):
		if failed, ok := errors.AsType[tableError](err); ok && !explicit {
			return s.holdTable(failed)
		}
	case len(records) > 1:
		s.noteSuperseded(records)
		if slices.ContainsFunc(early, func(r connect.Refusal) bool { return s.superseded[records[r.Index].Place] }) {
			return connect.Unfit(early[0].Err)
		}
		maps.DeleteFunc(s.tables, func(_ tableName, t *table) bool { return isEarly && t != nil && t.otherKey }) // its key may be altered
	case s.superseded[records[0].Place]:
		at := records[0].Place
		s.task.Logger.Debug("rejected change is superseded", "topic", at.Topic, "partition", at.Number, "offset", at.Offset, "err", err)
		return s.offsetStore.write(records, func() error { return nil })
	case !isEarly && !explicit:
		if e := s.editOf(records[0]); e == nil || !e.isChange || s.hold(e) {
			return connect.Early{{Err: err}}
		}
	}
	return err
}

// holdTable lets the other tables continue after an error such as a missing privilege or partition, unless the connection is lost.
func (s *sink) holdTable(failed tableError) error {
	defer delete(s.tables, failed.target.name)
	edits := failed.target.edits
	i := slices.IndexFunc(edits, func(e edit) bool { return !s.offsetStore.has(e.record.Place) })
	if i < 0 || !edits[i].isChange {
		return failed
	}
	if _, _, err := s.db.all("SELECT 1"); err != nil || !s.hold(&edits[i]) {
		return failed
	}
	return connect.Early{{Index: edits[i].index, Err: failed}}
}

// hold notes that a change waits, and reports whether other tables may continue.
func (s *sink) hold(e *edit) bool {
	t := s.tables[e.target.name]
	if e.sequence.At == (connect.Mark{}) { // nothing says which changes are later
		return e.op != change.OpTruncate && (t == nil || !t.linked)
	}
	if t != nil && t.linked {
		s.waiting[e.record.Place] = waiting{e.target.name, e.sequence, t.cascades || e.op == change.OpTruncate}
	}
	return true
}

var errBehind = errors.New("foreign keys keep it behind a change that waits")

// checkOrder rejects the first edit that must not overtake a change that waits.
func (s *sink) checkOrder(records []connect.Record, edits []*edit) error {
	maps.DeleteFunc(s.waiting, func(at connect.Place, _ waiting) bool { return s.offsetStore.has(at) })
	for at, w := range s.waiting {
		if slices.ContainsFunc(records, func(r connect.Record) bool { return r.Place == at }) {
			continue
		}
		for _, e := range edits {
			t := e.target.table
			later := bytes.Equal(e.sequence.Source, w.sequence.Source) && e.sequence.At.Compare(w.sequence.At) > 0
			if later && t.linked && (w.holdsAll || t.cascades && (e.deleted || e.verb == truncate)) {
				s.hold(e)
				return connect.Early{{Index: e.index, Err: fmt.Errorf("table %q: %w in table %q", e.target.name, errBehind, w.table)}}
			}
		}
	}
	return nil
}

// editOf returns the last edit of a record, with the verb leave if that cannot be decided, or nil.
func (s *sink) editOf(r connect.Record) *edit {
	targets, err := s.sort([]connect.Record{r})
	if err != nil || len(targets) == 0 {
		return nil
	}
	to := targets[0]
	e := &to.edits[len(to.edits)-1]
	t, known := s.tables[to.name]
	if !known && e.isChange && s.checkName(to.name.name) == nil {
		t, _ = s.look(to.name) // without a table, nothing supersedes
		s.tables[to.name] = t
	}
	if t == nil || s.decide(e, t) != nil {
		e.verb = leave
	}
	return e
}

// noteSuperseded finds the changes that have no effect once the whole batch is written.
func (s *sink) noteSuperseded(records []connect.Record) {
	maps.DeleteFunc(s.superseded, func(at connect.Place, _ bool) bool { return s.offsetStore.has(at) })
	truncated, replaced := map[tableName]bool{}, map[string]bool{}
	for _, r := range slices.Backward(records) {
		e := s.editOf(r)
		if e == nil || !e.isChange {
			continue
		}
		row := ""
		if r.Key.Tree != nil && (e.verb == remove || e.verb == upsert || e.verb == patch || e.verb == update) {
			row = e.rowName()
		}
		if truncated[e.target.name] || replaced[row] {
			s.superseded[r.Place] = true
		}
		if e.verb == truncate {
			truncated[e.target.name] = true
		} else if row != "" && (e.verb == remove || e.verb != update && !e.partial) {
			replaced[row] = true
		}
	}
}

// rowName identifies a row among all tables. Unlike rowID, it needs no cells.
func (e *edit) rowName() string {
	name := strconv.AppendQuote(nil, e.target.name.String())
	for _, f := range e.fields[:e.keys] {
		name = strconv.AppendQuote(strconv.AppendQuote(name, f.name), textOf(f.value)+f.note.Text)
	}
	return string(name)
}
