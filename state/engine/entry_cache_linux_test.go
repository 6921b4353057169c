package engine

import (
	"bytes"
	"math"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

func testCache(t *testing.T, chunks int64, room func(int64) int64) *entryCache {
	t.Helper()
	c, err := newEntryCache(chunks*chunkBytes, room, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.close)
	return c
}

// resident asks the kernel how much memory the cache has.
func resident(t *testing.T, c *entryCache) int64 {
	t.Helper()
	pages := make([]byte, len(c.memory)/os.Getpagesize())
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(address(c.memory)), uintptr(len(c.memory)), uintptr(unsafe.Pointer(&pages[0])))
	if errno != 0 {
		t.Fatal(errno)
	}
	return int64(bytes.Count(pages, []byte{1}) * os.Getpagesize())
}

func borrowAt(f *cachedFile, at int64, size int, loan *state.Loan) []byte {
	return f.value(stored{at: at, size: size}, loan)
}

// Goal: the limit bounds the pages and twice the heap, and only what is used is taken. Method: the smallest entries, thrice the limit.
func TestEntryCacheBound(t *testing.T) {
	liveHeap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	c, before := testCache(t, 8, nil), liveHeap()
	f, frame := c.file("a"), make([]byte, inlineBelow)
	if f.put(0, frame, fromWrite); resident(t, c) > chunkBytes {
		t.Errorf("one entry takes %d bytes", resident(t, c))
	}
	for at := int64(0); at < 3*c.most; at += inlineBelow {
		f.put(at, frame, fromWrite)
	}
	if used := resident(t, c) + 2*(liveHeap()-before); used > c.most || used < c.most/2 {
		t.Errorf("%d of %d bytes are used", used, c.most)
	}
	c.remove("a")
	if f.put(0, frame, fromWrite); resident(t, c) != 0 || c.heldLocked() != 0 {
		t.Errorf("a removed bucket has %d bytes", resident(t, c))
	}
}

// Goal: an idle cache gives memory back that others need, and takes it again later. Method: fake time, and a room that changes.
func TestEntryCacheYields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var room atomic.Int64
		c := testCache(t, 4, func(int64) int64 { return room.Load() })
		for _, allowed := range []int64{c.most, 2 * chunkBytes, 0, c.most} {
			room.Store(allowed)
			<-time.After(2 * roomInterval)
			synctest.Wait()
			kept := resident(t, c)
			for at := range int64(12) {
				c.file("a").put(at, make([]byte, 1<<20), fromWrite)
			}
			if got := resident(t, c); max(kept, got) > allowed || got < allowed/2 {
				t.Errorf("with room for %d it kept %d, and then has %d", allowed, kept, got)
			}
		}
	})
}

// Goal: lent bytes outlast evictions, their bucket and the cache. Method: goroutines that fill a small cache while they hold loans.
func TestEntryCacheLoans(t *testing.T) {
	t.Parallel()
	const size = 300 << 10
	c := testCache(t, 6, nil)
	frame := func(at int64) []byte { return bytes.Repeat([]byte{byte(at)}, size) }
	var long state.Loan
	c.file("a").put(255, frame(255), fromWrite)
	kept := borrowAt(c.file("a"), 255, size, &long)
	c.remove("a")
	if borrowAt(c.file("a"), 255, size, &long) != nil {
		t.Error("a new bucket has the entries of its namesake")
	}
	var all sync.WaitGroup
	for n := range 3 {
		all.Go(func() {
			for at := range int64(100) {
				var loan state.Loan
				got := borrowAt(c.file("a"), at-5, size, &loan)
				if c.file("a").put(at, frame(at), origin(n%2)); got != nil && !bytes.Equal(got, frame(at-5)) {
					t.Errorf("entry %d has changed", at-5)
				}
				loan.Release()
			}
		})
	}
	all.Wait()
	if c.close(); !bytes.Equal(kept, frame(255)) {
		t.Error("the long loan has changed")
	}
	long.Release()
}

// Goal: one slow client cannot pin the whole cache. Method: borrow a quiet log, which has one small entry in each chunk.
func TestEntryCacheLendsHalf(t *testing.T) {
	t.Parallel()
	const chunks = 7
	c := testCache(t, chunks+1, nil)
	b := &frameBucket{cached: c.file("a")}
	frame := func(n int) []byte { return bytes.Repeat([]byte{byte(n + 1)}, inlineBelow) }
	var wants []wantedValue
	for n := range chunks {
		at := int64(n) * chunkBytes
		b.cached.put(at, frame(n), fromWrite)
		b.cached.put(at+inlineBelow, make([]byte, chunkBytes-inlineBelow), fromWrite)
		wants = append(wants, wantedValue{at: at, size: inlineBelow})
	}
	var loan state.Loan
	defer loan.Release()
	b.lendCached(wants, &loan)
	if c.remove("a"); resident(t, c) != c.most/lentPart {
		t.Errorf("the loan keeps %d of %d bytes", resident(t, c), c.most)
	}
	for n, w := range wants {
		if !bytes.Equal(w.small, frame(n)) {
			t.Errorf("entry %d is wrong", n)
		}
	}
}

// Goal: the committer does not wait while the cache frees memory. Method: hand over a group while the cache is locked.
func TestEntryCacheLetsWritesPass(t *testing.T) {
	t.Parallel()
	c, group := testCache(t, leastChunks, nil), newTxn(1)
	b := &frameBucket{cached: c.file("a")}
	group.replicas[1] = &staging{}
	group.add(group.key(1, kindEntry, 1), make([]byte, inlineBelow))
	c.mu.Lock()
	defer c.mu.Unlock()
	done := make(chan struct{})
	go func() { b.cacheGroup(group); close(done) }()
	select {
	case <-done:
	case <-time.After(10 * time.Second):
		t.Error("the committer waits for the cache")
	}
}

// Goal: one replay reuses its memory, and what is read again stays. Method: three readers go through 24 entries of 1 MiB.
func TestEntryCacheKeepsWhatIsReadAgain(t *testing.T) {
	t.Parallel()
	c, frame := testCache(t, 16, nil), make([]byte, 1<<20)
	f := c.file("a")
	for reader := range 3 {
		missed := 0
		for i := range 24 {
			for _, w := range f.appendMissing(nil, 1, []wantedValue{{index: uint64(i + 1), at: int64(i), size: len(frame)}}) {
				f.put(w.at, frame, w.origin)
				missed++
			}
			var loan state.Loan
			borrowAt(f, int64(i), len(frame), &loan)
			loan.Release()
		}
		if reader == 0 && resident(t, c) > chunkBytes || reader == 2 && missed > 0 {
			t.Errorf("reader %d misses %d entries, and leaves %d bytes", reader, missed, resident(t, c))
		}
	}
}

const (
	mixedLogs    = 6
	mixedEntries = 20
	mixedBytes   = 20 << 10
)

// mixedStore has logs whose entries take turns in one file. Only those of log 1 are written with Cache.
func mixedStore(t *testing.T) (*Store, *frameFile) {
	t.Helper()
	s, err := Open(Options{Dir: t.TempDir(), BallastBytes: -1, EntryCache: 64 << 20, Faults: &Faults{NoSync: true}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() }) // only reads are looked at
	for i := range uint64(mixedEntries * mixedLogs) {
		id, index := record.ReplicaID(i%mixedLogs+1), i/mixedLogs+1
		e := state.Entry{Index: index, Term: 1, Type: state.EntryRecords, Base: record.Offset(index - 1), Last: record.Offset(index - 1),
			Frame: bytes.Repeat([]byte{byte(id)}, mixedBytes)}
		e.Seal()
		done := make(chan error, 1)
		s.Append(state.ClassLong, state.Write{
			Replica: id, By: 1, Sync: true, Cache: id == 1, Entries: []state.Entry{e},
			Tail: state.Tail{First: 1, Last: index, LastTerm: 1, Term: 1, Commit: index},
		}, func(err error) { done <- err })
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		s.FillCache()
	}
	return s, s.classes[state.ClassLong].active.b.(*frameBucket).frames
}

// readMixed borrows a whole log, and counts the entries that come from the entry cache.
func readMixed(t *testing.T, s *Store, id record.ReplicaID) (cached int, err error) {
	t.Helper()
	var loan state.Loan
	defer loan.Release()
	got, err := s.Lend(id, 1, math.MaxUint64, 1<<20, nil, &loan)
	for _, e := range got {
		if _, err := state.OpenFrame(e.Frame); err != nil || e.Payload()[0] != byte(id) {
			t.Errorf("entry %d of log %d is wrong: %v", e.Index, id, err)
		}
		if s.cache.holds(e.Frame) {
			cached++
		}
	}
	return cached, err
}

func prefetchMixed(s *Store, maxBytes int, ids ...record.ReplicaID) {
	var reads []state.PlannedRead
	for _, id := range ids {
		reads = append(reads, state.PlannedRead{Replica: id, Before: math.MaxUint64, MaxBytes: 1 << 20})
	}
	s.Prefetch(reads, maxBytes)
}

// Goal: a leader's writes and prefetched logs come from memory, and no others. Method: a fetch with room for two of its three logs.
func TestPrefetch(t *testing.T) {
	t.Parallel()
	s, _ := mixedStore(t)
	prefetchMixed(s, 2*mixedEntries*mixedBytes, 3, 2, 4)
	for id, want := range map[record.ReplicaID]int{1: mixedEntries, 2: mixedEntries, 3: mixedEntries, 4: 0, 5: 0} {
		if cached, err := readMixed(t, s, id); cached != want || err != nil {
			t.Errorf("log %d: %d entries are cached, want %d: %v", id, cached, want, err)
		}
	}
}

// Goal: damage is not prefetched, and once it is known no cached copy hides more of it. Method: overwrite entries of all logs, and let
// a reader, a scrub or Verify find that.
func TestEntryCacheAndDamage(t *testing.T) {
	t.Parallel()
	for _, by := range []string{"reader", "scrub", "Verify"} {
		s, frames := mixedStore(t)
		if _, err := frames.w.WriteAt(alignedMemory(256<<10, frameBlock), 1<<20); err != nil {
			t.Fatal(err)
		}
		var found error
		switch prefetchMixed(s, 1<<20, 2, 3); by {
		case "reader":
			_, found = readMixed(t, s, 2)
		case "scrub":
			_, found = s.Uncached().Entries(1, 1, math.MaxUint64, 1<<20, nil)
		default:
			if err := s.Verify(t.Context(), func(f Finding) { found = f.Err }); err != nil {
				t.Fatal(err)
			}
		}
		if fault.CodeOf(found) != fault.CorruptRecord {
			t.Errorf("%s finds %v", by, found)
		}
		if _, err := readMixed(t, s, 1); fault.CodeOf(err) != fault.CorruptRecord {
			t.Errorf("found by %s; the cached log gives %v", by, err)
		}
	}
}

// Goal: neighbours of different logs are read together and in file order, without the gaps. Method: two logs, one after the other.
func TestStretches(t *testing.T) {
	var wants []wantedValue
	for _, at := range []int64{5000, 1 << 20, 15_000, 1<<20 + 10_000} {
		wants = append(wants, wantedValue{at: at, size: 10_000})
	}
	got, _ := stretchesOf(wants)
	if len(got) != 2 || got[0].at != frameBlock || got[0].end != 7*frameBlock || got[1].at != 1<<20 || len(got[1].wants) != 2 {
		t.Errorf("%+v", got)
	}
}

// Goal: the page cache is asked only for what was read through it. Method: a probe must not bring the bytes there by itself.
func TestProbeReadsNothing(t *testing.T) {
	t.Parallel()
	_, f := mixedStore(t)
	b := make([]byte, mixedBytes)
	for range 10_000 {
		if f.readCached(b, 1<<20) && !f.past.ended() {
			t.Fatal("bytes that nobody has read are found")
		}
	}
	if err := f.read(b, 1<<20); err != nil || f.readCached(b, 1<<20) != readCached(f.r, b, 1<<20) {
		t.Errorf("bytes that were read are not looked for: %v", err)
	}
}
