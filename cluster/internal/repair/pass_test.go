package repair

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine"
)

const batchBytes = record.HeaderSize + 100

// history returns n entries from index 2 on, each with three batches of one offset.
func history(n int) (entries []state.Entry) {
	for i := range n {
		e := state.Entry{Index: uint64(i + 2), Term: 1, Type: state.EntryRecords, Base: record.Offset(3 * i), Last: record.Offset(3*i + 2)}
		e.Frame = make([]byte, state.FrameRoom)
		for o := e.Base; o <= e.Last; o++ {
			b := fmt.Appendf(appendEmpty(nil, o, 1), "%100d", o)
			binary.BigEndian.PutUint32(b[8:], batchBytes-12)
			b[record.HeaderSize-1] = 1 // the count
			binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
			e.Frame = append(e.Frame, b...)
		}
		e.Seal()
		entries = append(entries, e)
	}
	return entries
}

// spoiled changes one byte of the batch of each offset.
func spoiled(entries []state.Entry, at int, offsets ...int) []state.Entry {
	entries = slices.Clone(entries)
	for _, o := range offsets {
		e := &entries[o/3]
		e.Frame = bytes.Clone(e.Frame)
		e.Frame[state.FrameRoom+o%3*batchBytes+at] ^= 0x40
	}
	return entries
}

// stored puts logs into one store, where they share several buckets.
func stored(t *testing.T, logs ...[]state.Entry) []Stopped {
	return storedWith(t, engine.Options{BucketBytes: 16 << 10}, logs...)
}

func storedWith(t *testing.T, o engine.Options, logs ...[]state.Entry) (all []Stopped) {
	m, dir := engine.NewMemory(o), t.TempDir()
	t.Cleanup(func() { _ = m.Close() })
	for n := range logs {
		id := record.ReplicaID(n + 1)
		all = append(all, Stopped{Log{m.Store, id}, Folder(dir, "t", 0, id)})
	}
	for i := range slices.MaxFunc(logs, func(a, b []state.Entry) int { return len(a) - len(b) }) {
		for n, entries := range logs {
			if i >= len(entries) {
				continue
			}
			tail, rows := partition.Founding(1, 1, []record.ReplicaID{1, 2, 3}, nil, nil)
			tail.Last = entries[i].Through()
			w := state.Write{Replica: all[n].ID, By: 1, Tail: tail, Carried: rows, Entries: entries[i : i+1], Sync: true}
			m.Append(state.ClassLong, w, func(err error) { check(t, err) })
			m.Flush()
		}
	}
	return all
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// consolidate makes the first log intact, and returns its entries.
func consolidate(t *testing.T, all []Stopped) (c *Consolidation, folders []string, entries []state.Entry) {
	t.Helper()
	c, err := Plan(t.Context(), all, 0)
	check(t, err)
	folders, err = c.Execute(t.Context())
	check(t, err)
	entries, err = all[0].Store.Entries(all[0].ID, 2, c.Tail.Last+1, 1<<30, nil)
	check(t, err)
	return c, folders, entries
}

func sameFrames(a, b []state.Entry) bool {
	return slices.EqualFunc(a, b, func(x, y state.Entry) bool { return bytes.Equal(x.Frame, y.Frame) })
}

// Goal: a log gets all its bytes back if each batch is intact somewhere, even if no copy of an entry is. Method: from a seed, two
// thirds of the batches are damaged on one of three replicas each. The control has no peers, and must report exactly what it lacks.
func TestDifferentBatches(t *testing.T) {
	for seed := range uint64(10) {
		rng, want := rand.New(rand.NewPCG(seed, 0)), history(20)
		logs := [][]state.Entry{want, want, want}
		for i, o := range rng.Perm(60)[:40] {
			logs[i%3] = spoiled(logs[i%3], rng.IntN(batchBytes), o)
		}
		if c, folders, got := consolidate(t, stored(t, logs...)); !sameFrames(got, want) || len(c.Lost)+len(folders) > 0 {
			t.Fatalf("seed %d: lost %q, set aside %v", seed, c.Lost, folders)
		}
		c, _, got := consolidate(t, stored(t, logs[0]))
		for o := range record.Offset(60) {
			batch := want[o/3].Payload()[o%3*batchBytes:][:batchBytes]
			kept := slices.ContainsFunc(got, func(e state.Entry) bool { return bytes.Contains(e.Frame, batch) })
			if lost := slices.ContainsFunc(c.Lost, func(l Loss) bool { return l.From <= o && (o < l.To || l.Open) }); lost == kept {
				t.Fatalf("seed %d: offset %d is kept: %v; lost are %s", seed, o, kept, c.Lost)
			}
		}
		if sameFrames(got, want) {
			t.Fatalf("seed %d: the control has lost nothing", seed)
		}
	}
}

// Goal: only the batch that is damaged everywhere is given up, and it is on disk afterwards, like the records that only a dropped
// replica had. Method: the same byte in the first, a middle and the last entry of two replicas, of which the dropped one is longer.
func TestSameBatch(t *testing.T) {
	long := spoiled(history(6), 90, 0, 7, 14)
	c, folders, _ := consolidate(t, stored(t, long[:5], long))
	if c.Lost.String() != "offsets 0 to 0, offsets 7 to 7, offsets 14 to 14" || c.End != 15 || len(folders) != 2 {
		t.Fatalf("lost %s, end %d, set aside %v", c.Lost, c.End, folders)
	}
	frame, frameErr := os.ReadFile(filepath.Join(folders[0], "entry-4.damaged"))
	segment, err := os.ReadFile(filepath.Join(folders[1], segmentName))
	if !bytes.Equal(frame, long[2].Frame) || !bytes.HasSuffix(segment, long[5].Payload()) {
		t.Fatalf("not all is set aside: %v", errors.Join(frameErr, err))
	}
}

// Goal: nothing is given up that cannot be set aside. Method: a file stands in the place of the folder.
func TestNoRoomToSetAside(t *testing.T) {
	log, file := stored(t, spoiled(history(3), 90, 4))[0].Log, filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(file, nil, 0o600))
	_, err := Pass{Log: log, GiveUpTo: file}.Run(t.Context())
	if e, _ := log.entry(3); err == nil || e.Frame != nil {
		t.Fatalf("the entry was replaced: %v", err)
	}
}

// Goal: offsets stay consecutive when a peer has compacted the entry, and when a witness has appended after it. Method: both logs.
func TestOffsetsAfterRepair(t *testing.T) {
	h := history(4)
	built := state.Entry{Index: 6, Term: 1, Type: state.EntryControl, Last: -1, Frame: make([]byte, state.FrameRoom)}
	built.Seal()
	c, _, got := consolidate(t, stored(t, append(spoiled(h, 90, 4, 10), built), []state.Entry{state.Compacted(h[0], h[2]), h[3]}))
	for i, e := range got {
		if len(c.Lost) > 0 || len(got) != 5 || e.Base != record.Offset(3*i) || e.Next() != min(e.Base+3, 12) {
			t.Fatalf("entry %d has offsets %d to %d; lost %q", e.Index, e.Base, e.Last, c.Lost)
		}
	}
}

// Goal: a peer's entry is refused if it is of another term, or could bring a record back. Method: a table, for entry 2.
func TestReplacement(t *testing.T) {
	frame, damaged := history(1)[0].Frame, spoiled(history(1), 90, 0)[0].Frame
	for name, c := range map[string]struct {
		term      uint64
		own, peer Copy
		taken     bool
	}{
		"never rewritten":             {1, Copy{}, Copy{}, true},
		"another term":                {2, Copy{}, Copy{}, false},
		"the peer dropped tombstones": {1, Copy{}, Copy{Cleaned: 9, Horizon: 5}, false},
		"but not in this entry":       {1, Copy{Frame: damaged}, Copy{Cleaned: 9, Horizon: 5}, true},
		"the peer has compacted less": {1, Copy{Cleaned: 9}, Copy{Cleaned: 5}, false},
		"both have compacted":         {1, Copy{Cleaned: 7, Horizon: 5}, Copy{Cleaned: 9, Horizon: 5}, true},
		"the peer lacks an erasure":   {1, Copy{LastOrder: 5}, Copy{}, false},
		"the peer has yet to erase":   {1, Copy{LastOrder: 5}, Copy{LastOrder: 5, Erasing: true}, false},
	} {
		c.peer.Frame = frame
		if _, taken := replacement(2, c.term, c.own, []Copy{c.peer}); taken != c.taken {
			t.Errorf("%s: taken is %v", name, taken)
		}
	}
}

// Goal: whatever the damaged bytes are, what replaces them is a valid entry with the gap's offsets. Method: fuzz.
func FuzzDamagedFrames(f *testing.F) {
	h := history(2)
	f.Add(spoiled(h, 90, 3)[1].Frame, spoiled(h, 9, 4)[1].Frame)
	f.Fuzz(func(t *testing.T, a, b []byte) {
		replacement(3, 1, Copy{Frame: a}, []Copy{{Frame: b}})
		e, lost := standIn(a, h[0], 3, 1, gap{first: 3, last: 3, end: 6, exact: true})
		if got, err := state.OpenFrame(e.Frame); err != nil || got.Base < 3 || got.Next() != 6 || len(lost) == 0 {
			t.Fatalf("%+v, %v, %v", got, lost, err)
		}
	})
}
