package engine

import (
	"bytes"
	"os"
	"runtime"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/tests/integration"
)

// storeOfLargeEntries has one log of so many entries, each of which is filled with its index.
func storeOfLargeEntries(tb testing.TB, entries uint64, size int) *Store {
	tb.Helper()
	s, err := Open(Options{Dir: tb.TempDir(), BallastBytes: -1})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = s.Close() }) // only reads are looked at
	w := state.Write{Replica: 1, By: 1, Sync: true}
	for i := range entries {
		e := state.Entry{Index: i + 1, Term: 1, Type: state.EntryRecords, Base: record.Offset(i), Last: record.Offset(i),
			Frame: bytes.Repeat([]byte{byte(i + 1)}, size)}
		e.Seal()
		if w.Entries = append(w.Entries, e); len(w.Entries) < 16 && i+1 < entries {
			continue
		}
		w.Tail = state.Tail{First: 1, Last: i + 1, LastTerm: 1, Term: 1, Commit: i + 1}
		done := make(chan error, 1)
		s.Append(state.ClassLong, w, func(err error) { done <- err })
		if err := <-done; err != nil {
			tb.Fatal(err)
		}
		w.Entries = nil
	}
	return s
}

// overBorder borrows an entry that stands in two blocks, and returns them.
func overBorder(t *testing.T, s *Store, loan *state.Loan) (e state.Entry, blocks [2]*block) {
	t.Helper()
	// Not left to the read-ahead, which may come too late, or not at all for what the page cache has.
	frames := s.classes[state.ClassLong].active.b.(*frameBucket).frames
	for !s.blocks.ask(frames, 0, 2, func() bool { return true }) {
		runtime.Gosched()
	}
	for i := uint64(1); i <= 16; i++ {
		loan.Release()
		got, err := s.Lend(1, i, i+1, 1, nil, loan)
		if err != nil {
			t.Fatal(err)
		}
		if held := loan.Holds(); len(held) == 2 {
			blocks[0], _ = held[0].(*block)
			blocks[1], _ = held[1].(*block)
			if blocks[0] != nil && blocks[1] != nil {
				return got[0], blocks
			}
		}
	}
	t.Fatal("no entry is lent from two blocks")
	return e, blocks
}

// Goal: a frame is verified once where it stands, and a proof holds for that frame alone. Method: change lent memory,
// which nobody else does; the second reader does not look, but one of a copy, or of a frame at another place, does.
func TestVerifiedOnce(t *testing.T) {
	t.Parallel()
	s := storeOfLargeEntries(t, 16, 300<<10)
	var first, second state.Loan
	defer first.Release()
	defer second.Release()
	e, _ := overBorder(t, s, &first)
	e.Frame[len(e.Frame)-1] ^= 1
	if got, err := s.Lend(1, e.Index, e.Index+1, 1, nil, &second); err != nil || &got[0].Frame[0] != &e.Frame[0] {
		t.Errorf("the second reader does not get what the first has verified: %v", err)
	}
	if _, err := openHeld(bytes.Clone(e.Frame), first.Holds()); err == nil {
		t.Error("a copy is not verified")
	}
	if _, err := openHeld(e.Frame, first.Holds()[:1]); err == nil {
		t.Error("the proof of one block counts for two")
	}
	copy(e.Frame[8:], e.Frame[:state.FrameRoom])
	moved := s.blocks.places.memory(first.Holds()[0].(*block).place, 0, 2*blockBytes)
	moved = moved[address(e.Frame)-address(moved)+8:][:len(e.Frame)]
	if _, err := openHeld(moved, first.Holds()); err == nil {
		t.Error("the proof of a frame counts for one beside it")
	}
}

// Goal: what was verified before counts for nothing when it comes from the disk again, and damage is told to every
// reader. Method: borrow an entry of two blocks, flip a bit of it on the disk, let the block with that bit go or both of
// them, and borrow it three times.
func TestDamageAfterProof(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	for name, gone := range map[string][]int{"first": {0}, "second": {1}, "both": {1, 0}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := storeOfLargeEntries(t, 16, 300<<10)
			var loan state.Loan
			defer loan.Release()
			e, blocks := overBorder(t, s, &loan)
			loan.Release()
			f, err := os.OpenFile(blocks[0].id.file.name, os.O_WRONLY, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			if _, err := f.WriteAt([]byte{byte(e.Index) ^ 1}, blocks[1].id.n*blockBytes-1+int64(gone[0])); err != nil {
				t.Fatal(err)
			}
			for _, i := range gone {
				s.blocks.forget(blocks[i])
			}
			for !s.blocks.ask(blocks[0].id.file, blocks[0].id.n, blocks[1].id.n+1, func() bool { return true }) {
				runtime.Gosched() // too many are on their way
			}
			for reader := range 3 {
				got, err := s.Lend(1, e.Index, e.Index+1, 1, nil, &loan)
				if len(got) != 0 || fault.CodeOf(err) != fault.CorruptRecord {
					t.Errorf("reader %d gets %d entries and %v", reader, len(got), err)
				}
				loan.Release()
			}
		})
	}
}
