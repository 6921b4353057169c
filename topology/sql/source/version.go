package source

// The order of a table's records. A key has records in several partitions once its topic has gained some, and a truncation is in one
// partition but concerns all. Of two records, the later one is:
//
//  1. within a partition, the one with the higher offset;
//  2. within one history of a connector of this project, the one later in the database's log. Timestamps would not do: a transaction
//     has one for all its changes, and a snapshot has those of another clock;
//  3. if one is the truncation before a snapshot, as its header ms-ends says;
//  4. otherwise the one with the later timestamp, then the one whose envelope has the later log position, then the one in the higher
//     partition. That is a guess, which Placement.Later corrects and Version.Disputes checks.
//
// For example, INSERT 1; TRUNCATE; INSERT 2 in one transaction has the log positions 70.1, 70.2 and 70.3. Whichever a reader gets first,
// row 1 is before the truncation, and row 2 is not.

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	records "github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// ErrTruncated is returned by a format.Reader for a value that deletes all rows whose Version is before its own. It stops a query that
// does not look for it.
var ErrTruncated = fmt.Errorf("the captured table was truncated: %w", serde.ErrUnusable)

// Version is the place of a record among all records of its table.
type Version struct {
	Partition      int32
	Offset, TimeMs int64
	AppendTime     bool // the broker has set TimeMs

	history uint64    // see origin.History; 0: log only breaks ties
	log     [3]uint64 // zero if unknown
	ends    string    // the header ms-ends: an offset for each partition, as in "12,0,7"
}

// logPositioner is a format whose values may have a position in a database's log.
type logPositioner interface {
	LogPosition(topic string, value []byte) [3]uint64
	Rerouted(topic string, value []byte) bool
}

// Version returns the version of a record. It does not retain r.
func (d *Decoder) Version(partition int32, r *records.Record) Version {
	v := Version{Partition: partition, Offset: int64(r.Offset), TimeMs: r.TimestampMs}
	if d.positions == nil { // the results of a query inherit the headers of change events, but not their order
		return v
	}
	s, _ := origin.Captured(r.Headers)
	if v.log = s.At; v.log == [3]uint64{} {
		if v.log = d.positions.LogPosition(d.Topic, r.Value); len(r.Key) == 0 { // mongodb-source has ends, and no positions
			v.ends = endsOf(r)
		}
		return v
	}
	v.history = origin.History(s.Source, r.Headers)
	if s.Snapshot { // those of an idle database share a position; each one's truncation has rank 0
		v.log[2] = uint64(r.TimestampMs)<<1 | min(s.At[2], 1)
		if s.At[2] == 0 {
			v.ends = endsOf(r)
		}
	}
	return v
}

func endsOf(r *records.Record) string {
	if at := slices.IndexFunc(r.Headers, func(h records.Header) bool { return h.Key == "ms-ends" }); at >= 0 {
		return string(r.Headers[at].Value)
	}
	return ""
}

// OrderDoubt returns a warning for a table with several partitions, if the record r with the version v shows that they cannot be
// ordered. previous is an earlier record of the same partition, or zero.
//
// Unstable: it is for the readers of tables.
func (d *Decoder) OrderDoubt(previous, v Version, r *records.Record) string {
	if v.history == 0 || v.history != previous.history || v.Offset <= previous.Offset || v.log[0] >= previous.log[0] ||
		slices.ContainsFunc(r.Headers, func(h records.Header) bool { return h.Key == origin.HeaderHistory }) {
		return ""
	}
	return "log positions go back in topic " + d.Topic + ", so a truncation may delete the wrong rows; delete the topic, and take a snapshot"
}

// TruncationDoubt returns a warning if a truncation may be meant for only one of several tables in the topic. The connectors of this
// project know that, and report it themselves.
//
// Unstable: it is for the readers of tables.
func (d *Decoder) TruncationDoubt(r *records.Record) string {
	if _, own := origin.Captured(r.Headers); own || d.positions == nil || !d.positions.Rerouted(d.Topic, r.Value) {
		return ""
	}
	return "a truncation was routed to topic " + d.Topic + ", and has deleted all rows; if other tables share it, take snapshots of them"
}

// Before reports whether v is older than w.
func (v Version) Before(w Version) bool {
	switch oneLog := v.history != 0 && v.history == w.history; {
	case v.Partition == w.Partition:
		return v.Offset < w.Offset
	case !oneLog && w.ends != "":
		return v.Offset < w.endOf(v.Partition)
	case !oneLog && v.ends != "":
		return w.Offset >= v.endOf(w.Partition)
	}
	return cmp.Or(v.compare(w), cmp.Compare(v.Partition, w.Partition)) < 0
}

func (v Version) endOf(partition int32) (end int64) {
	if all := strings.Split(v.ends, ","); uint(partition) < uint(len(all)) {
		end, _ = strconv.ParseInt(all[partition], 10, 64) // an invalid one covers nothing
	}
	return end
}

// Disputes reports whether timestamps order v and a truncation, and either their log positions say the opposite or the truncation has
// none. Placement.Truncates decides then.
func (v Version) Disputes(truncation Version) bool {
	w := truncation
	byTimestamps := v.Partition != w.Partition && (v.history == 0 || v.history != w.history) && w.ends == ""
	unconfirmed := w.log == [3]uint64{} || v.compareLogs(w)*cmp.Compare(v.TimeMs, w.TimeMs) < 0
	return byTimestamps && unconfirmed
}

// compareLogs returns 0 unless both have a log position of the same kind.
func (v Version) compareLogs(w Version) int {
	if v.log == [3]uint64{} || w.log == [3]uint64{} || (v.history == 0) != (w.history == 0) {
		return 0
	}
	return slices.Compare(v.log[:], w.log[:])
}

func (v Version) compare(w Version) int {
	byLog := slices.Compare(v.log[:], w.log[:])
	if v.history != 0 && v.history == w.history {
		return byLog
	}
	return cmp.Or(cmp.Compare(v.TimeMs, w.TimeMs), byLog)
}

// Replace reports whether a record replaces the stored one of its key, and returns the version to store then. Each partition must be
// read in order. A record counts as no older than its predecessor there, so the interleaving of partitions does not affect the result.
func (v Version) Replace(stored Version) (kept Version, wins bool) {
	if v.Partition != stored.Partition {
		return v, stored.Before(v)
	}
	if v.history == 0 && (v.log == [3]uint64{} || v.compare(stored) < 0) { // a tombstone has the position of its delete event
		v.log = stored.log
	}
	if stored.TimeMs > v.TimeMs {
		v.TimeMs, v.AppendTime = stored.TimeMs, v.AppendTime && stored.AppendTime
	}
	return v, true
}

// appendTimeBit is stored with the partition.
const appendTimeBit = 1 << 32

// Append appends the stored form of v.
func (v Version) Append(dst []byte) []byte {
	first := uint64(uint32(v.Partition))
	if v.AppendTime {
		first |= appendTimeBit
	}
	for _, n := range [...]uint64{first, uint64(v.Offset), uint64(v.TimeMs), v.history, v.log[0], v.log[1], v.log[2]} {
		dst = binary.AppendUvarint(dst, n)
	}
	return append(dst, v.ends...)
}

// ParseVersion is the inverse of Version.Append.
func ParseVersion(b []byte) (_ Version, ok bool) {
	var n [7]uint64
	for i := range n {
		var size int
		if n[i], size = binary.Uvarint(b); size <= 0 {
			return Version{}, false
		}
		b = b[size:]
	}
	return Version{int32(n[0]), int64(n[1]), int64(n[2]), n[0]&appendTimeBit != 0, n[3], [3]uint64(n[4:]), string(b)}, true
}
