package scan

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/engine/statedb"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/debezium"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// tableLog is the topic of a captured table (k, a, b), and the Port of its readers.
type tableLog struct {
	t          *testing.T
	id         record.TopicID
	partitions []*logPartition
	table      source.Source
	dropped    bool
	clockMs    int64
	fetched    int    // records
	onFetch    func() // may be nil
	follower   broker.Removals
	edit       func(event, *record.Record) // may be nil
}

type logPartition struct {
	events     []event
	start, end record.Offset
	epochEnds  []record.Offset // of the earlier epochs
	removals   broker.Removals
	compacted  record.Offset
}

// event is an update (u), a deletion (d) or a truncation (t). A negative column is unreadable, and so is an empty key.
type event struct {
	op, key string
	columns [2]int
	offset  record.Offset
	timeMs  int64
}

var testFormats = format.Formats{source.DebeziumFormat: debezium.New(convert.Auto(nil))}

func newTableLog(t *testing.T, partitions int) *tableLog {
	l := &tableLog{t: t, table: source.Source{
		Name: "t", Topic: "t", Table: true, KeyFormat: source.DebeziumFormat, ValueFormat: source.DebeziumFormat,
		Columns: []source.Column{
			{Column: row.Column{Name: "k", Type: row.Of(row.Varchar)}, Key: true, OnlyInKey: true},
			{Column: row.Column{Name: "a", Type: row.Of(row.Int)}}, {Column: row.Column{Name: "b", Type: row.Of(row.Int)}},
		},
	}}
	for range partitions {
		l.addPartition()
	}
	return l
}

func (l *tableLog) addPartition() {
	l.partitions = append(l.partitions, &logPartition{removals: broker.Removals{Known: true}})
}

func (l *tableLog) write(partition int, op, key string, a, b int) {
	p := l.partitions[partition]
	l.clockMs++
	p.events, p.end = append(p.events, event{op, key, [2]int{a, b}, p.end, l.clockMs}), p.end+1
}

// fill sets the column a of so many rows.
func (l *tableLog) fill(rows, a int) {
	for i := range rows {
		l.write(i%len(l.partitions), "u", fmt.Sprintf("%05d", i), a, 0)
	}
}

func (p *logPartition) remove(gone func(event) bool) { p.events = slices.DeleteFunc(p.events, gone) }

func (p *logPartition) trim(start record.Offset) {
	p.start = start
	p.remove(func(e event) bool { return e.offset < start })
}

// elect begins an epoch, and loses the records from an offset on.
func (p *logPartition) elect(end record.Offset) {
	p.end, p.epochEnds = end, append(p.epochEnds, end)
	for i := range p.epochEnds {
		p.epochEnds[i] = min(p.epochEnds[i], end)
	}
	p.remove(func(e event) bool { return e.offset >= end })
}

func (p *logPartition) erase(at record.Offset) {
	p.removals.LastErasure++
	p.remove(func(e event) bool { return e.offset == at })
}

func (p *logPartition) compact(tombstones bool) {
	newest := map[string]record.Offset{}
	for _, e := range p.events {
		newest[e.key] = e.offset
	}
	if p.compacted = p.end; tombstones {
		p.removals.Tombstones++
	}
	p.remove(func(e event) bool { return e.key != "" && (e.offset < newest[e.key] || tombstones && e.op == "d") })
}

func (l *tableLog) Topic(broker.Who, broker.TopicRef) (broker.Topic, error) {
	settings := &config.Topic{Compact: true, DeleteRetentionMs: config.DefaultDeleteRetentionMs}
	return broker.Topic{Name: "t", ID: l.id, Partitions: make([]placement.Partition, len(l.partitions)), Config: settings}, nil
}

func (l *tableLog) ListOffsets(_ broker.Who, queries []broker.OffsetQuery, _ time.Time, done func([]broker.OffsetAnswer)) {
	var all []broker.OffsetAnswer
	for _, q := range queries {
		p := l.partitions[q.Partition]
		a := broker.OffsetAnswer{Offset: p.end, Epoch: record.Epoch(len(p.epochEnds)), Removals: p.removals, CompactionEnd: new(p.compacted)}
		if q.TimestampMs == broker.TimestampEarliest {
			a.Offset = p.start
		}
		all = append(all, a)
	}
	done(all)
}

func (l *tableLog) Fetch(f broker.Fetch, done func(broker.Fetched)) func() {
	if l.onFetch != nil {
		l.onFetch()
	}
	q := f.Partitions[0]
	p := l.partitions[q.Partition]
	got := broker.FetchedPartition{LogStart: p.start, Removals: l.follower}
	at, _ := slices.BinarySearchFunc(p.events, q.From, func(e event, o record.Offset) int { return cmp.Compare(e.offset, o) })
	switch {
	case q.From < p.start:
		got.Err = fault.New(fault.OffsetOutOfRange, "deleted")
	case q.LastEpoch != record.NoEpoch:
		if p.epochEnds[q.LastEpoch] < q.From {
			got.Diverging = &broker.EpochEnd{}
		}
	case at == len(p.events):
		got.Batches = [][]byte{l.batch(event{offset: p.end - 1, timeMs: 1}).AppendEmptied(nil)}
	default:
		got.Batches, l.fetched = [][]byte{l.batch(p.events[at])}, l.fetched+1
	}
	done(broker.Fetched{Partitions: []broker.FetchedPartition{got}})
	return func() {}
}

func (l *tableLog) batch(e event) record.Batch {
	value := fmt.Sprintf(`{"op":%q,"source":{},"after":{"a":%d,"b":%d}}`, e.op, e.columns[0], e.columns[1])
	r := record.Record{TimestampMs: e.timeMs, Value: []byte(strings.ReplaceAll(value, "-1", `"bad"`))}
	if e.key != "" {
		r.Key = fmt.Appendf(nil, `{"k":%q}`, e.key)
	}
	if l.edit != nil {
		l.edit(e, &r)
	}
	var b record.Builder
	l.must(b.Append(&r))
	built, err := b.Build(0, record.CodecNone)
	l.must(err)
	record.Batch(built).SetBaseOffset(e.offset)
	return built
}

func (l *tableLog) must(err error) {
	if l.t.Helper(); err != nil {
		l.t.Fatal(err)
	}
}

// plainReplay returns the keys with one column, and whether the newest record of a key is unreadable.
func (l *tableLog) plainReplay(column int, keys ...string) (rows []string, unreadable bool) {
	var all []event
	for _, p := range l.partitions {
		all = append(all, p.events...)
	}
	slices.SortFunc(all, func(a, b event) int { return cmp.Compare(a.timeMs, b.timeMs) })
	values, bad := map[string]int{}, map[string]bool{}
	for _, e := range all {
		switch {
		case e.op == "t":
			clear(values)
			clear(bad)
		case e.key != "" && keys != nil && !slices.Contains(keys, e.key):
		case e.key == "" || e.op == "u" && e.columns[column] < 0:
			bad[e.key] = true
		default:
			delete(bad, e.key)
			if values[e.key] = e.columns[column]; e.op == "d" {
				delete(values, e.key)
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		rows = append(rows, fmt.Sprint(key, "=", values[key]))
	}
	return rows, len(bad) > 0
}

// testNode has the indexes of one node, on a real disk.
type testNode struct {
	*Indexes
	noOwner
	log        *tableLog
	dir        string
	full       atomic.Bool
	counts     statedb.Counts
	unreadable int64 // of the last read
}

func (l *tableLog) node() *testNode {
	n := &testNode{log: l, dir: l.t.TempDir()}
	states, err := statedb.OpenStates(statedb.Options{
		Dir: n.dir, MemoryBytes: 8 << 20, Counts: func(string) *statedb.Counts { return &n.counts },
		Faults: &statedb.Faults{Space: func() (free, total int64, _ error) {
			if n.full.Load() {
				return 0, 1 << 40, nil
			}
			return 1 << 40, 1 << 40, nil
		}},
	})
	l.must(err)
	n.Indexes = &Indexes{States: states, Port: l, MaxBytes: 1 << 30, Logger: slog.New(slog.DiscardHandler), Tables: func() []source.Source {
		if l.dropped {
			return nil
		}
		return []source.Source{l.table}
	}}
	l.t.Cleanup(func() { l.must(states.Close()) })
	return n
}

func (n *testNode) Unreadable(_ string, _ record.Partition, _ record.Offset, count int64, _ error) {
	n.unreadable += count
}

// sweepLater sweeps as if every pause but idleTime had passed.
func (n *testNode) sweepLater() {
	n.nextCopy = time.Time{}
	n.sweep(n.log.t.Context(), time.Now().Add(time.Hour))
	n.wipeRetired(time.Now().Add(2 * time.Hour))
}

func (n *testNode) scanner() *Scanner {
	topic, _ := n.log.Topic(broker.Who{}, broker.TopicRef{})
	n.unreadable, n.log.fetched = 0, 0
	return &Scanner{
		Port: n.log, Owner: n, Formats: testFormats, Topics: map[string]broker.Topic{"t": topic}, Indexes: n.Indexes, TableBytes: 1 << 30,
	}
}

// scan calls onRow, unless it is nil, after each row.
func (n *testNode) scan(ctx context.Context, s *Scanner, column int, keys []string, onRow func() error) (rows []string, err error) {
	r := batch.Request{Source: n.log.table, Fields: []int{0, 1 + column}}
	for _, key := range keys {
		r.Keys = append(r.Keys, row.Row{row.FromText(key)})
	}
	err = scanWithMemory(ctx, s, r, func(values row.Row) error {
		if rows = append(rows, fmt.Sprint(values[0].Text, "=", values[1].Int())); onRow != nil {
			return onRow()
		}
		return nil
	})
	return rows, err
}

type scannerFunc func(batch.Request) error

func (f scannerFunc) Scan(_ context.Context, r batch.Request, _ func(row.Row) error) error {
	return f(r)
}

// scanWithMemory has the batch evaluator provide Request.Memory.
func scanWithMemory(ctx context.Context, s *Scanner, r batch.Request, emit func(row.Row) error) error {
	return batch.Run(ctx, &rel.Plan{Root: &rel.Node{Op: &rel.Scan{}}}, batch.Env{Scanner: scannerFunc(func(given batch.Request) error {
		r.Memory = given.Memory
		return s.Scan(ctx, r, emit)
	})}, nil)
}

// differs reads the table, and compares it with a plain replay.
func (n *testNode) differs(column int, keys ...string) error {
	s := n.scanner()
	defer s.Close()
	if n.Indexes == nil {
		s.TableBytes = 1000 // several passes
	}
	got, err := n.scan(n.log.t.Context(), s, column, keys, nil)
	if want, unreadable := n.log.plainReplay(column, keys...); err == nil && (!slices.Equal(got, want) || unreadable != (n.unreadable > 0)) {
		return fmt.Errorf("rows %v and %d unreadable records, want %v and %t", got, n.unreadable, want, unreadable)
	}
	return err
}

// reads checks the rows, and how many records they cost.
func (n *testNode) reads(records int, keys ...string) {
	n.log.t.Helper()
	if n.log.must(n.differs(0, keys...)); n.log.fetched != records {
		n.log.t.Fatalf("%d records were fetched, want %d", n.log.fetched, records)
	}
}

func (n *testNode) hasOnDisk(text string) (found bool) {
	n.log.must(filepath.WalkDir(n.dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		found = found || bytes.Contains(b, []byte(text))
		return err
	}))
	return found
}
