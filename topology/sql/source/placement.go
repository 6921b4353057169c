package source

// Which of two records of a key is the later one, if they are in different partitions? Their timestamps do not say: they may be event
// times, or come from two clocks. Nor do their partitions: a producer may use a topic's old count for minutes after it has grown. The
// order is known from the first of these that applies:
//
//  1. One connector of this project has written both, with their positions in the database's log.
//  2. The cluster has recorded the ends of the partitions between the two. It does so just before a topic grows.
//  3. Their envelopes have log positions, which agree with the timestamps.
//  4. The cluster has set the timestamp of the later one.
//  5. One query writes the topic. Its partitioner is known, and it never goes back to an earlier count.
//
// Otherwise the later timestamp wins, and readers are warned. The ends are then recorded again, so that a new write settles it.
//
// Example: partition 0 ends at 10 when its topic grows to two partitions. Every record of partition 1 is later than offset 9 of partition
// 0. Its order with offset 10 is unknown, until the ends 11 and 5 are recorded: from its offset 5 on, it is later than that one too.

import (
	"cmp"
	"fmt"
	"slices"

	records "github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/internal/partitioner"
)

// LastingTombstonesMs is a delete.retention.ms that counts as for ever: about 30 years.
const LastingTombstonesMs int64 = 1e12

// Placement is what the metadata says about where the keys of a table's topic can be.
type Placement struct {
	Partitions        int
	GrownFrom         []int32 // the earlier counts, ascending, as far as they are known
	Ends              []Ends  // the oldest first
	OneWriter         bool    // a query writes it
	AppendTime        bool    // the cluster sets the timestamps
	Compacted         bool
	DeleteRetentionMs int64
	Upgrading         bool // no ends can be recorded yet

	RecordEnds func()                    // adds to Ends, now or within a minute. It may block briefly, and may be nil.
	Latest     func() (Placement, error) // waits for the newest metadata; see NeedsAllCounts. It may be nil.
}

// Ends is where the partitions of a topic ended at one moment, by number. A partition beyond them was added after it.
type Ends struct {
	Before []records.Offset // lower offsets were written before the moment
	After  []records.Offset // this offset and higher ones were written after it
}

func (e Ends) follow(v Version) bool {
	return int(v.Partition) < len(e.Before) && v.Offset < int64(e.Before[v.Partition])
}

func (e Ends) precede(v Version) bool {
	return int(v.Partition) >= len(e.After) || v.Offset >= int64(e.After[v.Partition])
}

// Separates reports whether ends were recorded after one record and before another.
func (p *Placement) Separates(earlier, later Version) bool {
	return slices.ContainsFunc(p.Ends, func(e Ends) bool { return e.follow(earlier) && e.precede(later) })
}

// DropsTombstones reports whether compaction can remove a tombstone, and so uncover the key's older row in another partition.
func (p Placement) DropsTombstones() bool {
	return p.Partitions > 1 && p.Compacted && p.DeleteRetentionMs < LastingTombstonesMs
}

// HashKey returns the hash by which a query, like Java's producer, chooses the partition of a record's key.
func HashKey(key []byte) uint32 { return partitioner.Murmur2(key) }

// Later reports whether v replaces w, a record of the same key in another partition, and whether that is more than a guess. hash is the
// key's HashKey.
func (p *Placement) Later(hash uint32, v, w Version) (later, known bool) {
	later = w.Before(v)
	switch {
	case v.history != 0 && v.history == w.history:
		return later, true
	case p.Separates(w, v):
		return true, true
	case p.Separates(v, w):
		return false, true
	}
	if byLog := v.compareLogs(w); byLog != 0 && v.history == 0 {
		return later, later == (byLog > 0)
	}
	if p.brokerOrders(v, w) {
		return later, true
	}
	if p.OneWriter {
		vFirst, vLast := p.counts(hash, v.Partition)
		wFirst, wLast := p.counts(hash, w.Partition)
		apart := vFirst > wLast || wFirst > vLast // otherwise the key has returned to a partition
		if vLast > 0 && wLast > 0 && apart {
			return vLast > wLast, true
		}
	}
	return later, false
}

// NeedsAllCounts reports whether Later may order two records by the partition counts. Its result is then wrong if the node has not yet
// learned of a further growth, which has returned the key to an earlier partition.
func (p *Placement) NeedsAllCounts(v, w Version) bool {
	return p.OneWriter && !p.Separates(v, w) && !p.Separates(w, v)
}

// brokerOrders reports whether the cluster has set the later timestamp. The setting says nothing about records that are older than it.
func (p *Placement) brokerOrders(v, w Version) bool {
	byBroker := v.TimeMs > w.TimeMs && v.AppendTime || w.TimeMs > v.TimeMs && w.AppendTime
	return byBroker && (p.AppendTime || v.AppendTime == w.AppendTime)
}

// Truncates reports whether a truncation covers v, and whether that is more than a guess.
func (p *Placement) Truncates(truncation, v Version) (covers, known bool) {
	switch {
	case !v.Disputes(truncation):
		return v.Before(truncation), true
	case p.Separates(v, truncation):
		return true, true
	case p.Separates(truncation, v):
		return false, true
	case v.compareLogs(truncation) == 0 && p.brokerOrders(v, truncation):
		return v.Before(truncation), true
	}
	return v.Before(truncation), false
}

// counts returns the first and the last partition count under which a hash leads to a partition, or zeros.
func (p *Placement) counts(hash uint32, partition int32) (first, last int32) {
	for _, n := range append(slices.Clip(p.GrownFrom), int32(p.Partitions)) {
		if n > 0 && hash%uint32(n) == uint32(partition) {
			first, last = cmp.Or(first, n), n
		}
	}
	return first, last
}

// RecordEndsAfter asks for new ends unless the last ones follow v, so that future records are known to be later. It may block briefly.
func (p *Placement) RecordEndsAfter(v Version) {
	if p.RecordEnds != nil && (len(p.Ends) == 0 || !p.Ends[len(p.Ends)-1].follow(v)) {
		p.RecordEnds()
	}
}

// The warnings have no colons or quotes, at which a query's stored warning is cut.

// TombstoneWarning is for moved keys in a topic that DropsTombstones.
func TombstoneWarning(topic string) string {
	return fmt.Sprintf("keys of topic %s may have moved between partitions, so a deleted row returns once compaction has removed its "+
		"tombstone; set delete.retention.ms to %d on the topic, and delete such rows again", topic, LastingTombstonesMs)
}

// ExpiredWarning is for a topic that may have lost tombstones of moved keys, and keeps them now.
func ExpiredWarning(topic string) string {
	return "tombstones of topic " + topic + " may have expired while keys were in several partitions, so deleted rows may have returned; " +
		"wait a minute, and write or delete all rows again"
}

// OrderWarning is for an order that is not known.
func (p Placement) OrderWarning(topic string) string {
	guess := "the order of a change of topic " + topic + " is a guess from timestamps in two partitions; "
	if p.Upgrading {
		return guess + "finish the upgrade, and then follow the warning of a SELECT of that table"
	}
	return guess + "when producers agree, wait a minute and write or delete the rows again, or take a snapshot with a truncation"
}

// PartitionerWarning is for a query that takes a table's records as they arrive, when its Misfits has all partitioners.
func PartitionerWarning(topic string) string {
	return "no common partitioner explains the keys of topic " + topic + ", and this query cannot order partitions; if each key stays " +
		"in one partition, RESUME accepts that, and otherwise let the query read a materialized view of the table"
}

// ArrivalWarning is for a query that takes a table's records as they arrive, when its topic has grown or a key has moved.
func ArrivalWarning(topic string) string {
	return "keys of topic " + topic + " may have moved between partitions, which this query cannot order, so it may use an older row; " +
		"run CREATE MATERIALIZED VIEW … AS SELECT * on the table, and let the query read that view instead"
}

// MovedKeyWarning is for a query that takes a table's records as they arrive, where a new query would order them.
func MovedKeyWarning(topic string) string {
	return "a key of topic " + topic + " is in two partitions, perhaps in two spellings, which this query cannot order, so it may use an " +
		"older row; once no upgrade is under way, drop the view or query, and create it again"
}
