package lake

// A folder without a pointer is no proof of a removal: its table may be just being created, or be unknown after a start from older disks.
// So a removal leaves an empty object, iceberg/CLUSTER-ID.removed/CONNECTOR/TABLE-UUID. While that exists, Sweep empties the folder again.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/millstream-io/millstream/state/objectstore"
)

const (
	// SweepInterval is how often a node should call Sweep.
	SweepInterval = time.Hour
	// removalAge is how long a removed table's folder is watched.
	removalAge = 30 * 24 * time.Hour
)

func (l *Lake) removalsFolder() string { return "iceberg/" + l.c.Table().ClusterID + ".removed/" }

// noteRemoval follows the mark of the pointer. In a data directory, only this node has written, and its tasks have ended.
func (l *Lake) noteRemoval(ctx context.Context, store objectstore.Store, e Entry) error {
	if e.Node != 0 {
		return nil
	}
	return objectstore.PutBytes(ctx, store, l.removalsFolder()+e.Name.Namespace+"/"+e.UUID, nil)
}

// Sweep deletes the files that have arrived after the removal of their tables. It blocks. Without a recent removal, it costs one listing.
// l may be nil.
func (l *Lake) Sweep(ctx context.Context) (err error) {
	if l == nil || l.shared == nil {
		return nil
	}
	for note, listing := range l.shared.List(ctx, l.removalsFolder()) {
		if listing != nil {
			return fmt.Errorf("list the removed tables: %w", listing)
		}
		err = cmp.Or(err, l.sweep(ctx, note))
	}
	return err
}

func (l *Lake) sweep(ctx context.Context, note objectstore.Object) error {
	namespace, id, _ := strings.Cut(strings.TrimPrefix(note.Key, l.removalsFolder()), "/")
	if err := l.c.CatchUp(ctx); err != nil {
		return err
	}
	isListed := slices.ContainsFunc(Entries(l.c.Table(), namespace), func(e Entry) bool { return e.UUID == id || e.Unreadable })
	if ms, decided := l.c.CopiedMs(); uuid.Validate(id) != nil || isListed || ms != 0 || !decided {
		return nil
	}
	var r Removed
	folder := l.folderOf(namespace) + id + "/"
	err := emptyFolder(ctx, l.shared, folder, &r)
	if err == nil && r.Files > 0 {
		l.c.Logger.Info("late files of a removed table are deleted", "file", l.shared.URL(folder), "files", r.Files)
	}
	if err == nil && l.c.Now().Sub(note.Modified) > removalAge {
		err = l.shared.Delete(ctx, note.Key)
	}
	if err != nil && !errors.Is(err, context.Canceled) {
		l.c.Logger.Warn("late files of a removed table not deleted", "file", l.shared.URL(folder), "err", err)
	}
	return err
}
