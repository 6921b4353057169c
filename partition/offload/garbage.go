package offload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
)

const (
	maxDiscarded = 256        // objects that wait for their deletion; a sweep finds any others
	maxDeleted   = 256        // by one job, so that uploads get their turn
	sweepBatch   = 4096       // keys that a sweep sorts and checks together
	sweepEveryMs = 86_400_000 // for uploads that a deposed leader finished late
)

// garbage is what a Task knows of obsolete objects. It deletes those that it has seen leave the list by name. A sweep lists the
// partition's directory for the rest: at the start of a term, after a failure, and daily.
type garbage struct {
	discarded []discarded

	sweptMs   int64        // when the last sweep was planned; 0 asks for one
	undecided uint64       // the last sweep met an object that a list of this revision will decide on; 0 for none
	list      *tiered.List // that the planned sweep goes by; nil without one
	plannedMs int64

	sparing, spared sparedObjects // by the running sweep, and by the last complete one
	marked          bool          // an object may have a marker
}

type discarded struct {
	tiered.Name
	sinceMs int64
}

func (g *garbage) sweepSoon() { g.sweptMs = 0 }

// discard queues an object for deletion. One from before a recovery is below another cluster id, and stays.
func (t *Task) discard(n tiered.Name) {
	switch g := &t.garbage; {
	case n.Dir != t.dir:
	case len(g.discarded) < maxDiscarded:
		g.discarded = append(g.discarded, discarded{Name: n})
	default:
		g.sweepSoon()
	}
}

// discardBelow discards the entries that end at or before the start of the log.
func (t *Task) discardBelow(entries []tiered.Segment, start record.Offset) {
	for _, s := range entries[:len(entries)-len(tiered.After(entries, start))] {
		if s.IsPage() {
			t.garbage.sweepSoon()
		} else {
			t.discard(s.Name)
		}
	}
}

// noteTrimmed discards what a trim has taken from the previous list, and starts the delay of all newly discarded objects.
func (t *Task) noteTrimmed(before *tiered.List) {
	if before != nil && before.Start != t.list.Start {
		if t.discardBelow(before.Segments, t.list.Start); before.Revision != t.list.Revision {
			t.garbage.sweepSoon() // an object may have come and gone in between
		}
	}
	for i := len(t.garbage.discarded) - 1; i >= 0 && t.garbage.discarded[i].sinceMs == 0; i-- {
		t.garbage.discarded[i].sinceMs = t.NowMs
	}
}

// unused reports whether readers and backups are done with the objects that were obsolete at a time.
func (t *Task) unused(sinceMs int64) bool {
	return !t.Keep && !t.View.Pinned && t.NowMs-sinceMs >= t.DeleteDelayMs
}

func (t *Task) deleteDue() bool {
	g := &t.garbage
	return len(g.discarded) > 0 && t.deletable(g.discarded[0])
}

// deletable lets a sweep go first, whose older list may need a discarded page.
func (t *Task) deletable(d discarded) bool {
	return t.unused(d.sinceMs) && (t.garbage.list == nil || d.sinceMs < t.garbage.plannedMs)
}

func (t *Task) delete(ctx context.Context) error {
	g, load := &t.garbage, t.loader(ctx)
	for ; t.deleteDue(); g.discarded = slices.Delete(g.discarded, 0, 1) {
		obsolete, err := t.list.Obsolete(load, g.discarded[0].Name)
		if obsolete {
			err = t.deleteObject(ctx, g.discarded[0].Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

var errLocked = errors.New("the store denies deletions, so unused objects stay until its lock or policy allows them; uploads go on")

// Delete removes an object, and explains the error of a store that forbids that. It blocks.
func Delete(ctx context.Context, store objectstore.Store, key string) error {
	err := store.Delete(ctx, key)
	if errors.Is(err, objectstore.ErrDenied) {
		return fmt.Errorf("%w: %w", errLocked, err)
	}
	return err
}

func (t *Task) deleteObject(ctx context.Context, n tiered.Name) error {
	if err := Delete(ctx, t.p.Objects, n.Key()); err != nil {
		return err
	}
	t.done.DeletedObjects++
	return nil
}

// sweepDue plans a sweep on the present list, and reports true once no reader uses an older one.
func (t *Task) sweepDue() bool {
	g := &t.garbage
	if t.list == nil || t.p.Objects == nil {
		return false
	}
	if g.list == nil && (g.sweptMs == 0 || t.NowMs-g.sweptMs >= sweepEveryMs || g.undecided > 0 && t.list.Revision >= g.undecided) {
		g.list, g.plannedMs, g.sweptMs, g.undecided = t.list, t.NowMs, t.NowMs, 0
	}
	return g.list != nil && t.unused(g.plannedMs)
}

func (t *Task) sweep(ctx context.Context) error {
	g := &t.garbage
	g.sparing = sparedObjects{}
	err := t.sweepDirectory(ctx)
	if err == nil && t.done.DeletedObjects >= maxDeleted {
		return nil
	}
	if g.list = nil; err == nil && g.marked {
		err = t.sweepMarkers(ctx)
	}
	if err == nil {
		g.spared = g.sparing
	}
	return err
}

func (t *Task) sweepDirectory(ctx context.Context) error {
	load := t.loader(ctx)
	var names []storedObject
	err := t.eachObject(ctx, func(n storedObject) (more bool, err error) {
		if names = append(names, n); len(names) == sweepBatch {
			err, names = t.sweepNames(ctx, load, names), names[:0]
		}
		return t.done.DeletedObjects < maxDeleted, err
	})
	if err != nil {
		return err
	}
	return t.sweepNames(ctx, load, names)
}

func (t *Task) sweepNames(ctx context.Context, load tiered.Loader, names []storedObject) error {
	g := &t.garbage
	slices.SortStableFunc(names, func(a, b storedObject) int { return cmp.Compare(a.Base, b.Base) })
	for _, n := range names {
		if n.Revision == g.list.Revision {
			if err := t.noteUndecided(load, n.Name); err != nil {
				return err
			}
		}
		obsolete, err := g.list.Obsolete(load, n.Name)
		switch {
		case obsolete:
			err = t.sweepObject(ctx, n)
		case n.Term < g.list.Since:
			t.reportSpared(n.Name, "is of a log that was given up, and may hold lost or erased records")
		case n.Revision >= t.list.Revision && t.beforeRecovery(n.Name): // an idle partition would never make it obsolete
			_, err = t.spare(ctx, n)
		}
		if err != nil || t.done.DeletedObjects == maxDeleted {
			return err
		}
	}
	return nil
}

// sweepObject deletes an obsolete object, unless it is spared.
func (t *Task) sweepObject(ctx context.Context, o storedObject) error {
	spared, err := t.spare(ctx, o)
	if spared {
		return nil
	}
	if err == nil && t.done.DeletedObjects == 0 { // this listing is not over yet, and may be short
		err = t.surveyDirectory(ctx)
	}
	if err != nil {
		return err
	}
	return t.deleteObject(ctx, o.Name)
}

// noteUndecided asks for another sweep after the next change, unless that has listed the object.
func (t *Task) noteUndecided(load tiered.Loader, n tiered.Name) error {
	obsolete, err := t.list.Obsolete(load, n)
	if obsolete || n.Revision == t.list.Revision {
		t.garbage.undecided = n.Revision + 1
	}
	return err
}
