package archive

import (
	"context"
	"encoding/base64"
	"encoding/binary"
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
