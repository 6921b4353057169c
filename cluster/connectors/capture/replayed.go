package capture

import (
	"encoding/binary"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// replayed is the table that a topic's records leave, as hashes. It takes partition 0 first, which has the truncations and the rows
// without a key.
type replayed struct {
	byKey     map[uint64]replayedRow
	keyless   uint64 // the sum of those rows
	truncated connect.Mark
}

type replayedRow struct {
	hash      uint64 // 0: deleted
	at        connect.Mark
	partition record.Partition
}

func (t *replayed) apply(r *connect.Record) error {
	sequence, _ := origin.Captured(r.Headers)
	switch c, _ := change.Of(r.Value); {
	case c.Op == change.OpTruncate:
		clear(t.byKey)
		t.keyless, t.truncated = 0, sequence.At
	case r.Place.Number > 0 && sequence.At.Compare(t.truncated) < 0:
	case r.Key.Tree == nil:
		t.keyless += rowHash(r) - rowHash(&connect.Record{Value: c.Before})
	case len(t.byKey) > maxVerifiedRows:
		return errTooManyRows
	default:
		key := valueHash(r.Key)
		if was := t.byKey[key]; was.partition == r.Place.Number || was.at.Compare(sequence.At) <= 0 {
			t.byKey[key] = replayedRow{rowHash(r), sequence.At, r.Place.Number}
		}
	}
	return nil
}

func (t *replayed) sum() uint64 {
	sum := t.keyless
	for _, r := range t.byKey {
		sum += r.hash
	}
	return sum
}

// rowHash covers a record's key and row. It is 0 for a delete.
func rowHash(r *connect.Record) uint64 {
	row, deleted := change.Row(r.Value)
	if deleted {
		return 0
	}
	both := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, valueHash(r.Key)), valueHash(row))
	return hashOf(Row{both})[0]
}

// valueHash ignores the order of fields, and nulls, since earlier records lack a column that was added later.
func valueHash(v data.Value) (sum uint64) {
	members, isObject := v.Tree.(data.Object)
	if !isObject {
		return hashOf(Row{data.AppendJSON(nil, v)})[0]
	}
	for i, m := range members {
		if m.Value != nil {
			sum += hashOf(Row{[]byte(m.Name), data.AppendJSON(nil, v.Member(i))})[0]
		}
	}
	return sum
}
