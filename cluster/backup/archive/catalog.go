package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/encrypted"
)

// MaxManifestBytes bounds a manifest, to about ten million segments.
const MaxManifestBytes = 1 << 30

// maxEarlier bounds Manifest.Earlier.
const maxEarlier = 100

// List describes the backups of a location, oldest first.
func List(ctx context.Context, store objectstore.Store) ([]backup.Summary, error) {
	return lineages{}.list(ctx, store)
}

// list is List, and notes the lineages.
func (ls lineages) list(ctx context.Context, store objectstore.Store) ([]backup.Summary, error) {
	ids, err := knownIDs(ctx, store)
	if err != nil {
		return nil, err
	}
	all := []backup.Summary{}
	for _, id := range ids {
		if s, m, err := describe(ctx, store, id); err == nil {
			if all = append(all, s); m != nil {
				ls[id] = lineageOf(m.Table)
			}
		} else if !errors.Is(err, objectstore.ErrNotFound) { // pruned, or never completed
			return nil, err
		}
	}
	return all, nil
}

// describe returns no manifest, and a summary without a time, for a backup that this build cannot read.
func describe(ctx context.Context, store objectstore.Store, id string) (backup.Summary, *Manifest, error) {
	m, err := load(ctx, store, id)
	if unreadable(err) { // a response can be wrong while the object is right
		m, err = load(ctx, store, id)
	}
	switch {
	case err == nil:
		s := m.Summary()
		s.NeedsKey = m.lackingKey(store)
		return s, m, nil
	case errors.Is(err, objectstore.ErrNoKey):
		needed, _ := errors.AsType[encrypted.KeyError](err)
		return backup.Summary{ID: id, Keys: needed.ID, NeedsKey: err.Error()}, nil, nil
	case errors.Is(err, objectstore.ErrDamaged), errors.Is(err, objectstore.ErrArchived), errors.Is(err, fault.UnsupportedVersion):
		return backup.Summary{ID: id, Damage: err.Error()}, nil, nil
	default:
		return backup.Summary{}, nil, err
	}
}

func listIDs(ctx context.Context, store objectstore.Store) (ids []string, _ error) {
	for o, err := range store.List(ctx, manifestsDir) {
		if err != nil {
			return nil, err
		}
		if match := manifestPattern.FindStringSubmatch(o.Key); match != nil && match[1] != markerID {
			ids = append(ids, match[1])
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// NewestID returns the id of the newest backup that a location lists, or none. It reads no manifest.
func NewestID(ctx context.Context, store objectstore.Store) (string, error) {
	ids, err := listIDs(ctx, store)
	if len(ids) == 0 {
		return "", err
	}
	return ids[len(ids)-1], nil
}

// Open reads the manifest of a backup, or of the newest for an empty id. It never falls back to an older one. Errors:
// fault.ResourceNotFound without such a backup, fault.InvalidRequest if unrelated clusters have a newest one, those of the store.
func Open(ctx context.Context, store objectstore.Store, id string) (m *Manifest, err error) {
	if id == "" {
		return openNewest(ctx, store)
	}
	if !manifestPattern.MatchString(manifestKey(id)) {
		return nil, unknownBackup(store, id)
	}
	if m, err = load(ctx, store, id); errors.Is(err, objectstore.ErrNotFound) {
		return nil, unknownBackup(store, id)
	}
	return m, err
}

func openNewest(ctx context.Context, store objectstore.Store) (*Manifest, error) {
	ls := lineages{}
	all, err := ls.list(ctx, store)
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, fault.New(fault.ResourceNotFound, "%s has no complete backup", store.URL("")).WithHint("check the location")
	}
	last := all[len(all)-1]
	if heads := slices.DeleteFunc(ls.heads(all), func(s backup.Summary) bool { return s.Cluster != last.Cluster }); len(heads) > 1 {
		return nil, fault.New(fault.InvalidRequest, "%s has backups of a cluster and of a copy of it: the last of one is %s, and of the other %s",
			store.URL(""), heads[0].ID, heads[1].ID).WithHint("name one with --id; each node logs the ids of the backups that it makes")
	}
	if one, err := succeedsAll(ctx, store, all); err != nil {
		return nil, err
	} else if !one && !last.Time.IsZero() {
		return nil, fault.New(fault.InvalidRequest, "%s has backups of several clusters", store.URL("")).
			WithHint("name one with --id; millstream backup ls shows them")
	}
	m, err := Open(ctx, store, last.ID)
	if last.Damage != "" && err != nil && len(all) > 1 {
		return nil, fault.New(fault.CodeOf(err), "%w", err).WithHint("name an earlier backup with --id; millstream backup ls shows them")
	} else if err != nil {
		return nil, err
	}
	for _, s := range all {
		if !s.Time.IsZero() && s.Cluster != last.Cluster {
			m.predecessor = s.ID
		}
	}
	return m, nil
}

func unknownBackup(store objectstore.Store, id string) error {
	return fault.New(fault.ResourceNotFound, "%s has no backup %.60q", store.URL(""), id).WithHint("millstream backup ls shows the ids")
}

func load(ctx context.Context, store objectstore.Store, id string) (*Manifest, error) {
	key := manifestKey(id)
	object, err := objectstore.GetBytes(ctx, store, key, MaxManifestBytes)
	if err != nil {
		return nil, err
	}
	switch m, err := DecodeManifest(object); {
	case errors.Is(err, fault.UnsupportedVersion):
		return nil, fault.New(fault.UnsupportedVersion, "read %s: %w", store.URL(key), err)
	case err != nil:
		return nil, objectstore.Damaged(store.URL(key), err.Error())
	case m.ID != id:
		return nil, objectstore.Damaged(store.URL(key), "it is the manifest of another backup")
	default:
		return m, nil
	}
}

// Commit completes a backup: it checks that all segments exist and that no prune can have begun, and writes the manifest.
func Commit(ctx context.Context, store objectstore.Store, lease *Lease, m *Manifest) error {
	if err := m.validate(); err != nil {
		return fmt.Errorf("the manifest is incomplete: %w", err)
	}
	earlier, err := listIDs(ctx, store)
	if err != nil {
		return err
	}
	m.Earlier = earlier[max(0, len(earlier)-maxEarlier):]
	if store, err = m.chooseKey(ctx, store); err != nil {
		return err
	}
	object, err := Encode(m)
	if err != nil {
		return err
	}
	if len(object) > MaxManifestBytes {
		return fault.New(fault.PolicyViolation, "the manifest would have %d bytes, and the limit is %d", len(object), MaxManifestBytes)
	}
	if err := lease.awaitPrunes(ctx, func() {}); err != nil { // in case that listings have hidden the leases from each other
		return err
	}
	if err := m.CheckPresent(ctx, store); err != nil {
		return err
	}
	if err := m.recordID(ctx, store, earlier); err != nil {
		return err
	}
	if err := lease.Check(); err != nil {
		return err
	}
	return PutOnce(ctx, store, manifestKey(m.ID), object)
}
