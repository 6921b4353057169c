package remotelog

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
)

// Goal: reads and searches equal a walk over the records. Method: seeded logs with gaps, empty segments, nested pages and a trimmed
// front, in a memory of eight chunks.
func TestReadsAndSearchesMatchTheRecords(t *testing.T) {
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, seed, Config{MemoryBytes: 8 * testChunkBytes}, 9, 1, 0, 20, 3, 3, 14, 0, 0, 7, 12, 5)
			earliest := record.Offset(f.rng.IntN(150))
			entries := slices.Concat(f.fold(f.fold(f.segments[:7])), f.segments[7:])
			f.publish(earliest, f.batches[len(f.batches)-1-f.rng.IntN(9)].BaseOffset(), entries)
			check(t, f.scan(earliest+record.Offset(f.rng.IntN(9)), 1+f.rng.IntN(3*testChunkBytes)))

			f.publish(earliest, f.end, entries)
			records, none := slices.DeleteFunc(f.records, func(m Match) bool { return m.Offset < earliest }), Match{-1, -1}
			expect := func(s *Search, want Match) {
				t.Helper()
				if err := settle(s.Step); err != nil || s.Match != want {
					t.Fatalf("seed %d: found %v, want %v (%v)", seed, s.Match, want, err)
				}
			}
			for ms := int64(0); ms < 400; ms += 13 {
				want := none
				if i := slices.IndexFunc(records, func(m Match) bool { return m.TimestampMs >= ms }); i >= 0 {
					want = records[i]
				}
				expect(f.SeekTime(f.log(), ms, none), want)
			}
			top := slices.MaxFunc(records, func(a, b Match) int { return cmp.Compare(a.TimestampMs, b.TimestampMs) })
			expect(f.MaxTime(f.log(), none), top)
			expect(f.MaxTime(f.log(), Match{f.end, top.TimestampMs}), top)
			expect(f.MaxTime(f.log(), Match{f.end, top.TimestampMs + 1}), Match{f.end, top.TimestampMs + 1})
		})
	}
}

// Goal: a scan keeps many requests in flight, also across small segments, and repeats none; a look-up reads nothing ahead. Method: count
// requests, and round trips in fake time.
func TestReadAhead(t *testing.T) {
	const roundTrip, chunks = 30 * time.Millisecond, 512
	for _, perSegment := range []int{64, 4, 1} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, 1, Config{}, slices.Repeat([]int{4 * perSegment}, chunks/perSegment)...)
			f.store.SetHook(func(ctx context.Context, _, _ string) error { return backoff.Sleep(ctx, roundTrip) })
			_, err := f.read(0, 1)
			if pass(time.Second); err != nil || f.store.Requests("get") != 2 {
				t.Fatalf("a look-up took %d requests (%v)", f.store.Requests("get"), err)
			}
			began := time.Now()
			check(t, f.scan(0, testChunkBytes))
			requests, trips := f.store.Requests("get"), int(time.Since(began)/roundTrip)
			size, _ := tiered.SizeOf(f.segments)
			parts, fewest := chunks+len(f.segments), chunks/min(perSegment, maxRunChunks)+len(f.segments)
			if f.Stats().Bytes != size || requests > fewest*5/4 || parts < trips*maxWindow/2 {
				t.Errorf("%d chunks a segment: %d requests in %d round trips", perSegment, requests, trips)
			}
		})
	}
}

// Goal: a damaged or missing object ends a scan with an error that names it, until it is repaired. Method: each kind of part.
func TestDamageIsNamed(t *testing.T) {
	for _, kind := range []string{"chunk", "footer", "page", "missing", "swapped"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, 1, Config{}, 12, 12, 12, 12, 12)
			pages, key := f.fold(f.segments), f.segments[3].Key()
			if f.publish(0, f.end, pages); kind == "page" {
				key = pages[1].Key()
			}
			check(t, f.store.Copy(t.Context(), "intact", &f.store, key))
			switch kind {
			case "chunk":
				f.store.Damage(key, testChunkBytes+100)
			case "missing":
				check(t, f.store.Delete(t.Context(), key))
			case "swapped":
				check(t, f.store.Copy(t.Context(), key, &f.store, f.segments[0].Key()))
			default:
				f.store.Damage(key, -40)
			}
			for range 2 {
				if err := f.scan(0, 1<<20); fault.CodeOf(err) != fault.CorruptRecord || !strings.Contains(err.Error(), key) {
					t.Fatalf("%s: %v", kind, err)
				}
				pass(time.Minute)
			}
			if all := f.Failures(); len(all) != 1 || !all[0].Damage || all[0].Key != key {
				t.Fatalf("%s: failures %v", kind, all)
			}
			check(t, f.store.Copy(t.Context(), key, &f.store, "intact"))
			if pass(2 * probeInterval); len(f.Failures()) > 0 {
				t.Fatalf("%s: after the repair: %v", kind, f.Failures())
			}
			check(t, f.scan(0, 1<<20))
		})
	}
}

// Goal: a store that fails or hangs is a retriable error with few requests, and no damage. Method: a reader that retries at once, for
// ten minutes of fake time.
func TestOutage(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, 1, Config{}, 12)
			if f.store.SetDown(true); hangs {
				f.store.SetHook(func(ctx context.Context, _, _ string) error { return backoff.Sleep(ctx, time.Hour) })
			}
			for began := time.Now(); time.Since(began) < 10*time.Minute; {
				if _, err := f.read(0, 1); fault.CodeOf(err) != fault.StorageError || !strings.Contains(err.Error(), f.segments[0].Key()) {
					t.Fatal(err)
				}
			}
			if all := f.Failures(); len(all) != 1 || all[0].Damage || f.store.Requests("get") > 610 {
				t.Fatalf("%d requests, failures %v", f.store.Requests("get"), all)
			}
			f.store.SetDown(false)
			if pass(2 * probeInterval); len(f.Failures()) > 0 {
				t.Fatalf("after the outage: %v", f.Failures())
			}
			check(t, f.scan(0, 1<<20))
		})
	}
}

// Goal: an object that retention deletes during its load is no damage. Method: the request itself trims the log.
func TestDeletionDuringALoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, Config{}, 4, 4)
		f.store.SetHook(func(_ context.Context, _, key string) error {
			f.publish(f.segments[1].Base, f.end, f.segments)
			return objectstore.NotFound(key)
		})
		search := f.SeekTime(f.log(), 0, Match{-1, -1})
		if <-search.Step().Load.ended.Done(); !search.Outdated() || len(f.Failures()) > 0 {
			t.Fatalf("outdated: %t, failures %v", search.Outdated(), f.Failures())
		}
	})
}
