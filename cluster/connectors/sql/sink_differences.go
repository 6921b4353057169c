package sql

// A write can leave a table different from its source, for longer than the task runs. So its warning is stored in the same
// transaction, as a row of the offsets table that release 0.3.0 does not read:
//
//	id               a hash of the table and the subject, which is a row or a cause
//	topic            the warning
//	topic_partition  -1
//	reading          a hash of the table
//	life             the id of the partition, whose task shows the warning
//	next_offset      1, or 0 once it has ended; the sink needs no privilege to delete there

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// difference is a stored warning.
type difference struct{ table, text, reading string }

const subjectAppended = "appended"

const lacksValue = "table %q has a new row without a large (TOAST) value that its source has not sent: read the table again with %s"

// snapshotCommand has placeholders for what the record does not tell.
func (e *edit) snapshotCommand() string {
	c, _ := change.Of(e.record.Value)
	field := func(name string) string {
		v, _ := c.Source.Field(name)
		text, _ := v.Tree.(string)
		return text
	}
	table := cmp.Or(field("schema"), field("db"), "SCHEMA") + "." + cmp.Or(field("table"), "TABLE")
	return capturestate.SnapshotCommand(cmp.Or(string(e.sequence.Source), "CONNECTOR"), table)
}

func (s *sink) differenceID(e *edit, subject string) string {
	return fmt.Sprintf("%.16x", sha256.Sum256(fmt.Appendf(nil, "%q %q %q", s.task.Connector, e.target.name, subject)))
}

// differs gives an edit a warning that lasts until its table is truncated.
func (e *edit) differs(subject, format string, args ...any) {
	if e.differences == nil {
		e.differences = map[string]string{}
	}
	e.differences[subject] = fmt.Sprintf(format, args...)
}

// takesWarning is for a cause that all edits of a table may have. One edit of a batch is enough to store it, unless that is written
// already, or is a deletion, which may be left out.
func (s *sink) takesWarning(e *edit, subject string) bool {
	if slices.Contains(e.target.warned, subject) || s.offsetStore.has(e.record.Place) {
		return false
	}
	if !e.deleted {
		e.target.warned = append(e.target.warned, subject)
	}
	return true
}

func (s *sink) loadDifferences() error {
	st := s.db.statement("SELECT id, reading, topic, life FROM ", s.db.table(s.offsetStore.name),
		" WHERE topic_partition = -1 AND next_offset = 1 AND connector = ").arg(s.task.Connector)
	_, rows, err := s.db.all(string(st.text), st.args...)
	own := slices.Collect(maps.Values(s.offsetStore.ids))
	for _, row := range rows {
		if slices.Contains(own, cellText(row[3])) {
			s.differences[cellText(row[0])] = difference{cellText(row[1]), cellText(row[2]), cellText(row[1])}
		}
	}
	return err
}

func (s *sink) differenceWarnings() (all []string) {
	for _, d := range s.differences {
		all = append(all, fmt.Sprintf("%s (to clear this warning, run `UPDATE %s SET next_offset = 0 WHERE reading = '%s'` and restart the "+
			"sink's tasks)", d.text, s.db.table(s.offsetStore.name), d.reading))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// transact applies edits, and stores their offsets and warnings, in one transaction.
func (s *sink) transact(records []connect.Record, edits []*edit, apply func([]*edit) error) error {
	if err := s.noteCopies(edits); err != nil {
		return err
	}
	before := maps.Clone(s.differences)
	err := s.offsetStore.write(records, func() error {
		if err := s.checkPlaces(edits); err != nil {
			return err
		}
		if err := apply(edits); err != nil {
			return err
		}
		err := s.findOldRows(edits)
		for i := 0; err == nil && i < len(edits); i++ {
			err = s.storeDifferences(edits[i])
		}
		if err != nil {
			return fmt.Errorf("keep the warnings in the table %q: %v", s.offsetStore.name, err) // %v: no record is at fault
		}
		return nil
	})
	if err != nil {
		s.differences = before
	}
	return err
}

func (s *sink) storeDifferences(e *edit) (err error) {
	switch {
	case e.incomplete && len(s.differences) < maxTables:
		e.differs(e.rowName(), lacksValue, e.target.name, e.snapshotCommand())
	case e.incomplete:
		e.differs("many rows", lacksValue+" --truncate", e.target.name, e.snapshotCommand())
	case e.verb == truncate:
		delete(s.warnings, s.differenceID(e, subjectAppended))
		err = s.endDifferences(s.differenceID(e, ""))
	case len(s.differences) > 0 && (e.deleted || !e.partial):
		if id := s.differenceID(e, e.rowName()); s.differences[id].text != "" {
			err = s.endDifferences(id)
		}
	}
	for subject, text := range e.differences {
		id, d := s.differenceID(e, subject), difference{s.differenceID(e, ""), text, s.differenceID(e, "")}
		if _, known := s.differences[id]; known || err != nil {
			continue
		}
		s.differences[id] = d
		st := s.offsetStore.insertion().list(
			[]any{id, s.task.Connector, text, int64(-1), d.table, s.offsetStore.ids[e.record.Place.Partition], int64(1)})
		_, err = s.db.exec(st.add(fill(s.db.Conflict, "id"), "next_offset = 1, life = ", fill(s.db.Excluded, "life")))
	}
	return err
}

// endDifferences takes the id of one warning, or the hash of a table. It updates by id, since a scan would lock other tasks' offsets.
func (s *sink) endDifferences(of string) error {
	for id, d := range s.differences {
		if id != of && d.table != of {
			continue
		}
		delete(s.differences, id)
		st := s.db.statement("UPDATE ", s.db.table(s.offsetStore.name), " SET next_offset = 0 WHERE id = ").arg(id)
		if _, err := s.db.exec(st); err != nil {
			return err
		}
	}
	return nil
}

// findOldRows checks the rows that were written by more columns than their record's key. If one of the others has
// changed, the old row remains. Deleting it could lose data: that column may tell the rows of several sources apart.
func (s *sink) findOldRows(edits []*edit) error {
	const subject = "old rows"
	type group struct {
		to  *target
		key string
	}
	groups := map[group][]*edit{}
	for _, e := range edits {
		if e.ownKeys > 0 && e.ownKeys < e.keys && !e.deleted && s.differences[s.differenceID(e, subject)].text == "" {
			g := group{e.target, s.db.quoteAll(e.columns[:e.ownKeys])}
			groups[g] = append(groups[g], e)
		}
	}
	for g, rest := range groups {
		for last := rest[len(rest)-1]; len(rest) > 0 && last.differences[subject] == ""; {
			st, n := s.db.statement("SELECT 1 FROM ", s.db.table(g.to.name), " WHERE "), fitting(rest)
			for i, e := range rest[:n] {
				s.db.matching(st.add(between(i, " OR ")), &edit{columns: e.columns, cells: e.cells, keys: e.ownKeys})
			}
			st.add(" GROUP BY ", g.key, " HAVING count(*) > 1")
			_, rows, err := s.db.all(string(st.text), st.args...)
			if rest = rest[n:]; err != nil {
				return err
			} else if len(rows) > 0 {
				last.differs(subject, "table %q has several rows for one key of its records: delete the outdated ones and "+oldRowsRemedy,
					g.to.name, strings.Join(last.columns[:last.ownKeys], ","))
			}
		}
	}
	return nil
}
