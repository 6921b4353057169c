package scan

import (
	"context"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/origin"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// LastingTombstonesMs is a delete.retention.ms that counts as for ever: about 30 years.
const LastingTombstonesMs int64 = 1e12

// DropsTombstones reports whether compaction can remove a tombstone, and so uncover the key's older row in another partition.
func DropsTombstones(t broker.Topic) bool {
	return t.Config != nil && t.Config.Compact && t.Config.DeleteRetentionMs < LastingTombstonesMs
}

// checkOrder takes each record of a partition in turn.
func (s *summary) checkOrder(d *source.Decoder, v source.Version, r *record.Record) {
	for len(s.latest) <= int(v.Partition) {
		s.latest = append(s.latest, source.Version{})
	}
	previous := &s.latest[v.Partition]
	if why := d.OrderDoubt(*previous, v, r); why != "" {
		s.rewind = &landmark{partition: record.Partition(v.Partition), offset: record.Offset(previous.Offset), doubt: why}
	}
	*previous = v
}

// truncatesLosses reports whether all records that the topic has lost are known to precede the latest truncation.
func (s *summary) truncatesLosses(extents []extent) bool {
	last := s.truncation
	if last == nil {
		return false
	}
	for p, e := range extents {
		var needed record.Offset
		if p == int(last.partition) {
			needed = last.offset
		} else if p < len(last.ends) {
			needed = last.ends[p]
		}
		if e.start > needed {
			return false
		}
	}
	return true
}

// repairSearch bounds Repaired, since a statement waits for it.
const repairSearch = 2 * time.Second

// Repaired reports whether a snapshot with a truncation has certainly replaced all that a captured table's topic has lost. It blocks.
func Repaired(ctx context.Context, port Port, who broker.Who, topic broker.Topic) bool {
	ctx, cancel := context.WithTimeout(ctx, repairSearch)
	defer cancel()
	s := &Scanner{Port: port, Who: who, Topics: map[string]broker.Topic{topic.Name: topic}, Owner: noOwner{}}
	if s.Memory = querymemory.FromContext(ctx); len(topic.Partitions) == 0 || s.Locate(ctx, topic.Name) != nil {
		return false
	}
	c := s.cursors(topic.Name, fetchBytes)[0] // it has the truncations
	defer c.close()
	for c.next(ctx) && ctx.Err() == nil {
		if c.Key != nil {
			continue
		}
		found := summary{truncation: &landmark{offset: c.Offset, ends: capturestate.Ends(c.Headers)}}
		if at, _ := origin.Captured(c.Headers); at.Snapshot && at.At[0] != 0 && at.At[2] == 0 && found.truncatesLosses(s.extents[topic.Name]) {
			return true
		}
	}
	return false
}

// reportDoubts runs when the summary is complete, before the rows.
func (t *table) reportDoubts() {
	extents := t.of.extents[t.Source.Topic]
	if !t.truncatesLosses(extents) {
		t.of.warnOfLostRows(t.Source)
	}
	if t.truncation != nil && t.truncation.doubt != "" {
		t.of.Owner.Warn(t.truncation.doubt)
	}
	if r := t.rewind; r != nil && len(extents) > 1 && r.offset >= extents[r.partition].start {
		t.of.Owner.Warn(r.doubt)
	}
	t.watchesKeys = len(extents) > 1 && DropsTombstones(t.of.Topics[t.Source.Topic])
}

// checkPlacement warns of a moved key, also if the table was declared after its topic had grown. Once the tombstone has gone, only a
// known partitioner shows that, such as that of change data capture.
func (t *table) checkPlacement(e entry, newest *change) {
	if !t.watchesKeys {
		return
	}
	misplaced := t.Source.ValueFormat == source.DebeziumFormat && !newest.deletes &&
		record.PartitionFor(newest.Key, len(t.of.extents[t.Source.Topic])) != newest.partition
	if misplaced || e[0].partition != e[len(e)-1].partition {
		t.watchesKeys = false
		t.of.Owner.Warn(fmt.Sprintf("keys of topic %s have moved between partitions, so a deleted row returns once compaction has removed its "+
			"tombstone; set the topic's delete.retention.ms to %d, and delete such rows again", t.Source.Topic, LastingTombstonesMs))
	}
}
