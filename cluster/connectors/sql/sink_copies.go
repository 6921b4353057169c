package sql

// A table keeps the rows of a deleted topic, and a new connector knows nothing of them. So before a table gets the first change of a
// topic, the offsets table gets a row that release 0.3.0 does not read:
//
//	id, reading      a hash of the table, the topic's name and the topic's id
//	topic            the table
//	topic_partition  -3
//	life             a hash of the topic's name
//	next_offset      1, or 0 once the table was found empty, was truncated, or a user has accepted its rows

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/topology/connect"
)

// copiedTopic is a topic as the task attempt has found it.
type copiedTopic struct {
	connect.TopicInfo
	noted map[tableName]bool
}

func copyHash(parts ...string) string {
	return fmt.Sprintf("%.16x", sha256.Sum256(fmt.Appendf(nil, "%q", parts)))
}

// noteCopies runs outside a transaction, since all tasks share these rows.
func (s *sink) noteCopies(edits []*edit) error {
	for _, e := range edits {
		topic, table := e.record.Place.Topic, e.target.name
		c := s.copies[topic]
		if c == nil || !e.isChange && !c.Compacted || s.offsetStore.keyed || c.noted[table] {
			continue
		}
		id := copyHash(table.String(), topic, c.ID)
		st := s.offsetStore.insertion().list([]any{id, s.task.Connector, table.String(), int64(-3), id, copyHash(topic), int64(1)})
		if _, err := s.db.exec(st.add(fill(s.db.Conflict, "id"), "topic_partition = -3")); err != nil {
			return fmt.Errorf("note topic %s in the table %q: %v", topic, s.offsetStore.name, err) // %v: no record is at fault
		}
		c.noted[table] = true
	}
	return nil
}

// findOldCopies warns of the tables that have rows, and were written from an earlier topic with the name of a present one.
func (s *sink) findOldCopies(parts []connect.Partition) error {
	s.copies = map[string]*copiedTopic{}
	byHash := map[string]string{}
	for i := 0; s.task.Topic != nil && i < len(parts); i++ {
		topic := parts[i].Topic
		if info, exists := s.task.Topic(topic); exists {
			s.copies[topic], byHash[copyHash(topic)] = &copiedTopic{info, map[tableName]bool{}}, topic
		}
	}
	_, rows, err := s.db.all("SELECT id, topic, life FROM " + s.db.table(s.offsetStore.name) +
		" WHERE topic_partition = -3 AND next_offset = 1")
	for _, row := range rows {
		id, table, topic := cellText(row[0]), parseTableName(cellText(row[1])), byHash[cellText(row[2])]
		if err != nil || topic == "" || id == copyHash(table.String(), topic, s.copies[topic].ID) || !s.mayWrite(topic, table) {
			continue
		}
		var remains bool
		if remains, err = s.checkOldCopy(id, table); remains && slices.Contains(parts, connect.Partition{Topic: topic}) { // one task warns
			text := fmt.Sprintf("table %q may keep rows of an earlier topic %s: stop the sink, empty the table, and reset the sink's offsets",
				table, topic)
			s.differences[id] = difference{s.differenceID(&edit{target: &target{name: table}}, ""), text, id}
		}
	}
	return err
}

// mayWrite is true unless the settings alone lead a topic to another table.
func (s *sink) mayWrite(topic string, table tableName) bool {
	own, err := s.tableOf(&connect.Record{Topic: topic})
	return err != nil || own == table || s.task.Config["transforms"] != ""
}

// checkOldCopy ends the note of a table that is empty or gone. One statement reads both, since another task may end it and then write.
func (s *sink) checkOldCopy(id string, table tableName) (remains bool, err error) {
	offsets := s.db.table(s.offsetStore.name)
	if _, _, err := s.db.describe(table); !errors.Is(err, ErrNoTable) {
		st := s.db.statement("SELECT 1 FROM ", offsets, " WHERE next_offset = 1 AND id = ").arg(id)
		st.add(" AND EXISTS (SELECT 1 FROM ", s.db.table(table), ")")
		if _, rows, err := s.db.all(string(st.text), st.args...); err != nil || len(rows) > 0 { // the user may lack the privilege to read it
			return true, nil
		}
	}
	_, err = s.db.exec(s.db.statement("UPDATE ", offsets, " SET next_offset = 0 WHERE id = ").arg(id))
	return false, err
}
