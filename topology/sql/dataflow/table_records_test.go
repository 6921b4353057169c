package dataflow_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/connect/origin"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	"github.com/millstream-io/millstream/topology/sql/debezium"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
	"github.com/millstream-io/millstream/topology/task"
	"github.com/millstream-io/millstream/topology/topologytest"
)

// laggingLog holds the records of a shop back, and delivers its partitions in any order.
type laggingLog struct {
	*shop
	random     *rand.Rand
	external   bool // change events have no headers
	upgraded   bool
	position   int64
	partitions map[string]int
	pending    map[string]map[int][]record.Record
}

// newLaggingLog makes the named tables captured ones.
func newLaggingLog(s *shop, seed uint64, captured ...string) *laggingLog {
	l := &laggingLog{
		shop: s, random: rand.New(rand.NewPCG(seed, 0)), upgraded: true,
		partitions: map[string]int{}, pending: map[string]map[int][]record.Record{},
	}
	s.env.Formats[source.DebeziumFormat] = debezium.New(convert.Auto(nil))
	for _, name := range captured {
		s.source(name).KeyFormat, s.source(name).ValueFormat = source.DebeziumFormat, source.DebeziumFormat
	}
	for _, in := range s.sources {
		l.partitions[in.Name], l.pending[in.Name] = in.Partitions, map[int][]record.Record{}
	}
	s.log = l
	s.cluster = dataflow.Cluster{Upgraded: func() bool { return l.upgraded }, Partitions: func(name string) int { return l.partitions[name] }}
	return l
}

func (l *laggingLog) captures(name string) bool {
	return l.source(name).ValueFormat == source.DebeziumFormat
}

// write gives a record only what its kind of producer orders it by. A captured record without a key is a truncation.
func (l *laggingLog) write(name string, r record.Record) {
	l.position++
	p, event := int(record.PartitionFor(r.Key, l.partitions[name])), `"op":"c","after":`+string(r.Value)
	switch {
	case r.Key == nil && l.captures(name):
		p, event = 0, `"op":"t"`
	case r.Key == nil:
		p = l.random.IntN(l.partitions[name])
	case r.Value == nil:
		event = `"op":"d"`
	}
	switch {
	case !l.captures(name):
		r.TimestampMs = l.position
	case l.external:
		r.TimestampMs, r.Value = l.position/8, fmt.Appendf(nil, `{%s,"source":{"lsn":%d}}`, event, l.position)
	default:
		r.Value = fmt.Appendf(nil, `{%s,"source":{}}`, event)
		r.Headers = []record.Header{{Key: origin.Header, Value: fmt.Appendf(nil, "db:log@%d.%d.1", l.position/8, l.position%8)}}
	}
	l.pending[name][p] = append(l.pending[name][p], r)
}

// insert writes the rows with the ids in [from, to).
func (l *laggingLog) insert(name string, from, to int64) {
	for id := from; id < to; id++ {
		l.write(name, l.record(name, shopRow(id, id, 1, "x")))
	}
}

func (l *laggingLog) truncate(name string) {
	for id := range int64(12) {
		l.db.Delete(name, row.Row{row.FromInt(id)})
	}
	l.write(name, record.Record{TimestampMs: l.driver.Now().UnixMilli()})
}

// deliver sends a part of each partition, or all.
func (l *laggingLog) deliver(all bool) {
	for _, in := range l.sources {
		for _, p := range l.random.Perm(l.partitions[in.Name]) {
			records := l.pending[in.Name][p]
			n := l.random.IntN(len(records) + 1)
			if all {
				n = len(records)
			}
			topologytest.SendRawTo(l.driver, in.Name, p, records[:n]...)
			l.pending[in.Name][p] = records[n:]
		}
	}
}

// grow adds partitions, and compiles the query again if it asks for that.
func (l *laggingLog) grow(name string, more int, compile func() error) {
	if l.partitions[name] += more; l.plan.Outgrown() {
		l.check(compile())
	}
	l.driver.Grow(name, l.partitions[name], l.plan.Topology)
}

// Goal: views and push queries equal their SELECT after truncations, and views after added partitions. Method: as in
// TestResultEqualsSelect, with partitions that lag behind each other. Some views begin with the state of release 0.3.0.
func TestResultEqualsSelectAfterTruncationAndGrowth(t *testing.T) {
	for seed := *firstViewSeed; seed < *firstViewSeed+*viewSeeds; seed++ {
		for i, query := range shopQueries() {
			t.Run(fmt.Sprintf("seed=%d/%d", seed, i), func(t *testing.T) {
				t.Log(query)
				truncateAndGrow(t, query, rand.New(rand.NewPCG(seed, uint64(i))))
			})
		}
	}
}

func truncateAndGrow(t *testing.T, query string, random *rand.Rand) {
	s := newShop(t, 1+random.IntN(3), 1+random.IntN(3), 1+random.IntN(3))
	l := newLaggingLog(s, random.Uint64(), [][]string{{"orders"}, {"customers"}, {"orders", "customers"}}[random.IntN(3)]...)
	for i, in := range s.sources[:2] {
		s.sources[i].Hashed = !l.captures(in.Name) && random.IntN(2) == 0
	}
	text, push, dirtyBytes := asView(query), random.IntN(6) == 0, 200*random.IntN(3)
	if l.external, l.upgraded = random.IntN(3) == 0, random.IntN(3) > 0; push {
		text = query
	}
	s.run(text, topologytest.Shuffle(random.Uint64()), topologytest.Tune(func(c *task.Config) { c.MaxDirtyBytes = dirtyBytes }))
	s.mutate(random, 16)
	l.deliver(true)
	s.expect(s.selected(query)...)
	l.upgraded, l.position = true, l.position+8
	for range 3 {
		for range 3 {
			switch name, event := s.plan.Sources[random.IntN(len(s.plan.Sources))].Name, random.IntN(8); {
			case event < 3 && l.captures(name):
				l.truncate(name)
			case push:
			case event < 5:
				l.grow(name, 1+random.IntN(2), func() error { return s.compile(text) })
			case event == 5:
				s.driver.LoseState()
			}
			if s.mutate(random, random.IntN(8)); !push {
				s.driver.CrashAfter(random.IntN(150))
			}
			l.deliver(false)
		}
		l.deliver(true)
		s.expect(s.selected(query)...)
	}
	if passed := s.driver.Passed(); len(passed) > 0 {
		t.Errorf("records were skipped: %v", passed)
	}
}

// Goal: a truncation is applied in parts, and a restart does not skip the rest of them. Method: more rows than a page of keys, and
// than one record may write. A crash comes after the first parts.
func TestTruncationInParts(t *testing.T) {
	const rows = 5000
	s := newShop(t, 1)
	l := newLaggingLog(s, 1, "orders")
	s.check(s.compile(asView("SELECT count(*) FROM orders")))
	s.plan.Topology.Graph().MaxRecordBytes = 1000
	s.start(topologytest.Tune(func(c *task.Config) { c.MaxDirtyBytes = 20_000 }))
	for id := range rows {
		l.write("orders", record.Record{Key: fmt.Append(nil, id), Value: []byte("{}")})
	}
	l.deliver(true)
	s.expect(fmt.Sprint(rows))
	s.written = nil
	l.truncate("orders")
	l.insert("orders", 1, 3)
	s.driver.CrashAfter(30)
	l.deliver(true)
	if s.expect("2"); len(s.written) < 5 {
		t.Errorf("the truncation took %d commits", len(s.written))
	}
}

// Goal: a deletion is remembered while an older record is unread, and no longer. Method: the task of the old partition waits for an hour
// at its first record.
func TestDeletionsAreForgotten(t *testing.T) {
	s, stalled := newShop(t, 2), true
	l := newLaggingLog(s, 1)
	s.run(asView("SELECT count(*) FROM orders"), topologytest.Tune(func(c *task.Config) {
		c.Paused = stalled && c.ID.Sub == 0 && c.ID.Partition == 0
	}))
	topologytest.SendRawTo(s.driver, "orders", 0, l.record("orders", shopRow(1, 1, 1, "")))
	topologytest.SendRawTo(s.driver, "orders", 1, l.record("orders", row.Row{row.FromInt(1)}))
	s.driver.Advance(time.Hour)
	stalled = false
	s.driver.Restart()
	s.expect("0")
	s.driver.Advance(10 * time.Minute)
	if left := s.replay("app-table-1-changelog"); len(left) > 0 {
		t.Errorf("the store has %v", left)
	}
}

// Goal: ksqlDB's copies, aggregates and joins follow a truncation and added partitions. Method: the rows 0 to 5 are replaced by 4 to 7,
// and then a stream looks each up.
func TestStatementsFollowTruncation(t *testing.T) {
	for _, text := range []string{
		"TABLE out AS SELECT id AS n, note FROM orders",
		"TABLE out AS SELECT customer AS n, count(*) FROM orders GROUP BY customer HAVING count(*) > 0",
		"TABLE out AS SELECT o.id AS n, name FROM orders o JOIN customers c ON o.id = c.id",
		"STREAM out AS SELECT page AS n, note FROM visits JOIN orders ON page = id",
	} {
		for seed := range uint64(6) {
			s := newShop(t, 1+int(seed%2))
			l := newLaggingLog(s, seed, "orders")
			compile := func() error { return s.compileStatement("CREATE "+text, dataflow.Options{Cluster: s.cluster}) }
			s.check(compile())
			s.start()
			l.insert("customers", 0, 8)
			l.insert("orders", 0, 6)
			l.deliver(false)
			l.grow("orders", int(seed/2), compile)
			l.truncate("orders")
			l.insert("orders", 4, 8)
			l.deliver(true)
			l.insert("visits", 0, 8)
			l.deliver(true)
			s.driver.Advance(2 * time.Second)
			found := map[string]int{}
			for _, r := range s.read("out") {
				var value struct{ N int }
				if delete(found, string(r.Key)); json.Unmarshal(r.Value, &value) == nil {
					found[string(r.Key)] = value.N
				}
			}
			if got := slices.Sorted(maps.Values(found)); !slices.Equal(got, []int{4, 5, 6, 7}) {
				t.Errorf("%s, seed %d: %v", text, seed, got)
			}
		}
	}
}

// Goal: in a temporal join a truncation ends the versions before it. Method: a visit before and one after it.
func TestTemporalJoinFollowsTruncation(t *testing.T) {
	s := newShop(t, 1)
	l := newLaggingLog(s, 1, "orders")
	s.run(visitsAsOf)
	l.insert("orders", 1, 3)
	s.driver.Advance(time.Second)
	s.send("visits", shopRow(1, 1, 1, ""))
	s.driver.Advance(time.Second)
	l.truncate("orders")
	s.driver.Advance(time.Second)
	s.send("visits", shopRow(2, 1, 1, ""))
	l.deliver(true)
	s.expect("1|x")
}

const visitsAsOf = "SELECT page, note FROM visits v JOIN orders FOR SYSTEM_TIME AS OF v.rowtime ON page = id"

// Goal: a view that cannot follow a truncation stops with a remedy. Method: each such case, with two partitions.
func TestTruncationStops(t *testing.T) {
	for remedy, query := range map[string]string{
		"join that view instead": visitsAsOf, "finish the upgrade": "SELECT * FROM orders", "create it again": "SELECT * FROM orders",
	} {
		s := newShop(t, 2)
		l := newLaggingLog(s, 1, "orders")
		l.upgraded = false
		s.run(asView(query))
		l.insert("orders", 0, 8)
		l.deliver(true)
		l.truncate("orders")
		l.upgraded = remedy != "finish the upgrade"
		s.driver.Advance(time.Second)
		l.deliver(true)
		if s.driver.Advance(time.Minute); !strings.Contains(fmt.Sprint(s.driver.Failed()), remedy) {
			t.Errorf("no error says %q", remedy)
		}
	}
}

// Goal: a row with a version, a deletion and a truncation keep their stored bytes. Method: the changelog of one of each.
func TestStoredVersions(t *testing.T) {
	s := newShop(t, 1)
	l := newLaggingLog(s, 1, "orders")
	text := asView("SELECT note FROM orders")
	s.run(text)
	l.grow("orders", 1, func() error { return s.compile(text) })
	l.truncate("orders")
	l.insert("orders", 1, 3)
	l.write("orders", s.record("orders", row.Row{row.FromInt(2)}))
	l.deliver(true)
	s.expect("x")
	s.expectStored(t, "sql-versions-1.txt")
}

// Goal: a truncation with ends keeps its stored bytes, and a forgotten deletion leaves none. Method: the changelog an hour later.
func TestStoredEndsAndForgottenDeletion(t *testing.T) {
	s := newShop(t, 1)
	l := newLaggingLog(s, 1, "orders")
	l.watched(source.Placement{Partitions: 2, GrownFrom: []int32{1}})
	text := asView("SELECT note FROM orders")
	s.run(text)
	l.grow("orders", 1, func() error { return s.compile(text) })
	topologytest.SendRawTo(s.driver, "orders", 0, record.Record{TimestampMs: 1, Value: []byte(`{"op":"t","source":{}}`),
		Headers: []record.Header{origin.SnapshotHeader(1, 0), {Key: origin.Header, Value: []byte("db:")}, {Key: "ms-ends", Value: []byte("0,0")}},
	})
	l.position = 80
	l.write("orders", s.record("orders", row.Row{row.FromInt(2)}))
	l.deliver(true)
	s.driver.Advance(time.Hour)
	s.expectStored(t, "sql-forgotten-1.txt")
}

func (s *shop) expectStored(t *testing.T, file string) {
	t.Helper()
	var got []string
	for _, r := range s.replay("app-table-1-changelog") {
		got = append(got, fmt.Sprintf("%x %x", r.Key, r.Value))
	}
	sample, err := os.ReadFile("../../../tests/stored/testdata/" + file)
	s.check(err)
	if slices.Sort(got); strings.Join(got, "\n")+"\n" != string(sample) {
		t.Errorf("%q", got)
	}
}

// Goal: the comparison finds a deleted row that returns. Method: release 0.3.0's layout reads a delete before the older insert.
func TestResultDiffersWithoutVersions(t *testing.T) {
	const query = "SELECT count(*) FROM orders"
	for _, upgraded := range []bool{false, true} {
		s := newShop(t, 2)
		newLaggingLog(s, 1).upgraded = upgraded
		older := s.run(asView(query)).record("orders", shopRow(1, 1, 1, ""))
		topologytest.SendRawTo(s.driver, "orders", 1, s.record("orders", row.Row{row.FromInt(1)}))
		topologytest.SendRawTo(s.driver, "orders", 0, older)
		if equal := slices.Equal(s.rows(), s.selected(query)); equal != upgraded {
			t.Errorf("upgraded: %t, equal: %t", upgraded, equal)
		}
	}
}

// Goal: a query reports the records after which it may be wrong. Method: each cause, after records that give no warning.
func TestDoubtfulRecordsWarn(t *testing.T) {
	for warning, cause := range map[string]func(*laggingLog){
		"began at the latest": func(l *laggingLog) { l.truncate("orders") },
		"go back":             func(l *laggingLog) { l.position = 8; l.insert("orders", 0, 8) },
		"has moved": func(l *laggingLog) {
			for p := range 2 {
				topologytest.SendRawTo(l.driver, "orders", p, l.record("orders", shopRow(1, 1, 1, "")))
			}
			l.driver.Advance(time.Minute)
		},
		"was routed": func(l *laggingLog) {
			topologytest.SendRawTo(l.driver, "orders", 0, record.Record{Value: []byte(`{"op":"t","source":{"db":"eu","table":"orders"}}`)})
		},
	} {
		s, said := newShop(t, 2), ""
		l := newLaggingLog(s, 1, "orders")
		s.env.Failed = func(_ syntax.Pos, why string) { said += why }
		l.position, s.source("orders").Hashed = 80, warning == "has moved"
		if warning == "began at the latest" {
			s.check(s.compileStatement("CREATE TABLE out AS SELECT * FROM orders", dataflow.Options{Cluster: s.cluster, Latest: true}))
			s.start()
		} else {
			s.run(asView("SELECT count(*) FROM orders"))
		}
		l.insert("orders", 0, 8)
		l.deliver(true)
		before := said
		cause(l)
		if l.deliver(true); before != "" || !strings.Contains(said, warning) {
			t.Errorf("%s: %q, and before the cause %q", warning, said, before)
		}
	}
}
