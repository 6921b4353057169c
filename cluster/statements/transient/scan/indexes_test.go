package scan

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// changeAtRandom takes one step. In a compacted log, records are readable and keys stay in their partition, since otherwise
// compaction itself changes the table.
func (l *tableLog) changeAtRandom(random *rand.Rand, compacted bool) {
	key, number, a, b := random.IntN(12), random.IntN(len(l.partitions)), random.IntN(6)-1, random.IntN(6)-1
	if compacted {
		number, a, b = key%2, a+1, b+1
	}
	p := l.partitions[number]
	somewhere := p.start + record.Offset(random.Int64N(int64(p.end-p.start)+1))
	switch n := random.IntN(100); {
	case n < 2:
		l.write(0, "t", "", 0, 0)
	case n < 3:
		l.write(number, "u", "", 0, 0)
	case n < 4:
		l.addPartition()
	case n < 7:
		p.trim(somewhere)
	case n < 9:
		p.elect(p.end)
	case n < 11 && somewhere >= p.compacted:
		p.elect(somewhere)
	case n < 12:
		p.erase(somewhere)
	case n < 13 && key < 3:
		l.id[0]++
		l.partitions = newTableLog(l.t, 2).partitions
	case n < 22 && compacted:
		p.compact(n%2 == 0)
	case n < 40:
		l.write(number, "d", fmt.Sprint(key), 0, 0)
	default:
		l.write(number, "u", fmt.Sprint(key), a, b)
	}
}

// Goal: with or without an index, and whenever it was last read, a table equals a plain replay. Method: random writes, truncations,
// added partitions, trims, elections, forks, erasures, compactions and new topics, read by three nodes.
func TestIndexAgainstReplay(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random, l := rand.New(rand.NewPCG(seed, 1)), newTableLog(t, 2)
			nodes := []*testNode{l.node(), l.node(), {log: l}}
			for step := range 1000 {
				l.changeAtRandom(random, seed%2 == 0)
				for i, n := range nodes {
					keys := [][]string{nil, {fmt.Sprint(random.IntN(13)), fmt.Sprint(random.IntN(13))}}[random.IntN(2)]
					if random.IntN(2+10*i) > 0 {
						continue
					} else if err := n.differs(random.IntN(2), keys...); err != nil {
						t.Fatalf("step %d, node %d, keys %v: %v", step, i, keys, err)
					}
				}
				if random.IntN(200) == 0 {
					nodes[random.IntN(2)].sweepLater()
				}
			}
		})
	}
}

// Goal: the comparison finds a stale index. Method: a tombstone that goes without the signal, and then with it.
func TestMissedTombstoneControl(t *testing.T) {
	l := newTableLog(t, 1)
	misled, told := l.node(), l.node()
	l.fill(2, 1)
	misled.reads(2)
	told.reads(2)
	l.write(0, "d", "00000", 0, 0)
	l.partitions[0].compact(true)
	l.must(told.differs(0))
	if l.partitions[0].removals.Tombstones--; misled.differs(0) == nil {
		t.Error("the deleted row was not noticed")
	}
}

// Goal: a read costs its rows and the records since the last one. Method: counts of fetched records and of reads of the database.
func TestCostOfReads(t *testing.T) {
	l := newTableLog(t, 2)
	n := l.node()
	for version := range 5 {
		l.fill(1000, version)
	}
	n.reads(5000, "00007")
	gets := n.counts.Gets.Load()
	if n.reads(0, "00008"); n.counts.Gets.Load() != gets+1 || n.counts.Walks.Load() != 0 {
		t.Errorf("a look-up took %d reads and %d ranges", n.counts.Gets.Load()-gets, n.counts.Walks.Load())
	}
	s, enough := n.scanner(), errors.New("enough")
	if _, err := n.scan(t.Context(), s, 0, nil, func() error { return enough }); !errors.Is(err, enough) || n.counts.Walks.Load() != 1 {
		t.Errorf("the first row took %d pages: %v", n.counts.Walks.Load(), err)
	}
	s.Close()
	l.fill(3, 9)
	n.reads(3)
	l.partitions[0].elect(l.partitions[0].end)
	l.partitions[1].trim(2400)
	l.addPartition()
	n.reads(0)
	n.sweepLater()
	n.reads(0)
	l.fill(1, -1)
	n.reads(1)
	size := n.bytes.Load()
	l.fill(1, -1)
	if n.reads(1); n.bytes.Load() != size {
		t.Error("unreadable records pile up")
	}
}

// Goal: a canceled first use keeps its finished turns, and nobody sees them alone. Method: a cancel near the end of a large table.
func TestCanceledFirstUse(t *testing.T) {
	const rows = 20_000
	l := newTableLog(t, 2)
	l.fill(rows, 1)
	n := l.node()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	l.onFetch = func() {
		if l.fetched == rows-100 {
			cancel()
		}
	}
	if _, err := n.scan(ctx, n.scanner(), 0, nil, nil); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	if l.must(n.differs(0)); l.fetched == 0 || l.fetched >= rows {
		t.Errorf("the second use fetched %d records", l.fetched)
	}
}

// Goal: a stalled query delays no other, and keeps its rows even if its database is removed. Method: work within its first row.
func TestStalledReader(t *testing.T) {
	for _, removed := range []bool{false, true} {
		l := newTableLog(t, 2)
		l.fill(500, 1)
		n := l.node()
		want, _ := l.plainReplay(0)
		s, stall := n.scanner(), sync.OnceValue(func() error {
			l.fill(600, 2)
			n.reads(600)
			n.current.garbage.Store(removed)
			n.sweepLater()
			n.reads(0)
			return nil
		})
		for range 2 {
			if got, err := n.scan(t.Context(), s, 0, nil, stall); err != nil || !slices.Equal(got, want) || removed != (l.fetched > 0) {
				t.Errorf("removed %t: %d rows from %d records: %v", removed, len(got), l.fetched, err)
			}
		}
		if got, err := n.scan(t.Context(), s, 0, []string{"00000"}, nil); err != nil || !slices.Equal(got, want[:1]) {
			t.Errorf("removed %t: a look-up gives %v: %v", removed, got, err)
		}
		s.Close()
	}
}

// Goal: a query's table keeps a row whose key changes its spelling. Method: the old spelling is deleted after the new one is written.
func TestRespelledKey(t *testing.T) {
	l := newTableLog(t, 1)
	l.table.Hashed, l.table.Columns[0].Type = true, row.Of(row.Numeric)
	l.write(0, "u", "1.0", 1, 0)
	l.write(0, "u", "1.00", 2, 0)
	l.write(0, "u", "12", 3, 0)
	l.write(0, "d", "1.0", 0, 0)
	for _, n := range []*testNode{l.node(), {log: l}} {
		if got, err := n.scan(t.Context(), n.scanner(), 0, []string{"1"}, nil); err != nil || fmt.Sprint(got) != "[1.00=2]" {
			t.Errorf("%v: %v", got, err)
		}
	}
}

// Goal: compaction during a build costs no row. Method: a row is replaced and compacted before the first fetch.
func TestCompactionDuringBuild(t *testing.T) {
	l := newTableLog(t, 1)
	l.fill(3, 1)
	l.onFetch = sync.OnceFunc(func() {
		l.fill(1, 2)
		l.partitions[0].compact(false)
	})
	l.node().reads(3)
}

// Goal: records leave the disk when they leave the table, without a further read. Method: a search in the files.
func TestRecordsLeaveTheDisk(t *testing.T) {
	for name, remove := range map[string]func(*testNode){
		"erasure":   func(n *testNode) { n.log.partitions[0].erase(0) },
		"trim":      func(n *testNode) { n.log.partitions[0].trim(1) },
		"drop":      func(n *testNode) { n.log.dropped = true },
		"new topic": func(n *testNode) { n.log.id[0]++ },
		"full disk": func(n *testNode) { n.full.Store(true) },
		"idle":      func(n *testNode) { n.sweep(t.Context(), time.Now().Add(2*idleTime)) },
		"stop":      func(n *testNode) { n.close() },
		"kill": func(n *testNode) {
			n.log.must(n.current.Close())
			n.Indexes = &Indexes{States: n.States}
			n.wipeLeftovers()
		},
	} {
		l := newTableLog(t, 1)
		l.write(0, "u", "private", 1, 1)
		n := l.node()
		n.reads(1)
		n.sweepLater()
		before := n.hasOnDisk("private")
		remove(n)
		if n.sweepLater(); !before || n.hasOnDisk("private") || n.bytes.Load() != 0 {
			t.Errorf("%s: on the disk before: %t, after: %t; %d bytes", name, before, n.hasOnDisk("private"), n.bytes.Load())
		}
	}
}

// Goal: a table that cannot have an index is still read, and nothing is stored. Method: each cause.
func TestWithoutIndex(t *testing.T) {
	for name, prevent := range map[string]func(*testNode){
		"full disk":       func(n *testNode) { n.full.Store(true) },
		"limit":           func(n *testNode) { n.MaxBytes = 100 },
		"long key":        func(n *testNode) { n.log.write(0, "u", strings.Repeat("k", state.MaxRowKeyBytes), 1, 1) },
		"older leader":    func(n *testNode) { n.log.partitions[0].removals.Known = false },
		"leader erases":   func(n *testNode) { n.log.partitions[0].removals.Erasing = true },
		"follower erases": func(n *testNode) { n.log.follower = broker.Removals{Known: true, Erasing: true} },
	} {
		n := newTableLog(t, 1).node()
		n.log.fill(10, 1)
		prevent(n)
		if err := errors.Join(n.differs(0), n.differs(0, "00001")); err != nil || n.bytes.Load() != 0 {
			t.Errorf("%s: %d bytes: %v", name, n.bytes.Load(), err)
		}
	}
}

// Goal: in a history, a truncation deletes the rows of all partitions at its time. Method: rows before and after one.
func TestHistoryOfTruncatedTable(t *testing.T) {
	l := newTableLog(t, 2)
	l.write(1, "u", "a", 1, 1)
	l.write(0, "t", "", 0, 0)
	l.write(1, "u", "b", 1, 1)
	got, s := "", (&testNode{log: l}).scanner()
	l.must(scanWithMemory(t.Context(), s, batch.Request{Source: l.table, Fields: []int{0}, History: true}, func(r row.Row) error {
		got += fmt.Sprint(r[0].Text, r[1].Int(), r[2].True(), ";")
		return nil
	}))
	if got != "a1 false;a2 true;b3 false;" {
		t.Error(got)
	}
}

// Goal: any bytes parse or fail, and an entry keeps its meaning when it is written again. Method: fuzzing.
func FuzzEntry(f *testing.F) {
	r := record.Record{Offset: 7, Key: []byte("k"), Value: []byte("v"), Headers: []record.Header{{Key: "h", Value: []byte("1")}}}
	f.Add(entry{{Record: r, unreadable: []byte{0, 1}}, {partition: 1, deletes: true}}.append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if e, err := new(entryParser).parse(b); err == nil {
			if again, err := new(entryParser).parse(e.append(nil)); err != nil || !reflect.DeepEqual(e, again) {
				t.Errorf("%v became %v: %v", e, again, err)
			}
		}
	})
}

// Goal: indexes yield before tasks do, and stay on a large volume that has gigabytes to spare. Method: the manual's figures.
func TestBytesToLeave(t *testing.T) {
	t.Parallel()
	for volume, want := range map[int64]int64{0: 256 << 20, 5000 << 20: 456 << 20, 250 << 30: 5<<30 + 1280<<20} {
		if got := bytesToLeave(volume); got != want {
			t.Errorf("indexes leave %d of %d bytes, want %d", got, volume, want)
		}
	}
}
