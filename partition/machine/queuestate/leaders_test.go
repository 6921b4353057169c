package queuestate

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/partition/compaction"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// entries is a committed log.
type entries []state.Entry

func (l *entries) end() record.Offset {
	if len(*l) == 0 {
		return 0
	}
	return (*l)[len(*l)-1].Next()
}

func (l *entries) add(frame []byte) {
	e := state.Entry{Index: uint64(len(*l)) + 1, Term: 1, Type: state.EntryRecords, Frame: bytes.Clone(frame)}
	e.Base, e.Last = l.end(), l.end()-1
	for rest := e.Payload(); len(rest) > 0; {
		var b record.Batch
		b, rest, _ = record.Next(rest)
		b.SetBaseOffset(e.Last + 1)
		e.Last += record.Offset(b.Count())
	}
	e.Seal()
	*l = append(*l, e)
}

// compacted returns what a pass leaves, where tombstones may go through an index.
func (l *entries) compacted(t *testing.T, tombstones uint64) (left entries) {
	b := compaction.NewBuilder(0, 16<<20)
	for _, e := range *l {
		if full, err := b.Add(e); full || err != nil {
			t.Fatal(full, err)
		}
	}
	plan := b.Plan(tombstones, l.end())
	for _, e := range *l {
		if kept, some, err := plan.Keep(e); err != nil {
			t.Fatal(err)
		} else if some {
			left = append(left, kept)
		}
	}
	return left
}

// Goal: no stale record enters the log while leaders change and lose what they have admitted; a new incarnation always gets in;
// and the log, its compacted form and snapshots give one state. Method: lives of one stream send frames that come late and twice
// to three replicas, which lead in turn. The negative control leaves Admit out.
func TestChangingLeaders(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		log, replicas := lead(t, seed, admit)
		if at := firstStale(log); at >= 0 {
			t.Fatalf("seed %d: entry %d is stale", seed, at)
		}
		for _, form := range []entries{log.compacted(t, 0), log.compacted(t, uint64(len(log)))} {
			replayed := New()
			for _, e := range form {
				_ = replayed.Apply(e)
			}
			replicas = append(replicas, replayed)
		}
		want, size := replicas[0].Snapshot(), replicas[0].bytes
		for i, m := range replicas {
			if !bytes.Equal(m.Snapshot(), want) || m.bytes != size {
				t.Fatalf("seed %d: machine %d differs", seed, i)
			}
			commit(t, m, saveOf(t, one, open(t, m, one, 1000), 1, rowsOf("a=1")))
			if len(m.admitted) > 0 || m.growth != 0 {
				t.Fatalf("seed %d: machine %d still waits for %v", seed, i, m.admitted)
			}
		}
	}
	if log, _ := lead(t, 0, func(*Machine, []byte) error { return nil }); firstStale(log) < 0 {
		t.Fatal("the checker finds nothing in a log that takes everything")
	}
}

// firstStale returns the index of the first entry that is older than the one before, or opens its incarnation again; or -1.
func firstStale(log entries) int {
	var last head
	return slices.IndexFunc(log, func(e state.Entry) bool {
		changes, _ := decode(e.Payload())
		order := changes[0].head.compare(last)
		last = changes[0].head
		return order < 0 || order == 0 && last.number == 0
	})
}

func lead(t *testing.T, seed uint64, admit func(*Machine, []byte) error) (log entries, replicas []*Machine) {
	rnd := rand.New(rand.NewPCG(seed, 1))
	replicas = []*Machine{New(), New(), New()}
	var (
		leader, term      = replicas[0], record.Epoch(1)
		network, proposed [][]byte
		lives             []head
	)
	for range 400 {
		switch n := rnd.IntN(40); {
		case n == 0:
			leader, proposed = replicas[rnd.IntN(3)], nil
		case n == 1:
			if m := replicas[rnd.IntN(3)]; m != leader && m.Restore(leader.Snapshot()) != nil {
				t.Fatal("a snapshot is refused")
			}
		case n < 4:
			term += record.Epoch(rnd.IntN(2))
			network = append(network, OpenFrame(one, leader.Query(Last{one}).(Life).Next(term-record.Epoch(rnd.IntN(2))), 7))
		case n < 14 && len(lives) > 0:
			h := &lives[max(len(lives)-1-rnd.IntN(2), 0)]
			h.number++
			words := fmt.Sprintf("k%d=%d k%d", rnd.IntN(9), h.number, rnd.IntN(9))
			network = append(network, saveOf(t, one, h.Life, h.number, rowsOf(words)))
		case n < 30 && len(network) > 0:
			if frame := network[max(len(network)-1-rnd.IntN(4), 0)]; admit(leader, frame) == nil {
				proposed = append(proposed, frame)
			}
		case len(proposed) > 0:
			log.add(proposed[0])
			for _, m := range replicas {
				apply(m, proposed[0])
			}
			if changes, _ := decode(proposed[0][state.FrameRoom:]); changes[0].head.number == 0 {
				lives = append(lives, changes[0].head)
			}
			proposed = proposed[1:]
		}
	}
	return log, replicas
}
