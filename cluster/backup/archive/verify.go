package archive

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// CheckPresent names the first segment that is missing, archived, of another size, or known to be damaged. It lists the location, and
// reads only the segments that this puts in doubt.
func (m *Manifest) CheckPresent(ctx context.Context, store objectstore.Store) error {
	v, err := takeInventory(ctx, store)
	if err != nil {
		return err
	}
	return v.check(ctx, m.Refs())
}

// Verify reads every byte of a backup. Its error joins one for each missing, archived or damaged object. It marks those if it may
// write to the location, so that no later backup reuses them.
func (m *Manifest) Verify(ctx context.Context, store objectstore.Store, t *Transfer) error {
	var mu sync.Mutex
	var damage []error
	var jobs []Job
	for name, logs := range m.Topics {
		for n, l := range logs {
			jobs = append(jobs, func(ctx context.Context) error {
				for _, s := range l.objects() {
					ref := s.Ref(PartitionOf(m.Table.Topics[name], n))
					if err := confirmSegment(ctx, store, ref, t); unreadable(err) {
						_ = mark(ctx, store, ref.Key) // the caller may have read access only; a full backup needs no mark
						mu.Lock()
						damage = append(damage, fmt.Errorf("%s/%d: %w", name, n, err))
						mu.Unlock()
					} else if err != nil {
						return err
					}
				}
				return nil
			})
		}
	}
	err := t.Run(ctx, jobs)
	slices.SortFunc(damage, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return errors.Join(append(damage, err)...)
}

// unreadable reports whether an error is about the object, and not about the request.
func unreadable(err error) bool {
	return errors.Is(err, objectstore.ErrDamaged) || errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrArchived)
}

// MessageOf returns the text of an error without its hint.
func MessageOf(err error) string {
	if e, ok := errors.AsType[*fault.Error](err); ok {
		return strings.TrimSuffix(err.Error(), "; "+e.Hint)
	}
	return err.Error()
}

// mark keeps later backups from reusing a segment. A missing one needs no mark.
func mark(ctx context.Context, store objectstore.Store, key string) error {
	if _, err := store.Stat(ctx, key); errors.Is(err, objectstore.ErrNotFound) {
		return nil
	}
	return PutOnce(ctx, store, markKey(key), []byte(key))
}

// confirmSegment reads a segment twice before it calls it unreadable, because a response can be wrong while the object is right.
func confirmSegment(ctx context.Context, store objectstore.Store, ref segmentfile.Ref, t *Transfer) error {
	if err := verifySegment(ctx, store, ref, t); !unreadable(err) {
		return err
	}
	return verifySegment(ctx, store, ref, t)
}

func verifySegment(ctx context.Context, store objectstore.Store, ref segmentfile.Ref, t *Transfer) error {
	return readSegment(ctx, store, ref, t, func([]byte) error { return nil })
}

// readSegment passes the verified batches of a segment to take, which must not keep them.
func readSegment(ctx context.Context, store objectstore.Store, ref segmentfile.Ref, t *Transfer, take func([]byte) error) error {
	reader, err := segmentfile.Open(ctx, store, ref)
	if err != nil {
		return err
	}
	for batches, err := range borrowAll(ctx, reader) {
		if err == nil {
			err = t.Add(ctx, int64(len(batches)))
		}
		if err == nil {
			err = take(batches)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

var requestBuffers = sync.Pool{New: func() any { return new([]byte) }}

// borrowAll is Reader.All with one buffer, so each slice is valid only until the next.
func borrowAll(ctx context.Context, r *segmentfile.Reader) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		buffer := requestBuffers.Get().(*[]byte)
		defer requestBuffers.Put(buffer)
		for from, to := 0, 0; from < len(r.Chunks); from = to {
			for to < len(r.Chunks) && r.Chunks[to].Position-r.Chunks[from].Position < requestBytes {
				to++
			}
			var err error
			if *buffer, err = r.ReadChunks(ctx, from, to, *buffer); !yield(*buffer, err) || err != nil {
				return
			}
		}
	}
}
