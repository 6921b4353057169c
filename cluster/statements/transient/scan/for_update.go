package scan

import (
	"context"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// UnreadableError means that the newest record of a row cannot be decoded.
//
// Unstable: it is for the engine.
type UnreadableError struct {
	Partition record.Partition
	Offset    record.Offset
	Cause     error
}

// Error implements error.
func (e *UnreadableError) Error() string {
	return fmt.Sprintf("the record at offset %d of partition %d cannot be read: %v", e.Offset, e.Partition, e.Cause)
}

// ScanRecords is Scan for a writer of a table: it also passes the record of each row, which is valid during the call. r.Fields must be
// declared columns. Where Scan would use an older record of a row, it ends with an *UnreadableError.
//
// Unstable: it is for the engine.
func (s *Scanner) ScanRecords(ctx context.Context, r batch.Request, emit func(row.Row, record.Partition, *record.Record) error) error {
	t := s.tableWithRecords(r, emit)
	owner, remembered := &strictOwner{Owner: s.Owner, table: t, told: s.remembered}, s.remembered
	s.Owner, s.remembered = owner, nil
	defer func() { s.Owner, s.remembered = owner.Owner, remembered }()
	if err := t.scan(ctx); err != nil {
		return err
	}
	return owner.err
}

// ScanKeys is ScanRecords for a deletion. r.Fields must be key columns. It also passes the keys whose newest value is unreadable.
//
// Unstable: it is for the engine.
func (s *Scanner) ScanKeys(ctx context.Context, r batch.Request, emit func(row.Row, record.Partition, *record.Record) error) error {
	t := s.tableWithRecords(r, emit)
	t.keysOnly = true
	return t.scan(ctx)
}

func (s *Scanner) tableWithRecords(r batch.Request, emit func(row.Row, record.Partition, *record.Record) error) *table {
	width, declared := len(r.Fields), len(r.Source.Columns)
	r.Fields = append(slices.Clip(r.Fields), declared+1, declared+2) // ROWPARTITION and ROWOFFSET
	t := &table{Request: r, of: s}
	t.emit = func(values row.Row) error {
		for i := range t.parser.changes {
			c := &t.parser.changes[i]
			if int64(c.partition) == values[width].Int() && int64(c.Offset) == values[width+1].Int() {
				return emit(values[:width], c.partition, &c.Record)
			}
		}
		return errDamagedEntry
	}
	return t
}

// strictOwner keeps the first unreadable record that has a key.
type strictOwner struct {
	Owner
	table *table
	told  map[recordID]bool
	err   error
}

// Unreadable implements Owner.
func (o *strictOwner) Unreadable(topic string, p record.Partition, at record.Offset, count int64, cause error) {
	switch k := o.table.keyless[p]; {
	case k.count == 0 || k.first != at:
		if o.err == nil {
			o.err = &UnreadableError{p, at, cause}
		}
	case !o.told[recordID{partition{topic, p}, at}]:
		o.Owner.Unreadable(topic, p, at, count, cause)
	}
}

// Ends returns the offsets, by partition, up to which a topic has been scanned.
//
// Unstable: it is for the engine.
func (s *Scanner) Ends(topic string) (ends []record.Offset) {
	for _, e := range s.extents[topic] {
		ends = append(ends, e.end)
	}
	return ends
}
