package capture

import (
	"bytes"
	"context"
	"errors"
	"math"
	"os"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/internal/tempfile"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// countedSides is a table with the rows (1, 0) to (rows, 0), and a topic. It counts what a pass reads. tests/connect has the real ones.
type countedSides struct {
	ChunkReader
	capturestate.Replayer
	*pass
	rows                  int
	events                []Event
	rowsRead, recordsRead int
	mostHeld              int64 // of the memory
}

func numbered(id, n int) Row { return Row{[]byte(strconv.Itoa(id)), []byte(strconv.Itoa(n))} }

// newCountedSides returns equal sides, and memory for minSliceKeys.
func newCountedSides(t *testing.T, rows int) *countedSides {
	s, pool := &countedSides{rows: rows}, budget.NewPool(1<<20)
	id := Typed(data.TypeString, "", func(text []byte) (any, error) { return string(text), nil })
	n := id
	id.Name, n.Name = "id", "n"
	s.pass = &pass{source: newSchedule(t).source, db: s, replayer: s, memory: pool.Account(memoryHolder)}
	s.name, s.lane, s.began = Name{"s", "t"}, capturestate.LongLane, []record.Offset{math.MaxInt64}
	s.table = &Table{Name: s.name, Columns: []Column{id, n}, Order: []int{0}, Origin: []data.Field{{Name: "schema", Schema: id.Schema}}}
	s.comparer.Memory, s.settings.Config[keyCompareRate], s.task.Connector = pool, "100000000", "c"
	s.disk.Disk = tempfile.Disk{Dir: t.TempDir(), Free: func() int64 {
		s.mostHeld = max(s.mostHeld, pool.Usage(0).Used)
		return math.MaxInt64
	}}
	for i := range rows {
		s.events = append(s.events, Event{Op: change.OpCreate, After: numbered(i+1, 0)})
	}
	t.Cleanup(func() {
		if left, err := os.ReadDir(s.disk.Dir); len(left) > 0 || err != nil || s.disk.Used() != 0 || pool.Usage(0).Used != 0 {
			t.Errorf("left behind: %d files, %d bytes on disk, %d in memory, %v", len(left), s.disk.Used(), pool.Usage(0).Used, err)
		}
	})
	return s
}

func (s *countedSides) Origin(*Table) []any                       { return []any{"s"} }
func (s *countedSides) End(context.Context, bool) (uint64, error) { return 0, nil }
func (s *countedSides) Close()                                    {}

func (s *countedSides) Within(context.Context, *Table, Row, Row) (bool, error) { return true, nil }
func (s *countedSides) RoundTrip(r connect.Record) (*connect.Record, error)    { return &r, r.Bad }

func (s *countedSides) ScanChunk(_ context.Context, _ *Table, c Chunk, each func(Row) error) (err error) {
	if c.Order == Descending {
		return each(numbered(s.rows, 0))
	}
	after := 0
	if c.After != nil {
		after, err = strconv.Atoi(string(c.After[0]))
	}
	for id := after + 1; id <= min(s.rows, after+c.Limit) && err == nil; id++ {
		s.rowsRead++
		err = each(numbered(id, 0))
	}
	return err
}

func (s *countedSides) Replay(_ context.Context, _ string, see func(*capturestate.Replayed) error) ([]bool, error) {
	for _, e := range s.events {
		s.recordsRead++
		e.Origin = s.Origin(s.table)
		r := capturestate.Replayed{Record: s.table.appendRecords(nil, s.settings, e, e.Time)[0], DecodeValue: func() {}}
		r.Headers = []record.Header{{Key: origin.Header, Value: []byte("c:log@1.1.1")}}
		if err := see(&r); err != nil {
			return nil, err
		}
	}
	return []bool{false}, nil
}

// Goal: a look reads each side once, however little memory it has, and finds each kind of difference. Method: 20 times as many keys as
// fit, which takes two splits. A row from before a truncation and a row that is restored show that a key's records keep their order.
func TestLookReadsEachSideOnce(t *testing.T) {
	integration.Slow(t)
	const rows = 20 * minSliceKeys
	s := newCountedSides(t, rows)
	update := func(id, n int) Event { return Event{Op: change.OpUpdate, After: numbered(id, n)} }
	s.events = append([]Event{update(1, 0), update(-1, 0), {Op: change.OpTruncate}, update(2, 1)}, s.events[1:]...)
	s.events = append(s.events, update(3, 1), update(rows+1, 0))
	suspects := newSpill(&s.disk)
	r, err := s.firstLook(t.Context(), suspects)
	if err != nil || r.rows != rows || r.Missing != 1 || r.Surplus != 1 || r.Different != 1 || r.Doubt != "" {
		t.Fatalf("%+v, %v", r, err)
	}
	if s.rowsRead != rows || s.recordsRead != len(s.events) {
		t.Errorf("it has read %d rows and %d records", s.rowsRead, s.recordsRead)
	}
	if want := int64(minSliceKeys*keyBytes + splitBytes); s.mostHeld != want {
		t.Errorf("it has held %d bytes, want %d", s.mostHeld, want)
	}
	s.events = append(s.events, update(3, 0), update(4, 1)) // one suspect is equal now, and the key 4 is none
	if r, err = s.secondLook(t.Context(), suspects); err != nil || r.Missing != 1 || r.Surplus != 1 || r.Different != 0 {
		t.Errorf("the second look: %+v, %v", r, err)
	}
}

// Goal: a look that stops says why, and leaves no file. Method: a disk that fills during the table, the topic and the split.
func TestLookOnFullDisk(t *testing.T) {
	for _, room := range []int64{100_000, 500_000, 800_000} {
		s := newCountedSides(t, 6*minSliceKeys)
		s.disk.Free = func() int64 { return room - s.disk.Used() }
		if _, err := s.firstLook(t.Context(), newSpill(&s.disk)); err == nil || !strings.Contains(err.Error(), "disk has no room") {
			t.Errorf("with %d bytes: %v", room, err)
		}
	}
}

// Goal: a pass leaves the short lane by the rows that it has, even without an estimate. Method: a table beyond the bound.
func TestPassOutgrowsShortLane(t *testing.T) {
	integration.Slow(t)
	s := newCountedSides(t, 0)
	s.rows, s.lane = largeRows+chunkRows, capturestate.ShortLane
	if _, err := s.firstLook(t.Context(), newSpill(&s.disk)); !errors.Is(err, errLarge) {
		t.Error(err)
	}
}

// Goal: an entry is read as it was written, and a cut one is an error. Method: any bytes.
func FuzzEntry(f *testing.F) {
	full := entry{keyedRecord, math.MaxUint64, hashedRow{2, []hashedField{{3, 4}}, []uint64{5}, rowChanged}, 6, 7, 8}
	if got, err := readEntry(bytes.NewReader(full.appendTo(nil))); err != nil || !reflect.DeepEqual(got, full) {
		f.Errorf("%+v, %v", got, err)
	}
	f.Add(full.appendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := readEntry(bytes.NewReader(b))
		if err != nil {
			return
		}
		b = e.appendTo(nil)
		if again, err := readEntry(bytes.NewReader(b)); err != nil || !reflect.DeepEqual(again, e) {
			t.Errorf("%+v became %+v, %v", e, again, err)
		}
		if _, err := readEntry(bytes.NewReader(b[:len(b)-1])); err == nil {
			t.Error("a cut entry was read")
		}
	})
}
