package archive

// A restore that runs by itself whenever a data directory is empty cannot tell a new cluster from one that has lost its disks. So the
// restored cluster has a record of the request in its own location. Only the key counts, and nothing but an operator deletes it.

import (
	"cmp"
	"context"
	"errors"

	"github.com/millstream-io/millstream/state/objectstore"
)

const restoreRecordText = "A cluster with this backup.url began with this restore. " +
	"While this object exists, `millstream backup restore --if-new` does not repeat it.\n"

// restoreKey goes by the request and not by its result, since the newest backup is another one each time.
func restoreKey(id string) string { return restoresDir + cmp.Or(id, "newest") }

// RestoreRecord returns the URL of the record of a restore of this backup, or of the newest for an empty id. It is empty if the
// location has none.
func RestoreRecord(ctx context.Context, store objectstore.Store, id string) (url string, _ error) {
	switch _, err := store.Stat(ctx, restoreKey(id)); {
	case errors.Is(err, objectstore.ErrNotFound):
		return "", nil
	case err != nil:
		return "", err
	}
	return store.URL(restoreKey(id)), nil
}

// RecordRestore writes what RestoreRecord finds. Several nodes may do so, also in a bucket that forbids overwriting.
func RecordRestore(ctx context.Context, store objectstore.Store, id string) error {
	return PutOnce(ctx, store, restoreKey(id), []byte(restoreRecordText))
}
