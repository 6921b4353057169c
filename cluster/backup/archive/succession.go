package archive

import (
	"context"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/state/objectstore"
)

// succeedsAll reports whether the cluster of the newest backup has taken the place of all others in a location: each was restored
// from the one before, after that one's last backup. A new, empty cluster has not, nor has a rehearsal whose original went on.
func succeedsAll(ctx context.Context, store objectstore.Store, all []backup.Summary) (bool, error) {
	all = slices.DeleteFunc(slices.Clone(all), func(s backup.Summary) bool { return s.Time.IsZero() })
	for i := len(all) - 1; i > 0; i-- {
		if all[i].Cluster == all[i-1].Cluster {
			continue
		}
		before, err := load(ctx, store, all[i-1].ID)
		if err != nil {
			return false, err
		}
		if after, err := load(ctx, store, all[i].ID); err != nil || !after.succeeds(before) {
			return false, err
		}
	}
	return true, nil
}

// Successor returns the newest backup in a location that another cluster has made after it was restored or recovered from the data of
// m's cluster; nil if there is none, or if m's cluster has written there since. named says that the user has chosen m by its id.
// unread has the later backups that this build or its keys cannot read, and that may be successors.
func (m *Manifest) Successor(ctx context.Context, store objectstore.Store, named bool) (_ *Manifest, unread []string, _ error) {
	ids, err := knownIDs(ctx, store)
	if err != nil {
		return nil, nil, err
	}
	for _, id := range slices.Backward(ids) {
		switch _, other, err := describe(ctx, store, id); {
		case errors.Is(err, objectstore.ErrNotFound):
		case err != nil:
			return nil, nil, err
		case other == nil:
			if id > m.ID { // ids begin with their time
				unread = append(unread, id)
			}
		case other.Table.ClusterID == m.Table.ClusterID:
			return nil, unread, nil // what is older is from a rehearsal
		case other.succeeds(m):
			return other, unread, nil
		// If the original has gone on, its newest backup is younger than that restore. Then a relative counts unless it is a predecessor.
		case !named && m.sharesTopic(other) && !m.succeeds(other):
			return other, unread, nil
		}
	}
	return nil, unread, nil
}

// succeeds relies on two facts: a restore or a recovery begins the cluster's id with its time, and only those two keep topic ids.
func (m *Manifest) succeeds(before *Manifest) bool {
	if restored, ok := timeOfID(m.Table.ClusterID); !ok || restored.Before(before.Time) || restored.After(m.Time) {
		return false
	}
	return m.sharesTopic(before) || len(before.Topics) == 0
}

func (m *Manifest) sharesTopic(other *Manifest) bool {
	for topic := range other.Table.ByID {
		if _, shared := m.Table.ByID[topic]; shared {
			return true
		}
	}
	return false
}
