package lake

// A removal has three steps, so that a repetition finds what an interrupted one has left:
//
//	mark the pointer as Removing, which ends reads and commits → delete files until a listing of its location is empty → drop the pointer
//
// A task on a node that is cut off may still add a file, and never learn of the removal. See late_files.go.

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
)

const (
	// concurrentDeletes bounds the requests of one removal.
	concurrentDeletes = 8
	// maxListings is how often a removal lists a folder in which files keep appearing.
	maxListings = 4
)

// Removed is the result of a removal.
type Removed struct {
	Files int64 `json:"files"`
	Bytes int64 `json:"bytes"`
	// Left is the table's location if its files have stayed: no node can reach them any more, or they are from before a recovery.
	Left string `json:"left,omitempty"`
}

// Remove deletes the table that e describes. It blocks. After an error, look the table up and call it again. Error:
// fault.ConditionFailed if the table has changed.
func (l *Lake) Remove(ctx context.Context, e Entry) (r Removed, _ error) {
	if err := cmp.Or(l.c.CatchUp(ctx), l.checkOriginal()); err != nil {
		return r, err
	}
	store, folder, unreachable := l.storeOf(e)
	switch {
	case e.Unreadable:
		return r, unreachable
	case unreachable != nil && e.Node != l.c.Self && l.c.Table().Members[e.Node] != nil:
		return r, fault.New(fault.InvalidRequest, "the files of table %s are in the data directory of node %d", e.Name, e.Node).
			WithHint("send the request to that node")
	case unreachable != nil && e.Node == 0 && l.shared == nil && len(l.c.Table().Members) > 1: // the other nodes may have the store
		return r, fault.New(fault.InvalidConfig, "table %s is in %s, and node %d has no object store", e.Name, e.Location, l.c.Self).
			WithHint("send the request to a node that has one; if none has, start one with --object-store-url, which may name a new store")
	}
	if !e.Removing { // otherwise a running connector waits for the removal
		if err := l.mark(ctx, e); err != nil {
			return r, err
		}
	}
	if unreachable != nil {
		r.Left = e.Location
	} else if err := cmp.Or(l.noteRemoval(ctx, store, e), emptyFolder(ctx, store, folder, &r)); err != nil {
		return r, fault.New(fault.StorageError, "table %s is gone, but not all its files are: %v", e.Name, err).
			WithHint("repeat `millstream iceberg rm`")
	}
	return r, l.dropPointer(ctx, e)
}

// mark ends the table for readers and commits, once no task writes it.
func (l *Lake) mark(ctx context.Context, e Entry) error {
	if err := l.c.AwaitUnused(ctx, e.Name.Namespace); err != nil {
		return err
	}
	// A task commits when it stops. With the same topics, the caller's permissions hold for that version too.
	if is, _ := find(l.c.Table(), e.Name); is.UUID == e.UUID && slices.Equal(is.Topics, e.Topics) {
		e = is
	}
	if e.Removing { // by a concurrent removal
		return nil
	}
	e.Removing = true
	return l.c.Define(ctx, []definition.Change{e.change()})
}

// emptyFolder also deletes the files that arrive during a listing, such as those of a task on a node that was cut off.
func emptyFolder(ctx context.Context, store objectstore.Store, folder string, r *Removed) error {
	for range maxListings {
		before := r.Files
		if err := deleteFolder(ctx, store, folder, r); err != nil || r.Files == before {
			return err
		}
	}
	return errors.New("new ones keep appearing")
}

func deleteFolder(ctx context.Context, store objectstore.Store, folder string, r *Removed) error {
	deletes, running := errgroup.WithContext(ctx)
	deletes.SetLimit(concurrentDeletes)
	var listing error
	for object, err := range store.List(running, folder) {
		if listing = err; err != nil {
			break
		}
		r.Files, r.Bytes = r.Files+1, r.Bytes+object.Size
		deletes.Go(func() error { return store.Delete(running, object.Key) })
	}
	if err := deletes.Wait(); err != nil {
		return err
	}
	return listing
}

// dropPointer succeeds if a concurrent removal has been faster.
func (l *Lake) dropPointer(ctx context.Context, e Entry) error {
	is, ok := find(l.c.Table(), e.Name)
	if !ok || is.UUID != e.UUID {
		return nil
	}
	drop := is.change()
	drop.Drop = true
	if err := l.c.Define(ctx, []definition.Change{drop}); !is.Removing || !errors.Is(err, fault.ConditionFailed) {
		return err
	}
	return nil // only a drop changes a marked pointer
}
