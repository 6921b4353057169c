package segment

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// ledger is a log with transactions, and what became of each of its batches, noted by itself.
type ledger struct {
	shelf
	table     *producer.State
	end       record.Offset
	open      map[record.ProducerID][]record.Offset
	committed []record.Offset // of the batches with records that count
}

func newLedger() *ledger {
	return &ledger{table: producer.New(), open: map[record.ProducerID][]record.Offset{}}
}

// add appends one entry. Each word is a batch of two records, plain (p) or in a transaction (t), or a commit (c) or an abort (a), and
// the digit of its producer.
func (l *ledger) add(t *testing.T, words ...string) *ledger {
	e := state.Entry{Index: uint64(len(l.entries)) + 2, Term: 1, Type: state.EntryRecords, Base: l.end, Frame: make([]byte, state.FrameRoom)}
	for _, w := range words {
		var one shelf
		one.write(t, record.CodecNone, []int64{1, 1})
		b, id := record.Batch(one.entries[0].Payload()), record.ProducerID(w[1]-'0')
		switch w[0] {
		case 'p':
			l.committed = append(l.committed, l.end)
		case 't':
			b.StampTransactional(id, 0, 0)
			l.open[id] = append(l.open[id], l.end)
		default:
			if b = (record.Marker{Producer: id, Commit: w[0] == 'c'}).Frame(0, 1); w[0] == 'c' {
				l.committed = append(l.committed, l.open[id]...)
			}
			delete(l.open, id)
		}
		b.SetBaseOffset(l.end)
		l.table.Apply(b, e.Index, 1)
		l.end, e.Frame = b.LastOffset()+1, append(e.Frame, b...)
	}
	e.Last = l.end - 1
	e.Seal()
	l.entries = append(l.entries, e)
	return l
}

// show has the newest n entries in memory.
func (l *ledger) show(n int) *View {
	v := View{Replica: 1, HighWatermark: l.end, LogEnd: l.end, LastStable: l.table.Stable(l.end), Aborts: l.table.Aborts()}
	return New(v, uint64(len(l.entries))+1, l.entries[len(l.entries)-n:])
}

// want is what a reader of committed records gets from an offset on.
func (l *ledger) want(from record.Offset) []record.Offset {
	stable := l.end
	for _, batches := range l.open {
		stable = min(stable, batches[0])
	}
	return slices.DeleteFunc(slices.Sorted(slices.Values(l.committed)), func(o record.Offset) bool { return o+1 < from || o >= stable })
}

// consume reads a view to its end. It leaves out what is listed the way Kafka's clients do.
func (l *ledger) consume(t *testing.T, v *View, from record.Offset, most int, listed bool) (got []record.Offset) {
	for from < v.HighWatermark {
		batches, err := v.Read(l, from, most)
		if err != nil || len(batches) == 0 {
			t.Fatalf("from %d: %d batches, %v", from, len(batches), err)
		}
		var list []record.Aborted
		if listed {
			batches, list = v.WithAborted(batches)
		} else {
			batches = v.WithoutAborted(batches)
		}
		aborted := map[record.ProducerID]bool{}
		for b, rest := first(bytes.Join(batches, nil)); b != nil; b, rest = first(rest) {
			for ; len(list) > 0 && list[0].First <= b.LastOffset(); list = list[1:] {
				aborted[list[0].Producer] = true
			}
			switch from = b.LastOffset() + 1; {
			case !b.Intact():
				t.Fatalf("%s is damaged", b)
			case b.Control():
				if m, _ := b.Marker(); !m.Commit {
					delete(aborted, m.Producer)
				}
			case b.Count() > 0 && !aborted[b.ProducerID()]:
				got = append(got, b.BaseOffset())
			}
		}
	}
	return got
}

// Goal: a reader of committed records gets exactly these, and the log stays as it is. Method: random transactions of four
// producers, several batches an entry, read from anywhere in pieces of any size out of memory and store, by both ways of leaving out.
// Negative controls: a view without its list, and one that is not cut at the last stable offset.
func TestReadCommitted(t *testing.T) {
	unlisted, uncut := 0, 0
	for seed := range uint64(200) {
		r, l := rand.New(rand.NewPCG(seed, 1)), newLedger()
		for range 15 {
			words := make([]string, 1+r.IntN(4))
			for i := range words {
				words[i] = fmt.Sprintf("%c%d", "pttcaa"[r.IntN(6)], r.IntN(4))
			}
			l.add(t, words...)
		}
		v, from, most := l.show(r.IntN(16)), record.Offset(r.Int64N(int64(l.end)/2)), 1+r.IntN(1000)
		want := l.want(from)
		for _, listed := range []bool{false, true} {
			if got := l.consume(t, v.Stable(), from, most, listed); !slices.Equal(got, want) {
				t.Fatalf("seed %d, listed %v: got %v, want %v", seed, listed, got, want)
			}
		}
		for _, e := range l.entries {
			if _, err := state.OpenFrame(e.Frame); err != nil {
				t.Fatalf("seed %d: reading has changed entry %d: %v", seed, e.Index, err)
			}
		}
		if !slices.Equal(l.consume(t, v, from, most, false), want) {
			uncut++
		}
		if v.Aborts = (producer.Aborts{}); !slices.Equal(l.consume(t, v.Stable(), from, most, true), want) {
			unlisted++
		}
	}
	if unlisted < 100 || uncut < 100 {
		t.Errorf("the controls failed only %d and %d times", unlisted, uncut)
	}
}

// Goal: a transaction that compaction has taken with its marker is not listed: a client would drop its producer's next one. Method:
// the batches around it, with a view that still knows it.
func TestGoneIsNotListed(t *testing.T) {
	l := newLedger().add(t, "p0").add(t, "t1", "a1").add(t, "t1", "c1")
	v := l.show(3)
	if got := v.AbortedAmong([][]byte{l.entries[0].Payload(), l.entries[2].Payload()}); got != nil {
		t.Errorf("listed: %v", got)
	}
	if got := v.AbortedAmong([][]byte{l.entries[1].Payload()}); !slices.Equal(got, []record.Aborted{{Producer: 1, First: 2, Last: 4}}) {
		t.Errorf("with its records: %v", got)
	}
}

// torn is a store of which one entry is damaged.
type torn struct {
	*ledger
	at uint64
}

func (s torn) Entries(id record.ReplicaID, lo, hi uint64, maxBytes int, dst []state.Entry) ([]state.Entry, error) {
	if lo > s.at || hi <= s.at {
		return s.ledger.Entries(id, lo, hi, maxBytes, dst)
	}
	dst, _ = s.ledger.Entries(id, lo, s.at, maxBytes, dst)
	return dst, fault.New(fault.CorruptRecord, "entry %d", s.at)
}

// Goal: of a damaged log nothing is called committed that may not be. Method: each entry damaged in turn; the second is the abort of a
// producer that commits later.
func TestSalvage(t *testing.T) {
	l := newLedger().add(t, "p0", "t1").add(t, "a1").add(t, "p0").add(t, "t1", "c1", "t2")
	for at, want := range map[uint64]string{0: "10 [{1 2 4}]", 2: "10 []", 3: "2 []", 4: "10 [{1 2 4}]", 5: "12 [{1 2 4}]"} {
		v, err := New(View{Replica: 1, HighWatermark: l.end}, 5, nil).Salvage(torn{l, at}, producer.New(), 2)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(v.LastStable, v.AbortedIn(0, l.end)); got != want {
			t.Errorf("entry %d damaged: %s, want %s", at, got, want)
		}
	}
}

// Goal: a client that is told of an aborted transaction sees its marker before any later one of that producer, which it would drop
// too. Method: the entries of a log without that of the marker, as a read finds them while a pass of compaction overtakes it.
func TestMarkerGoneWhileRead(t *testing.T) {
	l := newLedger().add(t, "t1", "t2").add(t, "a1").add(t, "p0", "t2", "t1").add(t, "c1", "c2")
	for gone, want := range map[int][]record.Offset{-1: {0, 2, 4, 5, 7, 9, 11, 12}, 1: {0, 2, 5, 7}} {
		var batches [][]byte
		for i, e := range l.entries {
			if i != gone {
				batches = append(batches, e.Payload())
			}
		}
		batches, list := l.show(0).WithAborted(batches)
		var got []record.Offset
		for b, rest := first(bytes.Join(batches, nil)); b != nil; b, rest = first(rest) {
			got = append(got, b.BaseOffset())
		}
		if !slices.Equal(got, want) || !slices.Equal(list, []record.Aborted{{Producer: 1, First: 0, Last: 4}}) {
			t.Errorf("without entry %d: %v and %v, want %v", gone, got, list, want)
		}
	}
}
