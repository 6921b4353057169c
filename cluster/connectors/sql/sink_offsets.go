package sql

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const offsetsTable = "millstream_offsets"

var errTakenOver = errors.New("another task has taken over a partition: a newer one of this connector, " +
	"or that of another cluster's connector with the same name, which needs an offsets.table of its own")

// offsetStore is the offsets table, with one row for each partition of each connector.
//
// Invariant: only the task attempt whose name is in a row changes that row. Taking over a row waits for the previous attempt's
// transaction, so the offset that an attempt reads at its start stays valid while its writes succeed.
type offsetStore struct {
	db       *session
	name     tableName
	readings map[connect.Partition]string
	keyed    bool // offsets are the keys of rows: pk.mode=kafka

	attempt string // its random name, in the column life
	ids     map[connect.Partition]string
	next    map[connect.Partition]record.Offset

	remembered history.Ends // next, or more; see history.Remembered
}

func (b *offsetStore) open(connector string, parts []connect.Partition) error {
	b.attempt, b.ids, b.next = rand.Text(), map[connect.Partition]string{}, map[connect.Partition]record.Offset{}
	b.remembered = history.Ends{}
	byID := map[string]connect.Partition{}
	var ids []string
	for _, p := range parts {
		// One short key works for all databases, however they compare text.
		id := fmt.Sprintf("%.16x", sha256.Sum256(fmt.Appendf(nil, "%q %q %d", connector, p.Topic, p.Number)))
		b.ids[p], byID[id], ids = id, p, append(ids, id)
	}
	slices.Sort(ids)
	err := b.create()
	for some := range slices.Chunk(ids, statementRows) {
		if err == nil {
			err = b.take(connector, some, byID)
		}
	}
	if err != nil {
		return fmt.Errorf("take the offsets in the table %q: %v", b.name, err) // %v: no record is at fault
	}
	return nil
}

// create first checks for the table, so that a user who may not create tables can use one that was created by hand.
func (b *offsetStore) create() error {
	_, _, err := b.db.describe(b.name)
	if !errors.Is(err, ErrNoTable) {
		return err
	}
	text := b.db.conn.Type(Column{Kind: Text}, 0)
	_, err = b.db.exec(b.db.statement("CREATE TABLE IF NOT EXISTS ", b.db.table(b.name), " (id VARCHAR(32) PRIMARY KEY, connector ", text,
		", topic ", text, ", topic_partition INTEGER, reading VARCHAR(64), life VARCHAR(32), next_offset BIGINT)", b.db.TableOptions))
	if err != nil {
		if _, _, again := b.db.describe(b.name); again == nil { // another task was faster
			return nil
		}
	}
	return err
}

func (b *offsetStore) insertion() *statement {
	return b.db.statement("INSERT INTO ", b.db.table(b.name), " (id, connector, topic, topic_partition, reading, life, next_offset) VALUES ")
}

// take writes this task attempt's name into the rows, and converts offsets that were stored under another identifier from Readings.
func (b *offsetStore) take(connector string, ids []string, byID map[string]connect.Partition) error {
	table, fresh := b.db.table(b.name), func(column string) string { return fill(b.db.Excluded, column) }
	st := b.insertion()
	for i, id := range ids {
		p := byID[id]
		st.add(between(i, ", ")).list([]any{id, connector, p.Topic, int64(p.Number), b.readings[p], b.attempt, int64(0)})
	}
	st.add(fill(b.db.Conflict, "id"), "life = ", fresh("life"))
	if _, err := b.db.exec(st); err != nil {
		return err
	}
	st = b.db.statement("SELECT id, next_offset, reading FROM ", table, " WHERE life = ").arg(b.attempt).add(" AND id IN ", literals(ids))
	_, rows, err := b.db.all(string(st.text), st.args...)
	if err != nil {
		return err
	} else if len(rows) != len(ids) {
		return errTakenOver
	}
	var blocked []error
	for _, row := range rows {
		next, err := strconv.ParseInt(cellText(row[1]), 10, 64)
		if err != nil {
			return errors.New("a next_offset is no number")
		}
		p, stored := byID[cellText(row[0])], cellText(row[2])
		b.next[p] = history.Covered(stored, record.Offset(next), b.readings[p])
		b.remembered[p] = history.Remembered(stored, record.Offset(next), b.readings[p])
		if err := b.checkKeys(p, stored, record.Offset(next)); err != nil {
			blocked = append(blocked, err)
		} else if stored != b.readings[p] && !b.isOfLaterBranch(p) {
			if err := b.convert(p); err != nil {
				return err
			}
		}
	}
	return errors.Join(blocked...)
}

// Remembered implements connect.Skipper.
func (s *sink) Remembered(context.Context, []connect.Record) (history.Ends, error) {
	return s.offsetStore.remembered, nil
}

// Routes implements connect.Skipper.
func (s *sink) Routes() bool { return false }

// checkKeys keeps new records from replacing the rows of lost records that had the same offsets.
func (b *offsetStore) checkKeys(p connect.Partition, stored string, next record.Offset) error {
	_, then := history.Split(stored)
	_, now := history.Split(b.readings[p])
	if shared := now.Shared(then, next); b.keyed && shared < next {
		return fmt.Errorf("%s/%d was recreated, restored or recovered, and with pk.mode=kafka new records would replace its rows "+
			"from offset %d on: move those rows away, then run `UPDATE %s SET next_offset = %d WHERE id = '%s'`",
			p.Topic, p.Number, shared, b.db.table(b.name), shared, b.ids[p])
	}
	return nil
}

// isOfLaterBranch reports whether a partition's row shows that the sink has gone back. It stays until the first write, so that an attempt
// that fails before the runner has seen it erases no evidence.
func (b *offsetStore) isOfLaterBranch(p connect.Partition) bool { return b.remembered[p] > b.next[p] }

// convert stores a partition's offset under the current identifier.
func (b *offsetStore) convert(p connect.Partition) error {
	st := b.db.statement("UPDATE ", b.db.table(b.name), fmt.Sprintf(" SET next_offset = %d, reading = ", b.next[p])).arg(b.readings[p])
	_, err := b.db.exec(st.add(" WHERE life = ").arg(b.attempt).add(" AND id = ").arg(b.ids[p])) // the first write notices a takeover
	return err
}

// literals quotes IDs, which consist only of hex digits.
func literals(ids []string) string { return "('" + strings.Join(ids, "', '") + "')" }

// has reports whether a record is written already.
func (b *offsetStore) has(at connect.Place) bool { return at.Offset < b.next[at.Partition] }

// write runs the writes of rows in the transaction that moves the offsets past the records.
func (b *offsetStore) write(records []connect.Record, rows func() error) error {
	next := map[connect.Partition]record.Offset{}
	for i := range records {
		if at := records[i].Place; (i+1 == len(records) || records[i+1].Place.Partition != at.Partition) && !b.has(at) {
			next[at.Partition] = at.Offset + 1
		}
	}
	if len(next) == 0 {
		return nil
	}
	st := b.db.statement("UPDATE ", b.db.table(b.name), " SET next_offset = CASE id")
	var ids []string
	for p, offset := range next {
		if b.isOfLaterBranch(p) {
			if err := b.convert(p); err != nil {
				return fmt.Errorf("convert the offsets in the table %q: %v", b.name, err) // %v: no record is at fault
			}
		}
		ids = append(ids, b.ids[p])
		st.add(fmt.Sprintf(" WHEN '%s' THEN %d", b.ids[p], offset))
	}
	st.add(" END WHERE life = ").arg(b.attempt).add(" AND id IN ", literals(ids))
	err := b.db.transaction(func() error {
		if n, err := b.db.exec(st); err != nil {
			return fmt.Errorf("move the offsets in the table %q: %v", b.name, err) // %v: no record is at fault
		} else if n != int64(len(ids)) {
			return errTakenOver
		}
		return rows()
	})
	if err != nil {
		return err
	}
	for p, offset := range next {
		b.next[p], b.remembered[p] = offset, offset
	}
	return nil
}
