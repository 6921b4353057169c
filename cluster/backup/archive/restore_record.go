package archive

// A restore that runs by itself whenever a data directory is empty cannot tell a new cluster from one that has lost its disks. So the
// restored cluster has records of the request and the backup in its own location. Only keys count, and only an operator deletes them.

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/state/objectstore"
)

const restoreRecordText = "A cluster with this backup.url began with this restore. " +
	"While this object exists, `millstream backup restore --if-new` does not repeat it.\n"

// restoreKey has a key for a request without an id too, since the newest backup is another one each time.
func restoreKey(id string) string { return restoresDir + cmp.Or(id, "newest") }

// RestoreRecords returns the URLs of the records that the location has for these backups, by id. An empty id stands for a request for
// the newest. That may repeat any restore, so it finds all records.
func RestoreRecords(ctx context.Context, store objectstore.Store, ids ...string) (map[string]string, error) {
	urls := map[string]string{}
	for _, id := range ids {
		switch _, err := store.Stat(ctx, restoreKey(id)); {
		case err == nil:
			urls[id] = store.URL(restoreKey(id))
		case !errors.Is(err, objectstore.ErrNotFound):
			return nil, err
		}
	}
	if !slices.Contains(ids, "") {
		return urls, nil
	}
	for o, err := range store.List(ctx, restoresDir) {
		if err != nil {
			return nil, err
		}
		if id := strings.TrimPrefix(o.Key, restoresDir); manifestPattern.MatchString(manifestKey(id)) {
			urls[id] = store.URL(o.Key)
		}
	}
	return urls, nil
}

// RecordRestore writes what RestoreRecords finds. Several nodes may do so, also in a bucket that forbids overwriting.
func RecordRestore(ctx context.Context, store objectstore.Store, ids ...string) error {
	for _, id := range ids {
		if err := PutOnce(ctx, store, restoreKey(id), []byte(restoreRecordText)); err != nil {
			return err
		}
	}
	return nil
}
