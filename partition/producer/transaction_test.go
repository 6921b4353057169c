package producer

import (
	"bytes"
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// inside makes a transactional batch of one record.
func inside(t testing.TB, id record.ProducerID, epoch record.ProducerEpoch, seq record.Sequence, at record.Offset) record.Batch {
	b := batch(t, id, epoch, seq, 1, at)
	b.StampTransactional(id, epoch, seq)
	return b
}

func marker(m record.Marker, at record.Offset) record.Batch {
	b := record.Batch(m.Frame(0, 1))
	b.SetBaseOffset(at)
	return b
}

// transacted has an aborted transaction of producer 1 in offsets 0 to 2, and an open one of producer 2 from offset 1.
func transacted(t testing.TB) *State {
	s := New()
	s.Apply(inside(t, 1, 0, 0, 0), 2, 1)
	s.Apply(inside(t, 2, 3, 0, 1), 3, 1)
	s.Apply(marker(record.Marker{Producer: 1, Epoch: 1, CoordinatorEpoch: 5}, 2), 4, 1)
	return s
}

// Goal: the last stable offset and every look-up of aborted transactions are right, also in a list that was given away before more
// came and some were forgotten, and across snapshots. Method: random transactions beside a plain list of them.
func TestStableAndAborts(t *testing.T) {
	for seed := range uint64(20) {
		r, s := rand.New(rand.NewPCG(seed, 1)), New()
		open, aborted := map[record.ProducerID]record.Offset{}, []record.Aborted(nil)
		var lists []Aborts
		var wants [][]record.Aborted
		for at := range record.Offset(200) {
			id, commit := record.ProducerID(r.IntN(6)), r.IntN(3) == 0
			first, begun := open[id]
			if r.IntN(2) == 0 {
				if s.Apply(inside(t, id, 0, 0, at), 2, 1); !begun {
					open[id] = at
				}
			} else {
				if s.Apply(marker(record.Marker{Producer: id, Commit: commit}, at), 2, 1); begun && !commit {
					aborted = append(aborted, record.Aborted{Producer: id, First: first, Last: at})
				}
				delete(open, id)
			}
			switch start := record.Offset(r.Int64N(int64(at) + 1)); r.IntN(40) {
			case 0:
				s.ForgetAborted(start)
				aborted = slices.DeleteFunc(aborted, func(a record.Aborted) bool { return a.Last < start })
			case 1:
				if err := s.Restore(s.Snapshot()); err != nil {
					t.Fatal(err)
				}
			}
			stable := at + 1
			for _, first := range open {
				stable = min(stable, first)
			}
			if got := s.Stable(at + 1); got != stable {
				t.Fatalf("seed %d: stable at %d, want %d", seed, got, stable)
			}
			lists, wants = append(lists, s.Aborts()), append(wants, slices.Clone(aborted))
		}
		for i, list := range lists {
			from := record.Offset(r.IntN(i + 1))
			to := from + 1 + record.Offset(r.IntN(20))
			want := slices.DeleteFunc(wants[i], func(a record.Aborted) bool { return a.Last < from || a.First >= to })
			slices.SortFunc(want, func(a, b record.Aborted) int { return cmp.Compare(a.First, b.First) })
			if got := list.In(from, to); !slices.Equal(got, want) {
				t.Fatalf("seed %d, [%d, %d) as of %d: %v, want %v", seed, from, to, i, got, want)
			}
		}
	}
}

// Goal: what was not committed has no effect. Method: a pending marker and a pending beginning, then Drop.
func TestPendingTransactions(t *testing.T) {
	s, next, other := transacted(t), inside(t, 2, 3, 1, 4), inside(t, 3, 0, 0, 4)
	s.Pend(marker(record.Marker{Producer: 2, Epoch: 3}, 3), 5, 1)
	s.Pend(other, 5, 1)
	if s.Continues(next) || !s.Continues(other) || s.Stable(3) != 1 || s.Aborts().Len() != 1 {
		t.Errorf("pending: continues %v %v, stable %d, %d aborted", s.Continues(next), s.Continues(other), s.Stable(3), s.Aborts().Len())
	}
	if s.Drop(); !s.Continues(next) || s.Continues(other) {
		t.Errorf("dropped: continues %v %v", s.Continues(next), s.Continues(other))
	}
}

// Goal: what compaction leaves opens no transaction that nothing would end, and keeps the sequence. Method: the headers of a batch
// and of markers, and rows without a sequence that are in no transaction any more.
func TestCompactedTransactions(t *testing.T) {
	s := transacted(t)
	s.Apply(inside(t, 3, 0, 0, 3).AppendEmptied(nil), 5, 1)
	s.Apply(marker(record.Marker{Producer: 2, Epoch: 3}, 4).AppendEmptied(nil), 6, 1)
	s.Apply(batch(t, 2, 3, record.NoSequence, 1, 5), 7, 1)
	if s.Stable(6) != 6 || s.Aborts().Len() != 1 {
		t.Errorf("stable at %d, %d aborted", s.Stable(6), s.Aborts().Len())
	}
	for _, next := range []record.Batch{inside(t, 2, 3, 1, 6), inside(t, 3, 0, 1, 6)} {
		if _, dup, err := s.Check(next, 1); dup || err != nil {
			t.Errorf("%s: duplicate %v, %v", next, dup, err)
		}
	}
}

// Goal: a producer whose transaction is open is never forgotten, and there are only so many. Method: a week and more producers than
// fit; then each limit.
func TestTransactionLimits(t *testing.T) {
	s, one := transacted(t), batch(t, 0, 0, 0, 1, 3)
	for id := range record.ProducerID(MaxProducers + 1) {
		one.StampProducer(10+id, 0, 0)
		s.Apply(one, 5, 2*ExpiryMs)
	}
	if a := s.Active(2 * ExpiryMs)[0]; a.ID != 2 || a.Open != 1 || !s.Continues(inside(t, 2, 3, 1, 4)) {
		t.Errorf("the oldest is %+v", a)
	}
	s = New()
	for id := range record.ProducerID(MaxOpen) {
		if err := s.CheckBegin(id); err != nil {
			t.Fatal(err)
		}
		one.StampTransactional(id, 0, 0)
		one.SetBaseOffset(record.Offset(id))
		s.Apply(one, 2, 1)
	}
	if err := s.CheckBegin(1); !fault.CodeOf(err).Retryable() || !errors.Is(err, fault.ConcurrentTransactions) {
		t.Errorf("beside its own, whose marker a deposed leader may have missed: %v", err)
	}
	if err := s.CheckBegin(MaxOpen); !errors.Is(err, fault.ThrottlingQuotaExceeded) {
		t.Errorf("too many are open: %v", err)
	}
	s = New()
	s.aborts.list = make([]abort, MaxAborted)
	for i := range s.aborts.list {
		at := record.Offset(50 * i)
		s.aborts.list[i] = abort{record.Aborted{Producer: 1000, First: at, Last: at + 20}, at + 21}
	}
	if err, n := s.CheckBegin(1), len(s.Snapshot()); !errors.Is(err, fault.PolicyViolation) || n > 6<<20 {
		t.Errorf("too many were aborted: %v, in a snapshot of %d bytes", err, n)
	}
	if s.ForgetAborted(21); s.CheckBegin(1) != nil {
		t.Errorf("one less: %v", s.CheckBegin(1))
	}
}

// Goal: a snapshot keeps transactions, has its new version only with them, and cannot be cut within them unnoticed. Method: there and
// back; every shorter length.
func TestSnapshotOfTransactions(t *testing.T) {
	s, r := transacted(t), New()
	b := s.Snapshot()
	if err := r.Restore(b); err != nil || b[0] != snapshotOfTransactions || !bytes.Equal(r.Snapshot(), b) {
		t.Fatalf("version %d: %v", b[0], err)
	}
	if got := r.Active(1); !slices.Equal(got, []Active{{1, 1, record.NoSequence, 1, -1, 5}, {2, 3, 0, 1, 1, record.NoEpoch}}) {
		t.Errorf("restored: %+v", got)
	}
	aborts := len(s.aborts.append([]byte{0}))
	for n := range b {
		if err := r.Restore(b[:n]); n != aborts && n != aborts+producerSize+transactsSize && !errors.Is(err, fault.CorruptRecord) {
			t.Errorf("%d of %d bytes: %v", n, len(b), err)
		}
	}
	s.Apply(marker(record.Marker{Producer: 2, Epoch: 3, Commit: true}, 3), 5, 1)
	s.Apply(batch(t, 9, 0, 0, 1, 4), 6, 2*ExpiryMs)
	if s.ForgetAborted(4); s.Snapshot()[0] != snapshotOfMost {
		t.Errorf("version %d when all of them is forgotten", s.Snapshot()[0])
	}
}
