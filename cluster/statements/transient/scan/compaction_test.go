package scan

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// changingLog is the Port and the Owner of a Scanner of one partition.
type changingLog struct {
	noOwner
	// keys has a character for each offset. A letter is a record's key, "." is compacted, "_" is compacted to its header, "!" is aborted,
	// and "-" is before the log's start.
	keys    string
	growth  string // is appended at each fetch
	reports int
	scanner *Scanner

	epoch       record.Epoch
	leaderEnd   *record.Offset // the CompactionEnd of ListOffsets
	followerEnd record.Offset  // and of Fetch
}

func locatedLog(t *testing.T, keys string) *changingLog {
	l := &changingLog{keys: keys}
	settings := &config.Topic{Compact: true, DeleteRetentionMs: config.DefaultDeleteRetentionMs}
	l.scanner = &Scanner{
		Port: l, Owner: l, Formats: format.BuiltIn(), Memory: querymemory.Open(nil, caller.Who{}),
		Topics: map[string]broker.Topic{"t": {Partitions: make([]placement.Partition, 1), Config: settings}},
	}
	if err := l.scanner.Locate(t.Context(), "t"); err != nil {
		t.Fatal(err)
	}
	return l
}

func (l *changingLog) Warn(string) { l.reports++ }

func (l *changingLog) Missed(string, record.Partition, record.Offset, record.Offset) { l.reports++ }

func (l *changingLog) start() record.Offset { return record.Offset(strings.Count(l.keys, "-")) }

func (l *changingLog) ListOffsets(_ broker.Who, q []broker.OffsetQuery, _ time.Time, done func([]broker.OffsetAnswer)) {
	all := slices.Repeat([]broker.OffsetAnswer{{Offset: l.start(), Epoch: l.epoch, CompactionEnd: l.leaderEnd}}, len(q))
	for i := range q {
		if q[i].TimestampMs == broker.TimestampLatest {
			all[i].Offset = record.Offset(len(l.keys))
		}
	}
	done(all)
}

func (l *changingLog) Fetch(f broker.Fetch, done func(broker.Fetched)) func() {
	l.keys += l.growth
	b, err := l.batchFrom(f.Partitions[0].From)
	got := broker.FetchedPartition{Batches: [][]byte{b}, Err: err, LogStart: l.start(), CompactionEnd: l.followerEnd}
	done(broker.Fetched{Partitions: []broker.FetchedPartition{got}})
	return func() {}
}

func (l *changingLog) batchFrom(at record.Offset) ([]byte, error) {
	if at < l.start() {
		return nil, fault.New(fault.OffsetOutOfRange, "deleted")
	}
	for l.keys[at] == '.' {
		at++
	}
	var builder record.Builder
	if err := builder.Append(&record.Record{Key: []byte{l.keys[at]}, Value: []byte("{}"), TimestampMs: 1}); err != nil {
		return nil, err
	}
	built, err := builder.Build(0, record.CodecNone)
	if err != nil {
		return nil, err
	}
	b := record.Batch(built)
	b.SetBaseOffset(at)
	if l.keys[at] == '!' {
		b.StampTransactional(1, 0, 0)
	}
	if l.keys[at] == '!' || l.keys[at] == '_' {
		return b.AppendEmptied(nil), nil
	}
	return b, nil
}

// scan returns the keys of a table's history, or of a stream with a time bound.
func (l *changingLog) scan(t *testing.T, isTable bool) (keys string) {
	r := batch.Request{Fields: []int{0}, History: isTable, Ranges: []batch.Range{{Field: 2, Low: 1, High: 1}}}
	r.Source = source.Source{Topic: "t", Table: isTable, KeyFormat: source.KafkaFormat, ValueFormat: source.JSONFormat}
	r.Source.Columns = []source.Column{
		{Column: row.Column{Name: "k", Type: row.Of(row.Varchar)}, Key: true, OnlyInKey: true},
		{Column: row.Column{Name: "v", Type: row.Of(row.Varchar)}},
	}
	err := l.scanner.Scan(t.Context(), r, func(values row.Row) error {
		keys += strings.Clone(values[0].Text)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

// Goal: compaction costs a table's first scan no row; a second has the same end, and warns only if it may lack one. Method: a log that
// changes after it is located, and between the scans.
func TestCompactionDuringScan(t *testing.T) {
	for _, c := range []struct {
		name, located, first, second, want string
		reports                            int
	}{
		{"only writes", "ab", "aba", "abab", "ab ab", 0},
		{"aborted", "a!b", "a!ba", "a!ba", "ab ab", 0},
		{"first replaced", "ab", ".ba", ".bac", "ba ba", 0},
		{"last replaced", "ab", "a.b", "a.b", "ab ab", 0},
		{"header left", "ab", "_ba", "_ba", "ba ba", 0},
		{"compacted without writes", "aba", "aba", ".ba", "aba ba", 0},
		{"replaced between scans", "ab", "ab", ".ba", "ab b", 1},
	} {
		l := locatedLog(t, c.located)
		l.keys = c.first
		got := l.scan(t, true)
		l.keys = c.second
		if got += " " + l.scan(t, true); got != c.want || l.reports != c.reports {
			t.Errorf("%s: keys %q and %d reports, want %q and %d", c.name, got, l.reports, c.want, c.reports)
		}
	}
}

// Goal: a scan ends under constant writes, and warns only if compaction stays ahead of it. Method: a log that grows at each fetch.
func TestScanOfGrowingLog(t *testing.T) {
	for growth, want := range map[string]int{"a": 0, "!a": 0, ".a": 1} {
		l := locatedLog(t, ".a")
		l.growth = growth
		if l.scan(t, true); l.reports != want {
			t.Errorf("growing by %q: %d reports, want %d", growth, l.reports, want)
		}
	}
}

// Goal: records that retention deletes during a query are reported. Method: the start moves after the log is located.
func TestRetentionDuringScan(t *testing.T) {
	for _, isTable := range []bool{true, false} {
		l := locatedLog(t, "ab")
		l.keys = "-b"
		if got := l.scan(t, isTable); got != "b" || l.reports != 1 {
			t.Errorf("table %t: keys %q and %d reports", isTable, got, l.reports)
		}
	}
}

// Goal: a scan warns if it may have missed a tombstone. Method: tombstones that expire at once, and gaps before and after the first row.
func TestTombstoneExpiresDuringScan(t *testing.T) {
	for keys, want := range map[string]int{"ab": 0, ".ab": 0, "a.b": 1} {
		l := locatedLog(t, keys)
		l.scanner.Topics["t"].Config.DeleteRetentionMs = 0
		if l.scan(t, true); l.reports != want {
			t.Errorf("%q: %d reports, want %d", keys, l.reports, want)
		}
	}
}

// Goal: a scan reads on only if a record after its end may have caused a gap. Method: a log that ends at 2 when it is located.
func TestCompactionEnd(t *testing.T) {
	for _, c := range []struct {
		name, keys, want string
		leader, follower record.Offset
		epoch            record.Epoch
		reports          int
	}{
		{"old gap", ".abc", "a", 2, 2, 0, 0},
		{"leader compacts", ".abc", "abc", 3, 0, 0, 0},
		{"follower compacts", ".abc", "abc", 2, 3, 0, 0},
		{"new leader", ".abc", "abc", 0, 0, 1, 0},
		{"start passes the end", "---a", "a", 0, 0, 0, 1},
	} {
		l := locatedLog(t, ".a")
		l.keys, l.leaderEnd, l.followerEnd, l.epoch = c.keys, &c.leader, c.follower, c.epoch
		if got := l.scan(t, true); got != c.want || l.reports != c.reports {
			t.Errorf("%s: keys %q and %d reports, want %q and %d", c.name, got, l.reports, c.want, c.reports)
		}
	}
}
