package archive

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"slices"
	"time"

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
// m's cluster; nil if there is none, or if m's cluster has written there since. It skips what this build or its keys cannot read.
func (m *Manifest) Successor(ctx context.Context, store objectstore.Store) (*Manifest, error) {
	ids, err := knownIDs(ctx, store)
	if err != nil {
		return nil, err
	}
	for _, id := range slices.Backward(ids) {
		switch _, other, err := describe(ctx, store, id); {
		case err != nil && !errors.Is(err, objectstore.ErrNotFound):
			return nil, err
		case other == nil:
		case other.Table.ClusterID == m.Table.ClusterID:
			return nil, nil // what is older is from a rehearsal
		// If the original has gone on, m may be younger than that restore. Then a relative counts unless it is a predecessor.
		case other.succeeds(m) || m.sharesTopic(other) && !m.succeeds(other):
			return other, nil
		}
	}
	return nil, nil
}

// succeeds relies on two facts: a restore or a recovery begins the cluster's id with its time, and only those two keep topic ids.
func (m *Manifest) succeeds(before *Manifest) bool {
	id, err := base64.RawURLEncoding.DecodeString(m.Table.ClusterID)
	if err != nil || len(id) != clusterIDBytes {
		return false
	}
	if restored := time.UnixMilli(int64(binary.BigEndian.Uint64(id) >> 16)); restored.Before(before.Time) || restored.After(m.Time) {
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
