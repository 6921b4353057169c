package archive

import (
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// oddStore is a bucket with incomplete listings, a lock, or archived objects.
type oddStore struct {
	objectstoretest.Memory
	omit     func(key string) bool
	locked   func(key string) bool
	archived sync.Map
}

// Keys leaves out the records of runs and the successors of the recent ids.
func (s *oddStore) Keys() []string {
	return slices.DeleteFunc(s.Memory.Keys(), func(k string) bool { return runPattern.MatchString(k) || strings.HasPrefix(k, "recent-") })
}

func everyKey(string) bool { return true }

func (s *oddStore) List(ctx context.Context, prefix string) iter.Seq2[objectstore.Object, error] {
	return func(yield func(objectstore.Object, error) bool) {
		for o, err := range s.Memory.List(ctx, prefix) {
			if _, o.Archived = s.archived.Load(o.Key); (s.omit == nil || !s.omit(o.Key)) && !yield(o, err) {
				return
			}
		}
	}
}

func (s *oddStore) Get(ctx context.Context, key string, offset int64, into []byte) error {
	if _, archived := s.archived.Load(key); archived {
		return objectstore.ErrArchived
	}
	return s.Memory.Get(ctx, key, offset, into)
}

func (s *oddStore) denies(ctx context.Context, key string) bool {
	_, err := s.Stat(ctx, key)
	return err == nil && s.locked != nil && s.locked(key)
}

// Put retries a lost response, as a driver does.
func (s *oddStore) Put(ctx context.Context, key string, write func(io.Writer) error) error {
	if s.denies(ctx, key) {
		return objectstore.ErrDenied
	}
	s.archived.Delete(key)
	err := s.Memory.Put(ctx, key, write)
	if errors.Is(err, objectstoretest.ErrResponseLost) && s.denies(ctx, key) {
		return objectstore.ErrDenied
	}
	return err
}

func (s *oddStore) Delete(ctx context.Context, key string) error {
	if s.denies(ctx, key) {
		return objectstore.ErrDenied
	}
	return s.Memory.Delete(ctx, key)
}

func (s *oddStore) Copy(ctx context.Context, key string, from objectstore.Store, fromKey string) error {
	return objectstore.CopyThrough(ctx, s, key, from, fromKey)
}

// tieredSite is a tiered partition and the location of its backups. It needs fake time.
type tieredSite struct {
	*testing.T
	store  *oddStore
	remote objectstore.Store
	list   tiered.List
}

func newTieredSite(t *testing.T) *tieredSite {
	return &tieredSite{T: t, store: new(oddStore), remote: new(objectstoretest.Memory)}
}

// grow adds a segment of so many batches of one record, in chunks that a default writer would not choose.
func (s *tieredSite) grow(batches, valueBytes int) tiered.Segment {
	added := tiered.Segment{Name: tiered.Name{Dir: "tiered/", Base: s.list.End(), ID: segmentfile.NewID()}}
	added.End = added.Base + record.Offset(batches)
	footer, err := segmentfile.Put(s.Context(), s.remote, added.Key(), func(w *segmentfile.Writer) (segmentfile.Description, error) {
		w.ChunkBytes = 300
		for offset := added.Base; offset < added.End; offset++ {
			check(s, w.Append((&rig{T: s.T}).batch(offset, 1, make([]byte, valueBytes))))
		}
		return segmentfile.Description{ID: added.ID, From: added.Base, To: added.End}, nil
	})
	check(s, err)
	added.Size = footer.Ref("").Size
	s.list.Segments = append(s.list.Segments, added)
	return added
}

func (s *tieredSite) cut() *partition.Cut {
	end := s.list.End()
	return &partition.Cut{View: &segment.View{LogStart: end, HighWatermark: end, Epochs: []segment.EpochStart{{Epoch: 1}}, Remote: &s.list}}
}

func (s *tieredSite) try(u *Upload) (m *Manifest, err error) {
	<-time.After(time.Second)
	u.Store, u.Remote, u.Transfer, u.Cut = s.store, s.remote, NewTransfer(0, nil), s.cut()
	err = WhileBackingUp(s.Context(), s.store, func() { s.Error("it waits for a prune") }, func(ctx context.Context, lease *Lease) error {
		stored, suspect, err := Stored(ctx, s.store, func(record.TopicPartition) bool { return true })
		check(s, err)
		u.Stored, u.Suspect = stored[u.Partition], suspect
		l, err := u.Run(ctx)
		if err != nil {
			return err
		}
		m = manifestOf(s, 1, l)
		m.Missing = l.Holes("t", 0)
		m.Uploaded = u.Transfer.Progress().Bytes
		return Commit(ctx, s.store, lease, m)
	})
	return m, err
}

func (s *tieredSite) backUp() *Manifest {
	s.Helper()
	m, err := s.try(&Upload{})
	check(s, err)
	return m
}

// disjoint makes backups that share no segment.
func (s *tieredSite) disjoint(count int) (all []*Manifest) {
	for range count {
		s.list.Start = s.grow(10, 10).Base
		all = append(all, s.backUp())
	}
	return all
}

func (s *tieredSite) verify(m *Manifest) error {
	return m.Verify(s.Context(), s.store, NewTransfer(0, nil))
}
