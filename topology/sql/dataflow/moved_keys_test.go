package dataflow_test

import (
	"fmt"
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

// Goal: a row that comes after its deletion was forgotten is reported. Method: an hour's delay and a restart, to another partition or,
// as a control, to the present one. That is reported too while the partitioner is not learned again.
func TestRowAfterForgottenDeletion(t *testing.T) {
	for i := range 4 {
		harm, learned := i%2, i >= 2
		s := newShop(t, 4)
		l := newLaggingLog(s, 1)
		said := l.watched(source.Placement{Partitions: 4, GrownFrom: []int32{3}})
		older := s.run(asView("SELECT count(*) FROM orders")).record("orders", shopRow(1, 1, 1, ""))
		home := int(record.PartitionFor(older.Key, 4))
		topologytest.SendRawTo(s.driver, "orders", home, s.record("orders", row.Row{row.FromInt(1)}))
		s.driver.Advance(time.Hour)
		s.driver.Restart()
		for id := int64(2); learned && id < 200; id++ {
			r := s.record("orders", row.Row{row.FromInt(id)})
			topologytest.SendRawTo(s.driver, "orders", int(record.PartitionFor(r.Key, 4)), r)
		}
		topologytest.SendRawTo(s.driver, "orders", home^harm, older)
		if s.expect("1"); strings.Contains(*said, "guess") != (harm == 1 || !learned) {
			t.Errorf("harm %d, learned %t: %q", harm, learned, *said)
		}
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

// Goal: growth orders the keys of each known partitioner without a warning, and a tie or a change of partitioner is reported.
// Method: 200 keys are written for 3 partitions and then, later or at the same time, for 4.
func TestPartitionerIsLearned(t *testing.T) {
	for _, by := range [][2]int{{0, 0}, {1, 1}, {2, 2}, {1, 0}} {
		for laterMs := range 2 {
			s := newShop(t, 4)
			said := newLaggingLog(s, 1).watched(source.Placement{Partitions: 4, GrownFrom: []int32{3}})
			s.run(asView("SELECT count(*) FROM orders WHERE note = '1'"))
			for round, partitioner := range by {
				for id := range int64(200) {
					r := s.record("orders", shopRow(id, 1, 1, fmt.Sprint(round)))
					r.TimestampMs = int64(1 + round*laterMs)
					topologytest.SendRawTo(s.driver, "orders", int(source.HashKey(r.Key)[partitioner]%uint32(3+round)), r)
				}
			}
			if s.driver.Advance(time.Second); by[0] == by[1] {
				s.expect("200")
			}
			if (*said == "") != (by[0] == by[1] && laterMs > 0) {
				t.Errorf("partitioners %v, %d ms later: %q", by, laterMs, *said)
			}
		}
	}
}

// Goal: an order is reported once its partitioner is ruled out. Method: a key that moves as with a known one, then keys that do not.
func TestPartitionerThatFitsByChance(t *testing.T) {
	s := newShop(t, 2)
	said := newLaggingLog(s, 1).watched(source.Placement{Partitions: 2, GrownFrom: []int32{1}})
	s.run(asView("SELECT count(*) FROM orders"))
	send := func(id int64, partition int) {
		r := s.record("orders", shopRow(id, 1, 1, ""))
		r.TimestampMs = int64(1 + partition)
		topologytest.SendRawTo(s.driver, "orders", partition, r)
		s.driver.Advance(time.Second)
	}
	send(1, 0)
	if send(1, 1); *said != "" {
		t.Fatal(*said)
	}
	for id := range int64(100) {
		send(2+id, 1)
	}
	if !strings.Contains(*said, "guess") {
		t.Errorf("%q", *said)
	}
}

// Goal: a query that cannot order partitions warns of mixed partitioners, but not of a single or a custom one. Method: recent records.
func TestMixedPartitionersWarn(t *testing.T) {
	for name, hash := range map[string]func(source.KeyHashes, int64) uint32{
		"mixed":      func(key source.KeyHashes, id int64) uint32 { return key[id%2] },
		"librdkafka": func(key source.KeyHashes, _ int64) uint32 { return key[1] },
		"custom":     func(_ source.KeyHashes, id int64) uint32 { return uint32(id) },
	} {
		s := newShop(t, 3)
		said := newLaggingLog(s, 1).watched(source.Placement{Partitions: 3, DeleteRetentionMs: 1 << 60})
		s.check(s.compileStatement("CREATE STREAM out AS SELECT page, note FROM visits JOIN orders ON page = id",
			dataflow.Options{Cluster: s.cluster}))
		s.start()
		for id := range int64(200) {
			r := s.record("orders", shopRow(id, 1, 1, ""))
			topologytest.SendRawTo(s.driver, "orders", int(hash(source.HashKey(r.Key), id)%3), r)
		}
		if s.driver.Advance(2 * time.Second); strings.Contains(*said, "cannot order") != (name == "mixed") {
			t.Errorf("%s: %q", name, *said)
		}
	}
}
