package mutation

import (
	"context"
	"slices"

	"github.com/millstream-io/millstream/cluster/statements/internal/atomicwrite"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// recordCopies is how often a record is in memory while it is written: in a growing batch, and in the broker's copy of that.
const recordCopies = 3

// Outcome is what a statement does, if its keys stay as they were read.
type Outcome struct {
	Records   []atomicwrite.Record
	Rows      int64     // for the command tag
	Returned  []row.Row // of RETURNING
	Unguarded bool      // it depends on rows of the table that it does not write, whose changes cause no conflict
	AddsKeys  bool      // it has chosen the partition of a key that has no row

	target *Target
	ids    map[string]bool // of the rows that it writes or deletes
}

// Conflicts reports whether another writer's record invalidates the outcome.
func (o *Outcome) Conflicts(r *record.Record) bool { return o.target.hasKeyAmong(r, o.ids) }

// HasSpellings reports whether equal keys can have different bytes, and so different partitions.
func (o *Outcome) HasSpellings() bool {
	return slices.ContainsFunc(o.target.canonical, func(canonical func(row.Value) row.Value) bool { return canonical != nil })
}

// RecordOf places a record as Kafka's clients do. It has the time nowMs unless it has its own.
func RecordOf(r source.Record, partitions int, nowMs int64) atomicwrite.Record {
	out := atomicwrite.Record{Partition: atomicwrite.AnyPartition}
	out.Key, out.Value, out.Headers, out.TimestampMs = r.Key, r.Value, r.Headers, nowMs
	if r.Key != nil {
		out.Partition = record.PartitionFor(r.Key, partitions)
	}
	if !r.Time.IsZero() {
		out.TimestampMs = r.Time.UnixMilli()
	}
	return out
}

func (v *evaluation) outcome(ctx context.Context) (*Outcome, error) {
	o := &Outcome{Rows: int64(len(v.changes)), target: v.target, ids: map[string]bool{}}
	if v.Kind == Insert {
		for _, c := range v.changes {
			o.Records = append(o.Records, RecordOf(c.new.Record, len(v.Topic.Partitions), v.NowMs))
		}
	} else if err := v.addRecords(ctx, o); err != nil {
		return nil, err
	}
	for i := range o.Records {
		if err := v.Grow(recordCopies * int64(o.Records[i].Bytes())); err != nil {
			return nil, err
		}
	}
	err := v.addReturned(ctx, o)
	o.Unguarded = v.scanned || slices.ContainsFunc(v.named, func(id string) bool { return !o.ids[id] })
	for id := range v.current {
		o.Unguarded = o.Unguarded || !o.ids[id]
	}
	return o, err
}

// addRecords checks that the keys are unique afterwards, and deletes those that no row has any more.
func (v *evaluation) addRecords(ctx context.Context, o *Outcome) error {
	vacated := map[string]bool{}
	var unknown []row.Row
	for _, c := range v.changes {
		if c.old != nil {
			vacated[c.oldID] = true
		}
		if _, known := v.current[c.newID]; c.new != nil && !known {
			unknown = append(unknown, c.newKey)
		}
	}
	if err := v.lookUp(ctx, unknown, true); err != nil {
		return err
	}
	var rows []atomicwrite.Record
	for _, c := range v.changes {
		if c.new == nil {
			continue
		}
		replaced := v.current[c.newID]
		if o.ids[c.newID] || replaced != nil && !vacated[c.newID] {
			return syntax.Codef(uniqueViolation, v.target.at, "two rows of %s would have the same primary key", syntax.QuoteName(v.target.Name))
		}
		o.AddsKeys = o.AddsKeys || replaced == nil
		o.ids[c.newID], rows = true, append(rows, v.replacing(replaced, c)...)
	}
	for _, c := range v.changes {
		if c.old != nil && !o.ids[c.oldID] {
			o.ids[c.oldID], o.Records = true, append(o.Records, v.tombstone(c.old))
		}
	}
	o.Records = append(o.Records, rows...)
	return nil
}

// replacing returns the records that put a new row in the place of the one with its key, which may be nil. Compaction compares bytes,
// so the key keeps its bytes, unless the statement spells it differently, as with 1.0 and 1.00.
func (v *evaluation) replacing(old *stored, c change) []atomicwrite.Record {
	r := RecordOf(c.new.Record, len(v.Topic.Partitions), v.NowMs)
	if old == nil {
		return []atomicwrite.Record{r}
	}
	r.Partition = v.partitionOf(old)
	if oldKey, err := v.target.keyOf(old.record.Key, old.record.Headers); err != nil || !slices.Equal(oldKey, c.newKey) {
		return []atomicwrite.Record{v.tombstone(old), r}
	}
	r.Key = old.record.Key
	return []atomicwrite.Record{r}
}

func (v *evaluation) tombstone(old *stored) atomicwrite.Record {
	return atomicwrite.Record{Record: record.Record{Key: old.record.Key, TimestampMs: v.NowMs}, Partition: v.partitionOf(old)}
}

// partitionOf returns where the next record of a row belongs, which is where its producer will write next. A row of another
// partitioner stays. One from before the topic has grown moves, and readers know the order from the ends at the growth.
func (v *evaluation) partitionOf(old *stored) record.Partition {
	for _, count := range v.Topic.GrownFrom {
		if count > 0 && record.PartitionFor(old.record.Key, int(count)) == old.partition {
			return record.PartitionFor(old.record.Key, len(v.Topic.Partitions))
		}
	}
	return old.partition
}

func (v *evaluation) addReturned(ctx context.Context, o *Outcome) error {
	if v.plans.Returning == nil {
		return nil
	}
	rows := make([]row.Row, len(v.changes))
	for i, c := range v.changes {
		if c.new != nil {
			rows[i] = slices.Concat(c.new.Row, c.carried)
		} else {
			rows[i] = slices.Concat(c.old.row, c.carried)
		}
	}
	return v.run(ctx, v.plans.Returning, rows, func(r row.Row) error {
		o.Returned = append(o.Returned, r)
		return nil
	})
}
