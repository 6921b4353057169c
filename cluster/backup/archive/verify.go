package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// CheckPresent names the first segment that is missing or has another size. It only lists the location.
func (m *Manifest) CheckPresent(ctx context.Context, store objectstore.Store) error {
	sizes := map[string]int64{}
	for o, err := range store.List(ctx, dataDir) {
		if err != nil {
			return err
		}
		sizes[o.Key] = o.Size
	}
	for _, ref := range m.Refs() {
		switch size, ok := sizes[ref.Key]; {
		case !ok:
			return objectstore.NotFound(store.URL(ref.Key))
		case size != ref.Size:
			return objectstore.Damaged(store.URL(ref.Key), fmt.Sprintf("it has %d bytes instead of %d", size, ref.Size))
		}
	}
	return nil
}

// Verify reads every byte of a backup. Its error joins one for each missing or damaged object.
func (m *Manifest) Verify(ctx context.Context, store objectstore.Store, t *Transfer) error {
	var mu sync.Mutex
	var damage []error
	var jobs []Job
	for name, logs := range m.Topics {
		for n, l := range logs {
			jobs = append(jobs, func(ctx context.Context) error {
				for _, s := range l.Segments {
					err := readSegment(ctx, store, s.Ref(PartitionOf(m.Table.Topics[name], n)), t, func([]byte) error { return nil })
					if errors.Is(err, objectstore.ErrDamaged) || errors.Is(err, objectstore.ErrNotFound) {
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

// readSegment passes the verified batches of a segment to take.
func readSegment(ctx context.Context, store objectstore.Store, ref segmentfile.Ref, t *Transfer, take func([]byte) error) error {
	reader, err := segmentfile.Open(ctx, store, ref)
	if err != nil {
		return err
	}
	for batches, err := range reader.All(ctx) {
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
