package archive

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

// Scrub verifies the backups of one cluster, a segment at a time. A segment that they share is read once. Its methods block, and are
// not safe for concurrent use.
type Scrub struct {
	Store   objectstore.Store
	Cluster string
	Every   time.Duration // a segment is not read more often

	// Unrestorable is the result of the last Survey, oldest first.
	Unrestorable []backup.Summary
	// Cause is the error of the newest of them.
	Cause error

	ids      []string // listed by the last Survey
	marked   map[string]bool
	readAll  time.Time                     // when all manifests were last read
	segments map[segmentfile.Ref]time.Time // when each was verified
	queue    []segmentfile.Ref
}

// Changed reports whether backups or marks have come or gone since the last Survey, with two listings.
func (s *Scrub) Changed(ctx context.Context) (bool, error) {
	ids, err := listIDs(ctx, s.Store)
	if err != nil {
		return false, err
	}
	marked, err := listMarked(ctx, s.Store)
	return !slices.Equal(ids, s.ids) || !maps.Equal(marked, s.marked), err
}

// Listed reports whether the last Survey has found a backup that was cut at a time.
func (s *Scrub) Listed(cut time.Time) bool {
	prefix := idPrefix(cut)
	return slices.ContainsFunc(s.ids, func(id string) bool { return strings.HasPrefix(id, prefix) })
}

// Survey finds the backups that cannot be restored, and the segments that are due. While all is well it reads only new manifests.
func (s *Scrub) Survey(ctx context.Context, now time.Time) error {
	ids, err := listIDs(ctx, s.Store)
	if err != nil {
		return err
	}
	v, err := takeInventory(ctx, s.Store)
	if err != nil {
		return err
	}
	known, segments, readAll := s.ids, maps.Clone(s.segments), s.readAll
	if now.Sub(s.readAll) >= s.Every || s.doubts(v) {
		known, segments, readAll = nil, map[segmentfile.Ref]time.Time{}, now
	}
	var unrestorable []backup.Summary
	for _, id := range ids {
		if _, found := slices.BinarySearch(known, id); found {
			continue
		}
		switch summary, m, err := v.describe(ctx, id); {
		case errors.Is(err, objectstore.ErrNotFound): // pruned since the listing
		case err != nil:
			return err
		case m == nil, summary.NeedsKey != "" && summary.Cluster == s.Cluster:
			unrestorable = append(unrestorable, summary)
		case summary.Cluster == s.Cluster:
			if summary.Unrestorable != "" {
				unrestorable = append(unrestorable, summary)
			}
			for _, ref := range m.Refs() {
				segments[ref] = s.segments[ref]
			}
		}
	}
	if s.Cause = nil; len(unrestorable) > 0 {
		s.Cause = v.cause(ctx, unrestorable[len(unrestorable)-1])
	}
	s.Unrestorable, s.ids, s.marked, s.readAll, s.segments = unrestorable, ids, v.marked, readAll, segments
	s.plan(v, now)
	return nil
}

// cause returns the error of which a summary has only the text.
func (v *inventory) cause(ctx context.Context, s backup.Summary) error {
	if s.NeedsKey != "" {
		return objectstore.ErrNoKey
	}
	m, err := load(ctx, v.store, s.ID)
	if err != nil {
		return err
	}
	return v.check(ctx, m.Refs())
}

func (s *Scrub) doubts(v *inventory) bool {
	for ref := range s.segments {
		if !v.plausible(ref) {
			return true
		}
	}
	return len(s.Unrestorable) > 0
}

// plan puts first what has waited longest. Ties are random, so that a node that often restarts does not always read the same.
func (s *Scrub) plan(v *inventory, now time.Time) {
	s.queue = nil
	for ref, verified := range s.segments {
		if now.Sub(verified) >= s.Every && v.plausible(ref) {
			s.queue = append(s.queue, ref)
		}
	}
	rand.Shuffle(len(s.queue), func(i, j int) { s.queue[i], s.queue[j] = s.queue[j], s.queue[i] })
	slices.SortStableFunc(s.queue, func(a, b segmentfile.Ref) int { return s.segments[a].Compare(s.segments[b]) })
}

// Due reports whether a segment waits for Next.
func (s *Scrub) Due() bool { return len(s.queue) > 0 }

// Next verifies a segment that is due, and returns its size. If it is damaged, the next Survey names its backups.
func (s *Scrub) Next(ctx context.Context, now time.Time) (size int64, damaged bool, _ error) {
	ref := s.queue[0]
	s.queue = s.queue[1:]
	err := confirmSegment(ctx, s.Store, ref, NewTransfer(0, nil))
	if damaged = unreadable(err); damaged {
		err = mark(ctx, s.Store, ref.Key)
	}
	if err == nil {
		s.segments[ref] = now
	} else {
		s.queue = append(s.queue, ref)
	}
	return ref.Size, damaged, err
}
