package queuestate

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

var _ partition.Machine = (*Machine)(nil)

var one, two = Stream{Topic: record.TopicID{1}, Partition: 2}, Stream{Topic: record.TopicID{2}}

// rowsOf reads "key=value" as a row and "key" as its deletion.
func rowsOf(words string) (rows []state.StateRow) {
	for word := range strings.FieldsSeq(words) {
		key, value, has := strings.Cut(word, "=")
		rows = append(rows, state.StateRow{Key: []byte(key)})
		if has {
			rows[len(rows)-1].Value = []byte(value)
		}
	}
	return rows
}

func saveOf(t testing.TB, s Stream, life Life, number uint64, rows []state.StateRow) []byte {
	t.Helper()
	frame, err := SaveFrame(s, life, number, rows, 7)
	if err != nil {
		t.Fatal(err)
	}
	return frame
}

func admit(m *Machine, frame []byte) error {
	return m.Admit(state.EntryRecords, frame[state.FrameRoom:])
}

func apply(m *Machine, frame []byte) {
	_ = m.Apply(state.Entry{Type: state.EntryRecords, Frame: frame})
}

func commit(t testing.TB, m *Machine, frame []byte) {
	t.Helper()
	if err := admit(m, frame); err != nil {
		t.Fatal(err)
	}
	apply(m, frame)
}

func refused(t *testing.T, m *Machine, frame []byte, want fault.Code) {
	t.Helper()
	if err := admit(m, frame); err == nil || fault.CodeOf(err) != want {
		t.Fatalf("%v, want %v", err, want)
	}
}

func open(t testing.TB, m *Machine, s Stream, term record.Epoch) Life {
	t.Helper()
	life := m.Query(Last{s}).(Life).Next(term)
	commit(t, m, OpenFrame(s, life, 7))
	return life
}

func loadAll(m *Machine, s Stream) (rows []state.StateRow, pages int) {
	for q, more := (Load{Stream: s}), true; more; pages++ {
		page := m.Query(q).(Loaded)
		if rows, more = append(rows, page.Rows...), page.More; more {
			q.After = rows[len(rows)-1].Key
		}
	}
	return rows, pages
}

func has(t *testing.T, m *Machine, s Stream, want string) {
	t.Helper()
	if got, _ := loadAll(m, s); fmt.Sprintf("%q", got) != fmt.Sprintf("%q", rowsOf(want)) {
		t.Fatalf("%q, want %s", got, want)
	}
}

// Goal: only the last incarnation saves, and only forwards. Method: lives and saves come late, twice, and before their commit.
func TestFences(t *testing.T) {
	m := New()
	refused(t, m, saveOf(t, one, Life{1, 1}, 1, nil), fault.FencedLeaderEpoch)
	first := open(t, m, one, 3)
	commit(t, m, saveOf(t, one, first, 1, rowsOf("b=0 a=1 b=2 c=")))
	commit(t, m, saveOf(t, one, first, 1, rowsOf("b=0 a=1 b=2 c=")))
	has(t, m, one, "a=1 b=2 c=")
	later := saveOf(t, one, first, 2, rowsOf("a"))
	if err := admit(m, later); err != nil {
		t.Fatal(err)
	}
	refused(t, m, saveOf(t, one, first, 1, rowsOf("a=1")), fault.OutOfOrderSequence)
	apply(m, later)

	second := first.Next(3)
	if err := admit(m, OpenFrame(one, second, 7)); err != nil {
		t.Fatal(err)
	}
	refused(t, m, OpenFrame(one, second, 7), fault.FencedLeaderEpoch)
	refused(t, m, OpenFrame(one, second.Next(2), 7), fault.FencedLeaderEpoch)
	refused(t, m, saveOf(t, one, first, 3, nil), fault.FencedLeaderEpoch)
	refused(t, m, saveOf(t, one, second, 1, nil), fault.FencedLeaderEpoch)
	commit(t, m, saveOf(t, one, open(t, m, one, 3), 1, rowsOf("d=4"))) // the second was lost
	has(t, m, one, "b=2 c= d=4")
	has(t, m, two, "")

	refused(t, m, frame(one, &head{Life: Life{9, 9}}, rowsOf("a=1"), 7), fault.InvalidRequest)
	refused(t, m, frame(one, &head{Life{3, 3}, 2}, rowsOf("b=1 a=1"), 7), fault.InvalidRequest)
	refused(t, m, frame(one, nil, nil, 7), fault.FencedLeaderEpoch)
}

func bigRows(prefix string, n int, value []byte) (rows []state.StateRow) {
	for i := range n {
		rows = append(rows, state.StateRow{Key: fmt.Appendf(nil, "%s%06d", prefix, i), Value: value})
	}
	return rows
}

// Goal: large saves are batches of a common size in one append, answers are paged, and a full stream or partition still takes
// what makes room. Method: two streams fill a partition.
func TestLimits(t *testing.T) {
	t.Parallel()
	m, value := New(), bytes.Repeat([]byte{queueVersion}, MaxValueBytes)
	a, b := open(t, m, one, 1), open(t, m, two, 1)
	for _, rows := range [][]state.StateRow{bigRows("n", 128, value), bigRows("n", 1, append(value, 0)), {{}}} {
		if _, err := SaveFrame(one, a, 1, rows, 7); fault.CodeOf(err) != fault.RecordTooLarge {
			t.Fatalf("%d rows: %v", len(rows), err)
		}
	}
	large := saveOf(t, one, a, 1, bigRows("n", 127, value))
	for rest := large[state.FrameRoom:]; len(rest) > 0; {
		var batch record.Batch
		if batch, rest, _ = record.Next(rest); len(batch) > config.DefaultMaxMessageBytes {
			t.Fatalf("a batch of %d bytes", len(batch))
		}
	}
	if err := admit(m, large); err != nil {
		t.Fatal(err)
	}
	refused(t, m, saveOf(t, two, b, 1, bigRows("n", 97, value)), fault.PolicyViolation)
	apply(m, large)
	refused(t, m, saveOf(t, one, a, 2, bigRows("x", 1, value)), fault.PolicyViolation)
	commit(t, m, saveOf(t, one, a, 3, append(bigRows("x", 1, value), bigRows("n", 1, nil)...)))
	commit(t, m, saveOf(t, two, b, 2, rowsOf("m=\x01 nq=\x01{} o=\x01")))
	if rows, pages := loadAll(m, one); len(rows) != 127 || pages != 32 {
		t.Fatalf("%d rows in %d pages", len(rows), pages)
	}
	var all []Queue
	for q, more := (Queues{}), true; more; {
		page := m.Query(q).(Listed)
		all, more = append(all, page.Queues...), page.More
		q.After = all[len(all)-1]
	}
	if last := all[len(all)-1]; len(all) != 127 || last.Stream != two || last.Name != "q" || string(last.Client) != "{}" {
		t.Fatalf("%d queues, the last is %v", len(all), last.Name)
	}
}

// Goal: of a dropped stream only tombstones are left, whatever was in flight. Method: a save is admitted while the drop begins;
// the rows need more than one step; another stream has only an Open that was lost.
func TestDrop(t *testing.T) {
	t.Parallel()
	var log entries
	m := New()
	life := Life{}.Next(1)
	step := func(frame []byte) { commit(t, m, frame); log.add(frame) }
	step(OpenFrame(one, life, 7))
	step(saveOf(t, one, life, 1, bigRows(strings.Repeat("n", 1000), 1500, []byte{1})))
	late := saveOf(t, one, life, 2, rowsOf("late=1"))
	_, _ = admit(m, late), admit(m, OpenFrame(two, life, 7))
	fence := m.Query(Drop{Stream: one}).(Dropping).Frame
	_ = admit(m, fence)
	refused(t, m, saveOf(t, one, life, 3, nil), fault.FencedLeaderEpoch)
	for _, frame := range [][]byte{late, fence} {
		apply(m, frame)
		log.add(frame)
	}
	refused(t, m, OpenFrame(one, m.Query(Last{one}).(Life).Next(9), 7), fault.FencedLeaderEpoch)
	refused(t, m, frame(one, nil, nil, 7), fault.InvalidRequest)
	if listed := m.Query(Queues{}).(Listed); len(listed.Queues) > 0 {
		t.Fatal("queues of a dropped stream are listed")
	}
	for _, s := range m.Query(Streams{}).([]Stream) {
		for d := m.Query(Drop{Stream: s}).(Dropping); d.Frame != nil; d = m.Query(Drop{Stream: s}).(Dropping) {
			step(d.Frame)
		}
	}
	if left := m.Query(Streams{}).([]Stream); len(left) > 0 || m.Query(Size{}) != 0 || m.growth != 0 {
		t.Fatalf("left: %v", left)
	}
	for _, e := range log.compacted(t, 0) {
		changes, _ := decode(e.Payload())
		for _, c := range changes {
			if c.Value != nil {
				t.Fatalf("compaction leaves %q", c.Key)
			}
		}
	}
}

func small(t testing.TB) (m *Machine, save []byte) {
	m = New()
	save = saveOf(t, one, open(t, m, one, 3), 5, rowsOf("a=1 b c="))
	commit(t, m, save)
	return m, save
}

// Goal: the stored bytes, and where they lie, never change by accident. Method: a pinned save and snapshot.
func TestBytesArePinned(t *testing.T) {
	const pinned = `
partitions 7 1
snapshot 010100000000000000000000000000000000000002000000030000000000000001000000000000000500000002000100000001613100010000000063
010100000000000000000000000000000000000002 010000000300000000000000010000000000000005 true
01010000000000000000000000000000000000000261 31 true
01010000000000000000000000000000000000000262  false
01010000000000000000000000000000000000000263  true`
	m, save := small(t)
	got := fmt.Sprintf("\npartitions %d %d\nsnapshot %x", PartitionOf(one, 8), PartitionOf(two, 8), m.Snapshot())
	for rec, err := range record.Batch(save[state.FrameRoom:]).Records(0) {
		if err != nil {
			t.Fatal(err)
		}
		got += fmt.Sprintf("\n%x %x %v", rec.Key, rec.Value, rec.Value != nil)
	}
	if got != pinned {
		t.Fatal(got)
	}
	bad := map[string]fault.Code{"": fault.CorruptRecord, "\x01a": fault.CorruptRecord, "\x02": fault.UnsupportedVersion}
	for snapshot, want := range bad {
		if err := m.Restore([]byte(snapshot)); fault.CodeOf(err) != want {
			t.Errorf("%q: %v", snapshot, err)
		}
	}
	has(t, m, one, "a=1 c=")
}

// Goal: no bytes make the machine panic, and it reads its own snapshots. Method: they are a snapshot, then a record.
func FuzzMachine(f *testing.F) {
	m, save := small(f)
	for rec, err := range record.Batch(save[state.FrameRoom:]).Records(0) {
		if err != nil {
			f.Fatal(err)
		}
		f.Add(m.Snapshot(), rec.Key, rec.Value)
	}
	f.Fuzz(func(t *testing.T, snapshot, key, value []byte) {
		m := New()
		_ = m.Restore(snapshot)
		var b record.Builder
		b.Reserve(state.FrameRoom)
		_ = b.Append(&record.Record{Key: key, Value: value})
		for _, frame := range [][]byte{b.Frame(), append(bytes.Clone(save), b.Frame()[state.FrameRoom:]...)} {
			if admit(m, frame) == nil {
				apply(m, frame)
			}
		}
		m.Query(Queues{})
		again := New()
		if err := again.Restore(m.Snapshot()); err != nil || !bytes.Equal(again.Snapshot(), m.Snapshot()) || again.bytes != m.bytes {
			t.Fatalf("the snapshot does not come back: %v", err)
		}
	})
}
