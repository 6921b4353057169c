package archive

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// inventory is what listings say of a location's segments. It is not safe for concurrent use.
type inventory struct {
	store    objectstore.Store
	segments map[string]objectstore.Object
	marked   map[string]bool
	examined map[string]error // the results of check that took a request
}

func takeInventory(ctx context.Context, store objectstore.Store) (_ *inventory, err error) {
	v := &inventory{store: store, segments: map[string]objectstore.Object{}, examined: map[string]error{}}
	for o, err := range store.List(ctx, dataDir) {
		if err != nil {
			return nil, err
		}
		v.segments[o.Key] = o
	}
	v.marked, err = listMarked(ctx, store)
	return v, err
}

// listMarked returns the keys of the segments that a verification could not read. A mark only asks for a closer look: the segment
// may have been repaired since.
func listMarked(ctx context.Context, store objectstore.Store) (map[string]bool, error) {
	marked := map[string]bool{}
	for o, err := range store.List(ctx, marksDir) {
		if err != nil {
			return nil, err
		}
		o.Key = dataDir + strings.TrimPrefix(o.Key, marksDir)
		if _, _, ok := parseSegment(o); ok {
			marked[o.Key] = true
		}
	}
	return marked, nil
}

// Stored lists the segments that a location has of the wanted partitions, including those of interrupted backups. suspect has the
// keys of those that are archived or marked as damaged.
func Stored(ctx context.Context, store objectstore.Store, wanted func(record.TopicPartition) bool) (
	stored map[record.TopicPartition][]Segment, suspect map[string]bool, err error,
) {
	if suspect, err = listMarked(ctx, store); err != nil {
		return nil, nil, err
	}
	stored = map[record.TopicPartition][]Segment{}
	for o, err := range store.List(ctx, dataDir) {
		if err != nil {
			return nil, nil, err
		}
		if tp, s, ok := parseSegment(o); ok && wanted(tp) {
			if stored[tp] = append(stored[tp], s); o.Archived {
				suspect[o.Key] = true
			}
		}
	}
	return stored, suspect, nil
}

// plausible reports whether the listings give no reason to doubt a segment.
func (v *inventory) plausible(ref segmentfile.Ref) bool {
	o := v.segments[ref.Key]
	return o.Size == ref.Size && !o.Archived && !v.marked[ref.Key]
}

// check returns the error of the first segment that the listings put in doubt, and that a request confirms to be unreadable.
func (v *inventory) check(ctx context.Context, refs []segmentfile.Ref) error {
	for _, ref := range refs {
		err, known := v.examined[ref.Key]
		if !known && !v.plausible(ref) {
			err = v.examine(ctx, ref)
			v.examined[ref.Key] = err
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (v *inventory) examine(ctx context.Context, ref segmentfile.Ref) error {
	switch o, err := v.store.Stat(ctx, ref.Key); {
	case err != nil:
		return err
	case o.Size != ref.Size:
		return objectstore.Damaged(v.store.URL(ref.Key), fmt.Sprintf("it has %d bytes instead of %d", o.Size, ref.Size))
	case v.marked[ref.Key]:
		return verifySegment(ctx, v.store, ref, NewTransfer(0, nil))
	}
	return v.store.Get(ctx, ref.Key, 0, make([]byte, 1)) // an archived object is readable for a while after its retrieval
}

// describe is the summary of a backup with Unrestorable. m is nil if its manifest cannot be read. Error: objectstore.ErrNotFound if
// it has been pruned.
func (v *inventory) describe(ctx context.Context, id string) (s backup.Summary, m *Manifest, err error) {
	if s, m, err = describe(ctx, v.store, id); m == nil || s.NeedsKey != "" {
		return s, m, err
	}
	if err = v.check(ctx, m.Refs()); unreadable(err) {
		s.Unrestorable = MessageOf(err)
		_, err = v.store.Stat(ctx, manifestKey(id))
	}
	return s, m, err
}

// Survey is List with Summary.Unrestorable, for which it lists all segments.
func Survey(ctx context.Context, store objectstore.Store) ([]backup.Summary, error) {
	ids, err := knownIDs(ctx, store)
	if err != nil {
		return nil, err
	}
	v, err := takeInventory(ctx, store)
	if err != nil {
		return nil, err
	}
	all := []backup.Summary{}
	for _, id := range ids {
		if s, _, err := v.describe(ctx, id); err == nil {
			all = append(all, s)
		} else if !errors.Is(err, objectstore.ErrNotFound) {
			return nil, err
		}
	}
	return all, nil
}
