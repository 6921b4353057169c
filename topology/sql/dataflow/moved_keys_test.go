package dataflow_test

import (
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/origin"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
	"github.com/millstream-io/millstream/topology/topologytest"
)

// watched collects the warnings of a query on topics with a placement.
func (l *laggingLog) watched(p source.Placement) (said *string) {
	said = new(string)
	l.env.Failed = func(_ syntax.Pos, why string) { *said = why }
	l.cluster.Placement = func(string) source.Placement { return p }
	return said
}

// Goal: a moved key waits until its node knows of added partitions. Method: a query's table grows from 2 to 3, and the keys that move
// among the first two partitions arrive before the metadata.
func TestMovedKeyAwaitsMetadata(t *testing.T) {
	s, text := newShop(t, 2), asView("SELECT count(*) FROM orders")
	l := newLaggingLog(s, 1)
	said := l.watched(source.Placement{})
	s.source("orders").Hashed = true
	s.run(text)
	l.insert("orders", 0, 20)
	l.deliver(true)
	l.partitions["orders"] = 3
	l.insert("orders", 0, 20)
	l.partitions["orders"] = 2
	l.deliver(true)
	s.driver.Advance(3 * time.Second)
	l.grow("orders", 1, func() error { return s.compile(text) })
	l.deliver(true)
	if s.expect("20"); *said != "" {
		t.Error(*said)
	}
}

// Goal: a deletion that loses by a guess is reported, since it may be later than a row. Method: the other partition's deletion comes first.
func TestGuessBetweenDeletionsWarns(t *testing.T) {
	s := newShop(t, 2)
	said := newLaggingLog(s, 1).watched(source.Placement{Partitions: 2})
	s.run(asView("SELECT count(*) FROM orders"))
	deletion := s.record("orders", row.Row{row.FromInt(1)})
	topologytest.SendRawTo(s.driver, "orders", 1, deletion)
	topologytest.SendRawTo(s.driver, "orders", 0, deletion)
	topologytest.SendRawTo(s.driver, "orders", 1, s.record("orders", shopRow(1, 1, 1, "")))
	if s.expect("1"); !strings.Contains(*said, "guess") {
		t.Errorf("%q", *said)
	}
}

// Goal: growth that 0.3.0 did not record is found, by views and by queries that cannot order partitions. Method: old records, placed for
// one partition or, as a control, for all three.
func TestUnrecordedGrowthWarns(t *testing.T) {
	for _, warning := range []string{"tombstone", "during the upgrade", "cannot order"} {
		for _, written := range []int{1, 3} {
			s := newShop(t, 3)
			l := newLaggingLog(s, 1)
			said := l.watched(source.Placement{Partitions: 3, Compacted: true, DeleteRetentionMs: 1000})
			if l.upgraded = warning != "during the upgrade"; warning == "cannot order" {
				s.check(s.compileStatement("CREATE STREAM out AS SELECT page, note FROM visits JOIN orders ON page = id",
					dataflow.Options{Cluster: s.cluster}))
				s.start()
			} else {
				s.run(asView("SELECT count(*) FROM orders"))
			}
			l.partitions["orders"] = written
			l.insert("orders", 0, 20)
			l.deliver(true)
			if s.driver.Advance(2 * time.Second); written == 1 && !strings.Contains(*said, warning) || written == 3 && *said != "" {
				t.Errorf("%s, written to %d: %q", warning, written, *said)
			}
		}
	}
}

// Goal: a truncation from a clock that is behind is followed or reported. Method: that of a connector that has started over, and that of
// an external Debezium.
func TestTruncationFromAnotherClock(t *testing.T) {
	for _, external := range []bool{false, true} {
		s := newShop(t, 2)
		l := newLaggingLog(s, 1, "orders")
		said := l.watched(source.Placement{Partitions: 2})
		s.run(asView("SELECT count(*) FROM orders"))
		l.external, l.position = external, 80
		l.insert("orders", 0, 8)
		r := record.Record{TimestampMs: 1, Value: []byte(`{"op":"t","source":{"lsn":99}}`)}
		if !external {
			r.Headers = []record.Header{
				origin.SnapshotHeader(1, 0), {Key: origin.Header, Value: []byte("db:")},
				{Key: origin.HeaderHistory, Value: []byte("2")}, {Key: "ms-ends", Value: fmt.Append(nil, "0,", len(l.pending["orders"][1]))},
			}
		}
		l.deliver(true)
		if topologytest.SendRawTo(s.driver, "orders", 0, r); !external {
			s.expect("0")
		}
		if s.driver.Advance(time.Second); strings.Contains(*said, "guess") != external {
			t.Errorf("external %t: %q", external, *said)
		}
	}
}

// Goal: a join that takes records as they arrive warns unless one common partitioner explains them all. Method: recent records.
func TestMixedPartitionersWarn(t *testing.T) {
	for name, hash := range map[string]func(key []byte, id int64) uint32{
		"mixed":      func(key []byte, id int64) uint32 { return []uint32{source.HashKey(key), crc32.ChecksumIEEE(key)}[id%2] },
		"librdkafka": func(key []byte, _ int64) uint32 { return crc32.ChecksumIEEE(key) },
		"custom":     func(_ []byte, id int64) uint32 { return uint32(id) },
	} {
		s := newShop(t, 3)
		said := newLaggingLog(s, 1).watched(source.Placement{Partitions: 3, DeleteRetentionMs: 1 << 60})
		s.check(s.compileStatement("CREATE STREAM out AS SELECT page, note FROM visits JOIN orders ON page = id",
			dataflow.Options{Cluster: s.cluster}))
		s.start()
		for id := range int64(20) {
			r := s.record("orders", shopRow(id, 1, 1, ""))
			topologytest.SendRawTo(s.driver, "orders", int(hash(r.Key, id)%3), r)
		}
		if s.driver.Advance(2 * time.Second); strings.Contains(*said, "cannot order") == (name == "librdkafka") {
			t.Errorf("%s: %q", name, *said)
		}
	}
}

// Goal: a view of one partition orders the records that it has read before its node knew of a growth. Method: the rows 0 to 7 are written
// to the added partition, and then two of them are changed in the old one, which the view reads first.
func TestLateKnowledgeOfGrowth(t *testing.T) {
	s, text := newShop(t, 1), asView("SELECT count(*), sum(customer) FROM orders")
	l := newLaggingLog(s, 1)
	said := l.watched(source.Placement{Partitions: 2, GrownFrom: []int32{1}})
	s.run(text)
	send := func(partition int, timeMs int64, values row.Row) {
		r := s.record("orders", values)
		r.TimestampMs = timeMs
		topologytest.SendRawTo(s.driver, "orders", partition, r)
	}
	send(0, 2, row.Row{row.FromInt(1)})
	send(0, 2, shopRow(2, 11, 1, ""))
	l.grow("orders", 1, func() error { return s.compile(text) })
	for id := range int64(8) {
		send(1, 1, shopRow(id, 1, 1, ""))
	}
	if s.expect("7|17"); !strings.Contains(*said, "guess") {
		t.Errorf("%q", *said)
	}
}

// Goal: a table with one partition forgets its deletions too. Method: its changelog after an hour.
func TestOnePartitionForgetsDeletions(t *testing.T) {
	s := newShop(t, 1)
	newLaggingLog(s, 1)
	s.run(asView("SELECT count(*) FROM orders"))
	topologytest.SendRawTo(s.driver, "orders", 0, s.record("orders", shopRow(1, 1, 1, "")), s.record("orders", row.Row{row.FromInt(1)}))
	s.driver.Advance(time.Hour)
	if left := s.replay("app-table-1-changelog"); len(left) > 0 {
		t.Errorf("the store has %v", left)
	}
}

// Goal: a key that two growths have returned to its partition keeps its newest row, although the node learns of them late. Method: a
// query's table grows from 2 to 3 to 4. The record from after both arrives first, and the node then knows both, or only the first. If it
// cannot ask for the newest metadata, the order is a guess.
func TestTwoGrowthsLearnedLate(t *testing.T) {
	for _, knows := range []string{"both", "first", "first, and cannot ask"} {
		s, text := newShop(t, 2), asView("SELECT count(*), sum(customer) FROM orders")
		l := newLaggingLog(s, 1)
		empty := func(partitions int) source.Ends {
			return source.Ends{Before: make([]record.Offset, partitions), After: make([]record.Offset, partitions)}
		}
		first := source.Placement{Partitions: 3, GrownFrom: []int32{2}, Ends: []source.Ends{empty(2)}, OneWriter: true}
		both := source.Placement{Partitions: 4, GrownFrom: []int32{2, 3}, Ends: []source.Ends{empty(2), empty(3)}, OneWriter: true}
		both.Ends[1].Before[2], both.Ends[1].After[2] = 1, 1
		known := both
		if knows == "first" {
			known, known.Latest = first, func() (source.Placement, error) { return both, nil }
		} else if knows != "both" {
			known, known.Latest = first, func() (source.Placement, error) { return first, errors.New("no leader") }
		}
		said := l.watched(known)
		s.source("orders").Hashed, s.cluster.WriterFollowsGrowth = true, func(string) bool { return true }
		s.run(text)
		id := int64(0)
		for source.HashKey(s.record("orders", row.Row{row.FromInt(id)}).Key)%12 != 8 { // partition 0, then 2, then 0
			id++
		}
		topologytest.SendRawTo(s.driver, "orders", 0, s.record("orders", shopRow(id, 4, 1, "")))
		l.grow("orders", 1, func() error { return s.compile(text) })
		topologytest.SendRawTo(s.driver, "orders", 2, s.record("orders", shopRow(id, 3, 1, "")))
		guesses := strings.Contains(knows, "cannot")
		if s.driver.Advance(time.Second); !guesses {
			s.expect("1|4")
		}
		if strings.Contains(*said, "guess") != guesses {
			t.Errorf("%s: %q", knows, *said)
		}
	}
}
