package scan

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

var errEnough = errors.New("the reader has enough rows")

// readPinned returns at most limit rows of the log as a "table", a "stream" or a "history". pins may be nil.
func (n *testNode) readPinned(pins *Pins, kind string, limit int) (rows []string, err error) {
	s, r := n.scanner(), batch.Request{Source: n.log.table, Fields: []int{0, 1}, History: kind == "history"}
	defer s.Close()
	if kind == "stream" {
		r.Source = source.Source{Name: "s", Topic: "t", KeyFormat: "JSON", ValueFormat: "JSON", WrappedKey: true, Columns: []source.Column{
			{Column: row.Column{Name: "k", Type: row.Of(row.Varchar)}, Key: true}, {Column: row.Column{Name: "after", Type: row.Of(row.Varchar)}},
		}}
		s.Formats = format.BuiltIn()
	}
	if s.Inputs, s.Pins = []source.Source{r.Source}, pins; pins != nil {
		if err := s.PinInputs(n.log.t.Context()); err != nil {
			return nil, err
		}
	}
	err = scanWithMemory(n.log.t.Context(), s, r, func(values row.Row) error {
		if rows = append(rows, fmt.Sprint(values[0].Text, "=", values[1].Int(), values[1].Text)); len(rows) == limit {
			return errEnough
		}
		return nil
	})
	return rows, err
}

func isTooOld(err error) bool {
	found := syntax.Errors(err)
	return len(found) == 1 && found[0].Code == "72000"
}

// disturb does one thing that can happen to a topic or a node between two reads.
func (n *testNode) disturb(random *rand.Rand) {
	l := n.log
	number := random.IntN(len(l.partitions))
	p := l.partitions[number]
	within := p.start + record.Offset(random.Int64N(int64(p.end-p.start)+1))
	switch random.IntN(16) {
	case 0, 1:
		p.compact(random.IntN(2) == 0)
	case 2:
		p.trim(within)
	case 3:
		p.erase(within)
	case 4:
		p.elect([]record.Offset{p.end, within}[random.IntN(2)])
		p.compacted = min(p.compacted, p.end)
	case 5:
		l.addPartition()
	case 6:
		if n.Indexes != nil { // the next sweep closes the database of all snapshots
			l.dropped = true
			n.sweepLater()
			l.dropped = false
		}
	case 7: // another reader moves the index on
		_, err := n.readPinned(nil, "table", -1)
		l.must(err)
	default:
		l.write(number, []string{"u", "u", "d"}[random.IntN(3)], fmt.Sprint(number, random.IntN(4)), random.IntN(1000), 0)
	}
}

// repeatReads runs a transaction among disturbances. It counts the reads that have repeated an earlier one, and those that have failed.
func repeatReads(t *testing.T, seed uint64, pins *Pins) (repeated, failed int, _ error) {
	random, l := rand.New(rand.NewPCG(seed, 0)), newTableLog(t, 3)
	n := &testNode{log: l}
	if seed%4 == 0 {
		n = l.node()
	}
	if pins != nil {
		defer pins.Release()
	}
	for range 30 {
		n.disturb(random)
	}
	longest, complete := map[string][]string{}, map[string]bool{}
	for range 12 {
		kind := []string{"table", "stream", "history"}[random.IntN(3)]
		rows, err := n.readPinned(pins, kind, []int{-1, 1 + random.IntN(8)}[random.IntN(2)])
		if isTooOld(err) {
			failed++
		} else if !errors.Is(err, errEnough) {
			l.must(err)
		}
		before := longest[kind]
		common := min(len(rows), len(before))
		if !slices.Equal(rows[:common], before[:common]) || err == nil && len(rows) < len(before) || complete[kind] && len(rows) > len(before) {
			return 0, 0, fmt.Errorf("seed %d: the %s was %v, and is %v with the error %w", seed, kind, before, rows, err)
		}
		if err == nil && complete[kind] {
			repeated++
		}
		if complete[kind] = complete[kind] || err == nil; len(rows) > len(before) {
			longest[kind] = rows
		}
		n.disturb(random)
	}
	return repeated, failed, nil
}

// Goal: a pinned source gives no row that contradicts an earlier read, even before it fails. Method: whole and partial reads among
// random writes, compactions, trims, erasures, elections and growth, with and without an index. Without pins, the check must fail.
func TestPinnedReadsAgree(t *testing.T) {
	var repeated, failed, contradicted int
	for seed := range uint64(120) {
		r, f, err := repeatReads(t, seed, &Pins{})
		if repeated, failed = repeated+r, failed+f; err != nil {
			t.Error(err)
		}
		if _, _, err := repeatReads(t, 4*seed+1, nil); err != nil {
			contradicted++
		}
	}
	if repeated < 100 || failed < 100 || contradicted < 60 {
		t.Errorf("%d reads were repeated, %d have failed, and %d runs without pins were contradicted", repeated, failed, contradicted)
	}
}

// Goal: gaps from before a transaction fail none of its reads. Method: disturb the log first, and later only write to it.
func TestEarlierGapsAreHarmless(t *testing.T) {
	for seed := range uint64(100) {
		random, n, pins := rand.New(rand.NewPCG(seed, 1)), &testNode{log: newTableLog(t, 3)}, &Pins{}
		for range 60 {
			n.disturb(random)
		}
		for range 8 {
			kind := []string{"table", "stream", "history"}[random.IntN(3)]
			if _, err := n.readPinned(pins, kind, random.IntN(8)); err != nil && !errors.Is(err, errEnough) {
				t.Fatalf("seed %d: %v", seed, err)
			}
			n.log.fill(3, 1)
		}
		pins.Release()
	}
}

// Goal: an index outlasts compaction and trims, but no erasure, and its loss matters only after the log has lost records.
// Method: read a table before and after each.
func TestWhatPinsOutlast(t *testing.T) {
	compact := func(n *testNode) { n.log.partitions[0].compact(true) }
	trim := func(n *testNode) { n.log.partitions[1].trim(3) }
	loseIndex := func(n *testNode) { n.log.dropped = true; n.sweepLater() }
	for name, c := range map[string]struct {
		events []func(*testNode)
		fails  bool
	}{
		"compaction and trim": {events: []func(*testNode){compact, trim}},
		"new leader":          {events: []func(*testNode){func(n *testNode) { n.log.partitions[0].elect(n.log.partitions[0].end) }}},
		"no index":            {events: []func(*testNode){loseIndex}},
		"no index, compacted": {[]func(*testNode){loseIndex, compact}, true},
		"no index, trimmed":   {[]func(*testNode){loseIndex, trim}, true},
		"erasure":             {[]func(*testNode){func(n *testNode) { n.log.partitions[0].erase(1) }}, true},
		"fork":                {[]func(*testNode){func(n *testNode) { n.log.partitions[0].elect(2); n.log.fill(20, 3) }}, true},
	} {
		l := newTableLog(t, 2)
		n, pins := l.node(), &Pins{}
		l.fill(10, 1)
		first, err := n.readPinned(pins, "table", -1)
		l.must(err)
		l.fill(12, 2)
		for _, event := range c.events {
			event(n)
		}
		again, err := n.readPinned(pins, "table", -1)
		if pins.Release(); len(first) != 10 || c.fails && (!isTooOld(err) || again != nil) || !c.fails && !slices.Equal(again, first) {
			t.Errorf("%s: %v, and then %v with the error %v", name, first, again, err)
		}
	}
}
