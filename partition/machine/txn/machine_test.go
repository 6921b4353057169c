package txn

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

func store(t testing.TB, m *Machine, frame []byte) {
	t.Helper()
	if err := m.Admit(state.EntryRecords, frame[state.FrameRoom:]); err != nil {
		t.Fatal(err)
	}
	if err := m.Apply(state.Entry{Type: state.EntryRecords, Frame: frame}); err != nil {
		t.Fatal(err)
	}
}

func rowOf(id string, s State, atMs int64) Row {
	r := absent(id)
	r.Producer, r.State, r.Timeout, r.StartMs, r.UpdatedMs = Producer{7, 3}, s, time.Minute, atMs, atMs+1
	return r
}

// fullRow has every field, and fullValue is its value, written by hand after Kafka's TransactionLogValue.json.
func fullRow() Row {
	r := rowOf("id", PrepareCommit, 0x10)
	r.Partitions = []TopicPartition{{"a", 0}, {"a", 2}, {"b", 1}}
	r.former, r.cause, r.next, r.version, r.ClientID = Producer{7, 2}, byEnd, 9, 2, "me"
	return r
}

const fullValue = `0001 0000000000000007 0003 0000ea60 02
	03 0261 03 00000000 00000002 00 0262 02 00000001 00
	0000000000000011 0000000000000010
	05 0008 0000000000000007 0108 0000000000000009 0202 0002 f3da01 02 6d65 f4da01 03 0002 02`

func unhex(t testing.TB, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(strings.Join(strings.Fields(s), ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Goal: rows are in Kafka's format, and what is not is rejected. Method: bytes written by hand, both ways, and cut at every
// length.
func TestRowFormat(t *testing.T) {
	want, key, value := fullRow(), unhex(t, "0000 0002 6964"), unhex(t, fullValue)
	if k, v := encodeKey(want.ID), encodeValue(&want); !bytes.Equal(k, key) || !bytes.Equal(v, value) {
		t.Errorf("key %x, value %x", k, v)
	}
	if got, err := decodeRow(key, value); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
	for n := range value {
		if _, err := decodeRow(key, value[:n]); !errors.Is(err, fault.CorruptRecord) {
			t.Errorf("%d bytes: %v", n, err)
		}
	}
	const head, times = "0001 0000000000000007 0003 0000ea60", "0000000000000011 0000000000000010"
	for value, code := range map[string]fault.Code{
		head + "00 00" + times + "01 03 02 0001":   fault.None, // a tag that is not known
		head + "06 00" + times + "00":              fault.CorruptRecord,
		head + "00 00" + times + "00 00":           fault.CorruptRecord,
		head + "00 00" + times + "02 04 00 03 00":  fault.CorruptRecord,
		head + "00 00" + times + "01 02 03 000200": fault.CorruptRecord,
		"0002": fault.UnsupportedVersion,
	} {
		if _, err := decodeRow(key, unhex(t, value)); fault.CodeOf(err) != code {
			t.Errorf("%s: %v, want %v", value, err, code)
		}
	}
}

// Goal: ids lie where Kafka's tools look for them. Method: hash codes that Java is known to give.
func TestPartitionOf(t *testing.T) {
	for id, want := range map[string]record.Partition{"hello": 99162322 % 50, "polygenelubricants": 0} {
		if got := PartitionOf(id, 50); got != want {
			t.Errorf("%s: %d, want %d", id, got, want)
		}
	}
}

func filled(t testing.TB) *Machine {
	m := New()
	for _, r := range []Row{
		rowOf("open", Empty, 1), rowOf("open", Ongoing, 20), fullRow(), rowOf("old", CompleteAbort, 5), rowOf("older", Empty, 2),
		rowOf("new", CompleteCommit, 90), rowOf("gone", Empty, 1), absent("gone"),
	} {
		store(t, m, r.Frame())
	}
	return m
}

// Goal: the machine answers from the newest row of each id, also after a snapshot. Method: every request of both.
func TestQuestions(t *testing.T) {
	m, restored := filled(t), New()
	if err := restored.Restore(m.Snapshot()); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ question, want any }{
		{Load{"id"}, fullRow()},
		{Load{"gone"}, absent("gone")},
		{Unfinished{}, []string{"id", "open"}},
		{Aged{BeforeMs: 50, Limit: 9}, []string{"old", "older"}},
		{Aged{BeforeMs: 50, Limit: 1}, []string{"old"}},
		{Count{}, Counted{IDs: 5, Open: 2, OldestMs: 0x10}},
		{List{}, []Row{
			fullRow(), rowOf("new", CompleteCommit, 90), rowOf("old", CompleteAbort, 5), rowOf("older", Empty, 2), rowOf("open", Ongoing, 20),
		}},
	} {
		if a, b := m.Query(c.question), restored.Query(c.question); !reflect.DeepEqual(a, c.want) || !reflect.DeepEqual(b, c.want) {
			t.Errorf("%#v: %+v, restored %+v", c.question, a, b)
		}
	}
}

// Goal: nothing but rows gets into the log, and a bad snapshot changes nothing. Method: a command, a marker, every cut.
func TestMachineRefuses(t *testing.T) {
	m := filled(t)
	if m.Admit(state.EntryControl, []byte{1}) == nil || m.Admit(state.EntryRecords, record.Marker{}.Frame(0, 1)) == nil {
		t.Error("what is no row is admitted")
	}
	snapshot := m.Snapshot()
	for n := range snapshot {
		if err := m.Restore(snapshot[:n]); !errors.Is(err, fault.CorruptRecord) || !bytes.Equal(m.Snapshot(), snapshot) {
			t.Fatalf("%d bytes: %v", n, err)
		}
	}
	if err := m.Restore([]byte{snapshotVersion + 1, 0}); !errors.Is(err, fault.UnsupportedVersion) {
		t.Error(err)
	}
}

// Goal: no bytes make the decoder panic, and what it takes is written so that it reads the same. Method: fuzzing.
func FuzzRow(f *testing.F) {
	f.Add(encodeKey("id"), unhex(f, fullValue))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		r, err := decodeRow(key, value)
		if err != nil || r.State == Dead {
			return
		}
		if again, err := decodeRow(encodeKey(r.ID), encodeValue(&r)); err != nil || !reflect.DeepEqual(again, r) {
			t.Errorf("%+v became %+v, %v", r, again, err)
		}
	})
}

// Goal: the same for snapshots. Method: fuzzing.
func FuzzSnapshot(f *testing.F) {
	f.Add(filled(f).Snapshot())
	f.Fuzz(func(t *testing.T, snapshot []byte) {
		m, again := New(), New()
		if m.Restore(snapshot) != nil {
			return
		}
		if err := again.Restore(m.Snapshot()); err != nil || !reflect.DeepEqual(m, again) {
			t.Errorf("%+v became %+v, %v", m, again, err)
		}
	})
}
