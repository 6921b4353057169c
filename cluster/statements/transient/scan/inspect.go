package scan

import (
	"context"

	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// inspectBytes is the TableBytes of a scan whose rows nobody reads.
const inspectBytes = 32 << 20

// inspector returns a Scanner that reports to nobody, and leaves the ends of s as they are. It needs Close.
func (s *Scanner) inspector() *Scanner {
	return &Scanner{
		Port: s.Port, Who: s.Who, Topics: s.Topics, Formats: s.Formats, Owner: noOwner{}, TableBytes: inspectBytes, Memory: s.Memory,
		Indexes: s.Indexes, Inputs: s.Inputs,
	}
}

// inspect scans the current rows of a table, only for what the scan finds out about them.
func (s *Scanner) inspect(ctx context.Context, src source.Source) (*table, error) {
	t := &table{Request: batch.Request{Source: src}, of: s, emit: func(row.Row) error { return nil }}
	return t, t.scan(ctx)
}

// HasMovedKey reports whether a key of a table has records in two partitions, in any spelling. With the table's index, it reads only new
// records. Otherwise it replays the topic, and reports that. s needs no Owner. It blocks.
func (s *Scanner) HasMovedKey(ctx context.Context, table source.Source) (moved, replayed bool, _ error) {
	s = s.inspector()
	defer s.Close()
	if err := s.Pin(ctx, table); err != nil {
		return false, false, err
	}
	if indexed := s.snapshots[table.Name]; indexed != nil {
		return indexed.scatter.moved, false, nil
	}
	t, err := s.inspect(ctx, table)
	return t.moved, true, err
}
