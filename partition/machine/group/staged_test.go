package group

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// commitBy is commit within the transaction of a producer.
func commitBy(id record.ProducerID, p record.Partition, generation int32, offset record.Offset) []byte {
	frame, err := Frame(Commit{
		Group: "g", Generation: generation, TimeMs: int64(offset), Within: &Within{ID: "x", Producer: id},
		Positions: []Position{{TopicPartition: TopicPartition{"t", p}, Offset: offset}},
	})
	must(err == nil, "frame: %v", err)
	return frame
}

func marker(id record.ProducerID, commits bool) state.Entry {
	return records(record.Marker{Producer: id, Commit: commits}.Frame(state.FrameRoom, 1))
}

func deletion(p record.Partition) state.Entry {
	return records(batchOf(appendKey(nil, "g", TopicPartition{"t", p}), nil))
}

// position asks for the stable offset of group g in a partition of topic t.
func position(m *Machine, p record.Partition) (offset record.Offset, unstable bool) {
	for _, c := range m.Query(Question{Group: "g", Partitions: []TopicPartition{{"t", p}}, Stable: true}).(Answer) {
		return c.Offset, c.Unstable
	}
	return -1, false
}

// Goal: an offset is that of the last row in the log that is plain or of a committed transaction, and unstable while an open one
// has a row after it; a snapshot loses nothing of that. Method: random rows, deletions and markers of three producers, against a
// list of all rows; one machine goes through a snapshot at each step.
func TestTransactionsCountInTheOrderOfTheLog(t *testing.T) {
	type written struct {
		partition record.Partition
		offset    record.Offset
		open      record.ProducerID
	}
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 15))
		m, restored := New(), New()
		var log []written
		for step := range record.Offset(60) {
			id, p := record.ProducerID(rng.IntN(3)), record.Partition(rng.IntN(2))
			var e state.Entry
			switch n := rng.IntN(10); {
			case n == 0:
				e, log = deletion(p), append(log, written{p, -1, record.NoProducer})
			case n == 1:
				e, log = records(commit(p, NoGeneration, step)), append(log, written{p, step, record.NoProducer})
			case n < 7:
				e, log = records(commitBy(id, p, NoGeneration, step)), append(log, written{p, step, id})
			case n == 7:
				e, log = marker(id, false), slices.DeleteFunc(log, func(w written) bool { return w.open == id })
			default:
				e = marker(id, true)
				for i := range log {
					if log[i].open == id {
						log[i].open = record.NoProducer
					}
				}
			}
			_, _ = m.Apply(e), restored.Apply(e)
			if err := restored.Restore(restored.Snapshot()); err != nil || !reflect.DeepEqual(m.stage, restored.stage) {
				t.Fatalf("seed %d step %d: the snapshot has lost rows of transactions: %v", seed, step, err)
			}
			for p := range record.Partition(2) {
				want, open := record.Offset(-1), false
				for _, w := range log {
					if w.partition != p {
						continue
					}
					if open = w.open != record.NoProducer; !open {
						want = w.offset
					}
				}
				if got, unstable := position(restored, p); got != want || unstable != open {
					t.Fatalf("seed %d step %d partition %d: %d, unstable %t, want %d, %t", seed, step, p, got, unstable, want, open)
				}
			}
		}
	}
}

// Goal: only who asks for stable offsets hears of open transactions, also where it names no partition. Method: one committed
// offset, and one that only a transaction has.
func TestUnstableIsToldToWhoAsks(t *testing.T) {
	m := replay([]state.Entry{records(commit(0, NoGeneration, 5)), records(commitBy(7, 1, NoGeneration, 6))})
	if got := m.Query(Question{Group: "g"}).(Answer); len(got) != 1 || got[0].Unstable {
		t.Errorf("plain: %+v", got)
	}
	got := m.Query(Question{Group: "g", Stable: true}).(Answer)
	if len(got) != 2 || got[0].Unstable || !got[1].Unstable || got[1].Offset != -1 {
		t.Errorf("stable: %+v", got)
	}
}

// Goal: the generation of a staged offset fences at a leader that never admitted it, and the offset counts although a newer owner
// has come, unless that has committed. Method: rows that are only applied, as on a follower.
func TestStagedGenerations(t *testing.T) {
	m := replay([]state.Entry{records(commitBy(7, 0, 5, 50))})
	for _, old := range [][]byte{commit(0, 4, 1), commitBy(8, 0, 4, 1), deletion(0).Frame} {
		if err := m.Admit(state.EntryRecords, payloadOf(old)); fault.CodeOf(err) != fault.IllegalGeneration {
			t.Errorf("an older generation: %v", err)
		}
	}
	newer := commitBy(8, 0, 6, 60)
	if err := m.Admit(state.EntryRecords, payloadOf(newer)); err != nil {
		t.Fatal(err)
	}
	_, _ = m.Apply(records(newer)), m.Apply(marker(7, true))
	if got, unstable := position(m, 0); got != 50 || !unstable {
		t.Errorf("after the older commit: %d, unstable %t", got, unstable)
	}
	_ = m.Apply(marker(8, true))
	if got, unstable := position(m, 0); got != 60 || unstable || len(m.pending) > 0 {
		t.Errorf("after the newer commit: %d, unstable %t, admitted %v", got, unstable, m.pending)
	}
}

// Goal: a transaction brings nothing but offsets, and names who it is. Method: a marker, a deletion and members, each given to
// Admit; commits without id or producer.
func TestWhatNoTransactionTakes(t *testing.T) {
	members := batchOf(appendMetadataKey(nil, "g"), unhex(metadataBytes3))
	for i, frame := range [][]byte{marker(7, true).Frame, deletion(0).Frame, members} {
		record.Batch(payloadOf(frame)).StampTransactional(7, 0, record.NoSequence)
		if err := New().Admit(state.EntryRecords, payloadOf(frame)); fault.CodeOf(err) != fault.InvalidRequest {
			t.Errorf("batch %d: %v", i, err)
		}
	}
	for _, w := range []Within{{Producer: 1}, {ID: "x", Producer: -1}, {ID: "x", Epoch: -1}} {
		if _, err := Frame(Commit{Group: "g", Positions: positionsAt(1), Within: &w}); fault.CodeOf(err) != fault.InvalidRequest {
			t.Errorf("%+v: %v", w, err)
		}
	}
}

// Goal: earlier builds read every snapshot without an open transaction, and damage in one with some is rejected. Method: the
// bytes before, during and after a transaction; every cut; a row twice.
func TestSnapshotOfTransactions(t *testing.T) {
	m := replay([]state.Entry{records(commit(0, 1, 1))})
	before := m.Snapshot()
	_ = m.Apply(records(commitBy(7, 0, 1, 2)))
	during := m.Snapshot()
	_ = m.Apply(marker(7, false))
	if before[0] != 2 || during[0] != 3 || !bytes.Equal(before, m.Snapshot()) {
		t.Fatalf("before %x, during %x, after %x", before, during, m.Snapshot())
	}
	staged := during[len(before)+1:]
	bad := [][]byte{slices.Concat(during[:len(before)], []byte{2}, staged, staged)}
	for cut := range during {
		bad = append(bad, during[:cut])
	}
	for _, b := range bad {
		if err := m.Restore(b); fault.CodeOf(err) != fault.CorruptRecord || !bytes.Equal(before, m.Snapshot()) {
			t.Errorf("%x: %v", b, err)
		}
	}
}
