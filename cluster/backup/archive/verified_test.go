package archive

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
	"github.com/millstream-io/millstream/tests/integration"
)

// Goal: a damaged tiered segment neither counts nor replaces a good copy. Method: damage one after a backup, and one before.
func TestDamagedTieredSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTieredSite(t)
		copied, first := s.grow(10, 10), s.backUp()
		fails := func(key string, u *Upload) {
			s.remote.(*objectstoretest.Memory).Damage(key, 400)
			if _, err := s.try(u); !errors.Is(err, fault.CorruptRecord) || !strings.Contains(err.Error(), key) || len(s.store.Keys()) != 4 {
				t.Fatalf("%v; the location has %q", err, s.store.Keys())
			}
			check(t, s.verify(first))
		}
		fails(copied.Key(), &Upload{Full: true})
		fails(s.grow(10, 10).Key(), &Upload{})
		s.grow(10, 10)
		u := &Upload{SkipDamage: true}
		m, err := s.try(u)
		if err != nil || len(m.Refs()) != 2 || m.Missing[0].From != 10 || m.Missing[0].To != 20 || s.verify(m) != nil {
			t.Errorf("past the damage: %+v, %v", m, err)
		}
		s.list.Segments, u = s.list.Segments[:1], &Upload{Full: true, SkipDamage: true}
		if m, err := s.try(u); err != nil || len(m.Missing) > 0 {
			t.Errorf("the earlier copy is not used: %v, %+v", err, m)
		}
	})
}

// corruptLog has one entry that cannot be read.
type corruptLog struct {
	state.LogStore
	index uint64
}

func (l corruptLog) Entries(r record.ReplicaID, lo, hi uint64, maxBytes int, dst []state.Entry) ([]state.Entry, error) {
	if lo < l.index {
		hi = min(hi, l.index)
	} else if lo == l.index {
		return nil, fault.New(fault.CorruptRecord, "entry %d", l.index)
	}
	return l.LogStore.Entries(r, lo, hi, maxBytes, dst)
}

// Goal: an upload fails at a damaged entry, or keeps exactly the others. Method: each of three entries.
func TestDamagedLocalSource(t *testing.T) {
	r := newRig(t)
	batches := [][]byte{r.batch(0, 2, nil), r.batch(2, 2, nil), r.batch(4, 2, nil)}
	v := r.download(Log{End: 6, Epochs: []Epoch{{1, 0}, {2, 2}, {3, 4}}, Segments: []Segment{r.segment(Segment{To: 6}, batches...)}})
	for n := range record.Offset(3) {
		index, err := r.logs.Seek(v.Replica, 2*n)
		check(t, err)
		u := Upload{Store: r.store, Logs: corruptLog{r.logs, index}, Transfer: NewTransfer(0, nil), Cut: &partition.Cut{View: v}}
		if _, err := u.Run(t.Context()); !errors.Is(err, fault.CorruptRecord) {
			t.Fatal(err)
		}
		u.SkipDamage = true
		l, err := u.Run(t.Context())
		check(t, err)
		p := r.restorePlan(l)
		unlisted := p.Manifest.validate()
		p.Manifest.Missing = l.Holes("t", 0)
		check(t, errors.Join(p.Manifest.validate(), p.ForCluster(t.Context(), nil)))
		if unlisted == nil || len(p.Missing) != 1 || !slices.Equal(p.Gaps["t"][0], Gaps{{2 * n, 2*n + 2}}) {
			t.Errorf("entry %d: %+v lacks %v", n, l, p.Missing)
		}
	}
}

// scrub runs a whole pass, and returns how many segments it has read.
func (s *tieredSite) scrub(scrub *Scrub) (read int) {
	for check(s, scrub.Survey(s.Context(), time.Now())); scrub.Due(); read++ {
		_, _, err := scrub.Next(s.Context(), time.Now())
		check(s, err)
	}
	check(s, scrub.Survey(s.Context(), time.Now()))
	return read
}

// Goal: a scrub names the backups with an unreadable segment, and the next backup uploads it again, once. That repairs them unless the
// bucket is locked. Method: each kind of loss; in the locked bucket, the response to every write is lost too.
func TestUnreadableSegmentIsNotReused(t *testing.T) {
	for name, spoil := range map[string]func(*oddStore, string){
		"damaged":  func(s *oddStore, key string) { s.Damage(key, 70) },
		"archived": func(s *oddStore, key string) { s.archived.Store(key, true) },
		"missing":  func(s *oddStore, key string) { check(t, s.Memory.Delete(context.Background(), key)) },
	} {
		for _, locked := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				s := newTieredSite(t)
				if locked {
					s.store.locked = everyKey
					s.store.SetHook(func(_ context.Context, operation, _ string) error {
						return map[string]error{"put": objectstoretest.ErrResponseLost}[operation]
					})
				}
				s.grow(10, 10)
				first, _, scrub := s.backUp(), s.backUp(), &Scrub{Store: s.store, Cluster: "c", Every: time.Hour}
				if s.scrub(scrub) != 1 || s.scrub(scrub) != 0 || len(scrub.Unrestorable) > 0 {
					t.Fatalf("intact backups: %+v", scrub)
				}
				spoil(s.store, first.Refs()[0].Key)
				<-time.After(time.Hour)
				if s.scrub(scrub); len(scrub.Unrestorable) != 2 || errors.Is(scrub.Cause, objectstore.ErrArchived) != (name == "archived") {
					t.Fatalf("%s: the scrub finds %+v", name, scrub.Unrestorable)
				}
				check(t, s.verify(s.backUp()))
				s.scrub(scrub)
				repaired, again := !locked || name == "missing", s.backUp()
				if again.Uploaded != 0 || (s.verify(first) == nil) != repaired || (len(scrub.Unrestorable) == 0) != repaired {
					t.Errorf("%s, locked %t: %d bytes more, and %+v", name, locked, again.Uploaded, scrub.Unrestorable)
				}
				full, err := s.try(&Upload{Full: true})
				check(t, err)
				check(t, s.verify(full))
			})
		}
	}
}

// Goal: damage that Verify has found protects an older backup from a prune, and keeps any node from reusing the object. Method: the
// manifest that a node of 0.3.0 would contribute.
func TestVerifyMarksDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTieredSite(t)
		last := s.disjoint(2)[1]
		s.store.Damage(last.Refs()[0].Key, 70)
		found := s.verify(last)
		if p, err := s.prune(1); found == nil || err != nil || len(p.Backups) > 0 {
			t.Errorf("after %v: %+v, %v", found, p, err)
		}
		err := WhileBackingUp(t.Context(), s.store, nil, func(ctx context.Context, l *Lease) error {
			return Commit(ctx, s.store, l, manifestOf(t, 1, last.Topics["t"][0]))
		})
		if !errors.Is(err, objectstore.ErrDamaged) {
			t.Error(err)
		}
	})
}

// heapAtReads notes the largest live heap at any read.
type heapAtReads struct {
	objectstore.Store
	peak uint64
}

func (h *heapAtReads) measure() uint64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	h.peak = max(h.peak, stats.HeapAlloc)
	return stats.HeapAlloc
}

func (h *heapAtReads) Get(ctx context.Context, key string, offset int64, into []byte) error {
	h.measure()
	return h.Store.Get(ctx, key, offset, into)
}

// Goal: a job stays within its share of memory, however large a tiered segment is. Method: 64 MiB in a folder, in each way of copying.
func TestUploadMemory(t *testing.T) {
	integration.Slow(t)
	folder, err := objectstore.Opener{}.Open(t.TempDir())
	check(t, err)
	s := &tieredSite{T: t, remote: folder}
	s.grow(128, 512<<10)
	for _, way := range []string{"copy", "full", "erased"} {
		if way == "erased" {
			s.list.Erasures = []record.Offset{1}
		}
		heap := &heapAtReads{Store: folder}
		before := heap.measure()
		u := Upload{Store: folder, Remote: heap, Transfer: NewTransfer(0, nil), Cut: s.cut(), Full: way == "full"}
		if _, err := u.Run(t.Context()); err != nil || heap.peak-before > jobBytes {
			t.Errorf("%s: %d MiB, %v", way, (heap.peak-before)>>20, err)
		}
	}
}
