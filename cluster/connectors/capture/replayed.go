package capture

import (
	"encoding/binary"
	"strings"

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
	hashedRow
	at        connect.Mark
	partition record.Partition
	snapshot  bool
}

type hashedRow struct {
	hash  uint64        // of the key and the row; 0: deleted
	large []hashedField // that a later update may leave out
}

type hashedField struct {
	name string
	hash uint64
}

// largeBytes is well below the size at which PostgreSQL usually stores a value out of line.
const largeBytes = 128

// remainder is what a topic has beyond the rows that were read from its tables.
type remainder struct {
	sum    uint64
	recent map[uint64]bool // keys that are not compared
	err    error
}

func (t *replayed) apply(r *connect.Record) error {
	sequence, _ := origin.Captured(r.Headers)
	switch c, _ := change.Of(r.Value); {
	case c.Op == change.OpTruncate:
		clear(t.byKey)
		t.keyless, t.truncated = 0, sequence.At
	case r.Place.Number > 0 && sequence.At.Compare(t.truncated) < 0:
	case r.Key.Tree == nil:
		t.keyless += hashRow(r, nil).hash - hashRow(&connect.Record{Value: c.Before}, nil).hash
	case len(t.byKey) > maxVerifiedRows:
		return errTooManyRows
	default:
		key := valueHash(r.Key)
		if was := t.byKey[key]; was.partition == r.Place.Number || was.at.Compare(sequence.At) <= 0 {
			t.byKey[key] = replayedRow{hashRow(r, was.large), sequence.At, r.Place.Number, sequence.Snapshot}
		}
	}
	return nil
}

// before sums the rows that the log has not changed since a position.
func (t *replayed) before(since uint64) *remainder {
	rest := &remainder{sum: t.keyless, recent: map[uint64]bool{}}
	for key, r := range t.byKey {
		if !r.snapshot && r.at[0] >= since {
			rest.recent[key] = true
		} else {
			rest.sum += r.hash
		}
	}
	return rest
}

// hashRow takes the unchanged TOAST values, which an update lacks, from the key's earlier row.
func hashRow(r *connect.Record, earlier []hashedField) (h hashedRow) {
	whole, deleted := change.Row(r.Value)
	if deleted {
		return h
	}
	row, _ := change.Available(whole)
	exact, _ := change.ExactOf(r.Headers) // without it, the rows differ
	sum := sumFields(row, func(f hashedField) { h.large = append(h.large, f) })
	for _, f := range earlier {
		_, listed := whole.Field(f.name)
		if _, sent := row.Field(f.name); listed && !sent || exact.After[f.name].Text == change.Unavailable {
			sum, h.large = sum+f.hash, append(h.large, f)
		}
	}
	h.hash = hashOf(Row{binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, valueHash(r.Key)), sum)})[0]
	return h
}

func valueHash(v data.Value) uint64 { return sumFields(v, func(hashedField) {}) }

// sumFields ignores the order of fields, and nulls, since earlier records lack a column that was added later.
func sumFields(v data.Value, large func(hashedField)) (sum uint64) {
	members, isObject := v.Tree.(data.Object)
	if !isObject {
		return hashOf(Row{data.AppendJSON(nil, v)})[0]
	}
	for i, m := range members {
		if m.Value == nil {
			continue
		}
		text := data.AppendJSON(nil, v.Member(i))
		hash := hashOf(Row{[]byte(m.Name), text})[0]
		if sum += hash; len(text) >= largeBytes {
			large(hashedField{strings.Clone(m.Name), hash})
		}
	}
	return sum
}
