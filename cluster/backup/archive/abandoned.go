package archive

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/state/objectstore"
)

// firstRestore precedes every restore and recovery.
var firstRestore = time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)

// Abandoned returns the last backup that an unrelated cluster has made in a location before the cluster of t began empty, as after the
// loss of all disks. It returns nil if there is none, if that cluster goes on, or if t's was restored or recovered.
//
// No cluster stores when it was founded. Its first backup stands in for that, or started, the node's start, if that is earlier.
// It lists once, and reads manifests only if the location has some from before then.
func Abandoned(ctx context.Context, store objectstore.Store, t *placement.Table, started time.Time) (*Manifest, error) {
	if isTimedID(t.ClusterID, started) {
		return nil, nil
	}
	began := started
	if l := lineageOf(t); len(l) > 0 && l[0].FirstMs < began.UnixMilli() {
		began = time.UnixMilli(l[0].FirstMs)
	}
	ids, err := listIDs(ctx, store)
	if err != nil {
		return nil, err
	}
	at, _ := slices.BinarySearch(ids, idPrefix(began))
	last, err := newestMatch(ctx, store, ids[:at], func(*Manifest) bool { return true })
	if err != nil || last == nil {
		return nil, err
	}
	// A cluster of 0.3.0 does not know its first backup, and may share the location with one that has made the newest.
	isRelated := func(m *Manifest) bool { return m.Table.ClusterID == t.ClusterID || m.sharesTopic(&Manifest{Table: t}) }
	if related, err := newestMatch(ctx, store, ids[:at], isRelated); err != nil || related != nil {
		return nil, err
	}
	later, err := newestMatch(ctx, store, ids[at:], func(m *Manifest) bool { return m.Table.ClusterID == last.Table.ClusterID })
	if err != nil || later != nil {
		return nil, err
	}
	return last, nil
}

// newestMatch looks among the last few of ids, and passes over those that cannot be read. It returns nil without a match.
func newestMatch(ctx context.Context, store objectstore.Store, ids []string, matches func(*Manifest) bool) (*Manifest, error) {
	for _, id := range slices.Backward(ids[max(0, len(ids)-maxCompared):]) {
		switch _, m, err := describe(ctx, store, id); {
		case err != nil && !errors.Is(err, objectstore.ErrNotFound):
			return nil, err
		case m != nil && matches(m):
			return m, nil
		}
	}
	return nil, nil
}

// isTimedID reports whether a cluster's id begins with the time of a restore or recovery. One random id in some thousands does too.
func isTimedID(clusterID string, now time.Time) bool {
	const clockMargin = 24 * time.Hour
	at, ok := timeOfID(clusterID)
	return ok && at.After(firstRestore) && at.Before(now.Add(clockMargin))
}

func timeOfID(clusterID string) (time.Time, bool) {
	id, err := base64.RawURLEncoding.DecodeString(clusterID)
	if err != nil || len(id) != clusterIDBytes {
		return time.Time{}, false
	}
	return time.UnixMilli(int64(binary.BigEndian.Uint64(id) >> 16)), true
}
