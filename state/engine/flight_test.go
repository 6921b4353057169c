package engine

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
)

// heldFlight is a store whose log has one durable entry, a second one whose sync waits for the test, and a third one that was
// written after it.
type heldFlight struct {
	*Store
	c       *class
	last    uint64
	durable uint64 // the group of the first entry
	end     int64  // of that one in the frame file
	release func(error)
	heard   chan heard
}

// heard is what a writer was told, and which group was durable then.
type heard struct {
	index, durable uint64
	err            error
}

func holdFlight(t *testing.T) *heldFlight {
	t.Helper()
	h := &heldFlight{heard: make(chan heard, 16)}
	faults, began, release := holdFirstSync()
	h.release = release
	var err error
	if h.Store, err = Open(Options{Dir: t.TempDir(), BallastBytes: -1, Faults: faults}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.release(nil); _ = h.Close() }) // a fenced store closes with its error
	h.c = h.classes[state.ClassLong]
	appended(t, h.Store, state.ClassLong, looseWrite(1, &h.last, 100, 0))
	b := h.c.active.b.(*frameBucket)
	h.durable, h.end = h.c.durable.Load(), b.frames.end
	puts, written := 0, make(chan struct{})
	h.c.onCommitter(func() {
		h.c.active.b = toldPuts{b, func() {
			if puts++; puts == 2 {
				close(written)
			}
		}}
	})()
	h.send(overlapBytes)
	<-began
	h.send(overlapBytes)
	<-written
	return h
}

// toldPuts is a bucket that tells when a group has been put.
type toldPuts struct {
	bucket
	tell func()
}

func (b toldPuts) put(rows []row) error {
	defer b.tell()
	return b.bucket.put(rows)
}

func (h *heldFlight) send(size int) {
	w := looseWrite(1, &h.last, size, 0)
	h.Append(state.ClassLong, w, func(err error) { h.heard <- heard{w.Tail.Last, h.c.durable.Load(), err} })
}

// Goal: a large group is written while the one before is synced, and yet every writer hears in its order, and only of what is
// durable. Method: hold the first sync until the second group is written; a small write and a barrier follow.
func TestGroupsOverlap(t *testing.T) {
	t.Parallel()
	h := holdFlight(t)
	h.send(100)
	h.Barrier(1, 0, func(err error) { h.heard <- heard{h.last + 1, h.c.durable.Load(), err} })
	if len(h.heard) > 0 {
		t.Fatalf("heard while the sync is held: %+v", <-h.heard)
	}
	h.release(nil)
	for index := uint64(2); index <= h.last+1; index++ {
		want := heard{index: index, durable: h.durable + min(index, h.last) - 1}
		if got := <-h.heard; got != want {
			t.Fatalf("heard %+v, want %+v", got, want)
		}
	}
	if got := logOf(t, h.Store, 1); got != h.last {
		t.Errorf("the log ends at %d, want %d", got, h.last)
	}
}

// Goal: a sync that fails takes the group after it along, whose own sync would succeed. Method: fail the held one.
func TestFailedFlightFailsTheNext(t *testing.T) {
	t.Parallel()
	h := holdFlight(t)
	h.release(errors.New("the disk is gone"))
	for range 2 {
		if got := <-h.heard; fault.CodeOf(got.err) != fault.StorageError || got.durable != h.durable {
			t.Errorf("heard %+v; group %d is the last durable one", got, h.durable)
		}
	}
}

// Goal: a power cut that tears the first of two groups in flight and leaves the second one whole is no damage, and nothing is
// left of the second one that could come back after new groups. Method: tear a copy at the group's front, or in its value.
func TestPowerCutBetweenTwoGroups(t *testing.T) {
	t.Parallel()
	h := holdFlight(t)
	for _, torn := range []int64{0, 64 << 10} {
		dir := copyDir(t, h.o.Dir)
		name := filepath.Join(dir, state.ClassLong.String(), h.c.active.id.String(), framesName)
		tear(t, name, h.end+torn)
		s, err := Open(Options{Dir: dir, BallastBytes: -1})
		if err != nil {
			t.Fatal(err)
		}
		if last, lost := logOf(t, s, 1), s.Damaged(); last != 1 || len(lost) > 0 {
			t.Errorf("torn at %d: the log ends at %d, want 1; damage: %+v", torn, last, lost)
		}
		left, err := os.ReadFile(name)
		if err := errors.Join(err, s.Close()); err != nil {
			t.Fatal(err)
		}
		if slices.Max(left[h.end:]) != 0 {
			t.Errorf("torn at %d: something stands behind the last group that counts", torn)
		}
	}
}

// Goal: a flipped bit in a group that overlapped with another is damage and no torn end: it costs that entry, is found, and what
// was acknowledged after it stays. Method: kill the store after one more group; flip bits in fronts and values of a copy.
func TestFlippedBitsInOverlappedGroups(t *testing.T) {
	t.Parallel()
	h := holdFlight(t)
	h.release(nil)
	h.send(100)
	for range 3 {
		if got := <-h.heard; got.err != nil {
			t.Fatal(got.err)
		}
	}
	frames := filepath.Join(state.ClassLong.String(), h.c.active.id.String(), framesName)
	b, err := os.ReadFile(filepath.Join(h.o.Dir, frames))
	if err != nil {
		t.Fatal(err)
	}
	at := h.end
	for index := uint64(2); index <= 3; index++ {
		g, ok := readGroupHead(b[at:], binary.BigEndian.Uint64(b[at+groupAtNonce:]), at)
		if !ok {
			t.Fatalf("no group stands at %d", at)
		}
		for _, flip := range []int64{groupAtLength + 5, g.front - 1, g.length / 2} {
			dir, flipped := copyDir(t, h.o.Dir), slices.Clone(b)
			flipped[at+flip] ^= 0x10
			if err := os.WriteFile(filepath.Join(dir, frames), flipped, 0o600); err != nil {
				t.Fatal(err)
			}
			if lost := unreadable(t, dir, h.last); !slices.Equal(lost, []uint64{index}) {
				t.Errorf("byte %d of the group of entry %d: entries %v cannot be read", flip, index, lost)
			}
		}
		at += g.length
	}
}

// unreadable opens a store whose log has to end with last, and returns the entries that it says are damaged.
func unreadable(t *testing.T, dir string, last uint64) (lost []uint64) {
	t.Helper()
	s, err := Open(Options{Dir: dir, BallastBytes: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if tail, _, err := s.Load(1); err != nil || tail.Last != last {
		t.Fatalf("the log ends at %d, want %d; %v", tail.Last, last, err)
	}
	for i := uint64(1); i <= last; i++ {
		if _, err := s.Entries(1, i, i+1, 1, nil); fault.CodeOf(err) == fault.CorruptRecord {
			lost = append(lost, i)
		} else if err != nil {
			t.Fatal(err)
		}
	}
	return lost
}

// tear makes a sector of a file look as if it had never been written.
func tear(t *testing.T, name string, at int64) {
	t.Helper()
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt(make([]byte, 512), at)
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}
