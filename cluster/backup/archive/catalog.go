package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
)

// MaxManifestBytes bounds a manifest, to about ten million segments.
const MaxManifestBytes = 1 << 30

// List describes the backups of a location, oldest first.
func List(ctx context.Context, store objectstore.Store) ([]backup.Summary, error) {
	ids, err := listIDs(ctx, store)
	if err != nil {
		return nil, err
	}
	all := []backup.Summary{}
	for _, id := range ids {
		switch m, err := load(ctx, store, id); {
		case err == nil:
			all = append(all, m.Summary())
		case errors.Is(err, objectstore.ErrDamaged), errors.Is(err, fault.UnsupportedVersion):
			all = append(all, backup.Summary{ID: id, Damage: err.Error()})
		case !errors.Is(err, objectstore.ErrNotFound): // pruned since the listing
			return nil, err
		}
	}
	return all, nil
}

func listIDs(ctx context.Context, store objectstore.Store) (ids []string, _ error) {
	for o, err := range store.List(ctx, manifestsDir) {
		if err != nil {
			return nil, err
		}
		if match := manifestPattern.FindStringSubmatch(o.Key); match != nil {
			ids = append(ids, match[1])
		}
	}
	slices.Sort(ids)
	return ids, nil
}

// Open reads the manifest of a backup, or of the newest for an empty id. It never falls back to an older one. Errors:
// fault.ResourceNotFound without such a backup, fault.InvalidRequest if several clusters have a newest one, those of the store.
func Open(ctx context.Context, store objectstore.Store, id string) (m *Manifest, err error) {
	if id == "" {
		if id, err = newest(ctx, store); err != nil {
			return nil, err
		}
	}
	if !manifestPattern.MatchString(manifestKey(id)) {
		return nil, unknownBackup(store, id)
	}
	if m, err = load(ctx, store, id); errors.Is(err, objectstore.ErrNotFound) {
		return nil, unknownBackup(store, id)
	}
	return m, err
}

func newest(ctx context.Context, store objectstore.Store) (string, error) {
	all, err := List(ctx, store)
	if err != nil {
		return "", err
	}
	if len(all) == 0 {
		return "", fault.New(fault.ResourceNotFound, "%s has no complete backup", store.URL("")).WithHint("check the location")
	}
	last := all[len(all)-1]
	if last.Damage == "" && slices.ContainsFunc(all, func(s backup.Summary) bool { return s.Damage == "" && s.Cluster != last.Cluster }) {
		return "", fault.New(fault.InvalidRequest, "%s has backups of several clusters", store.URL("")).
			WithHint("name one with --id; millstream backup ls shows them")
	}
	return last.ID, nil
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
	object, err := Encode(m)
	if err != nil {
		return err
	}
	if len(object) > MaxManifestBytes {
		return fault.New(fault.PolicyViolation, "the manifest would have %d bytes, and the limit is %d", len(object), MaxManifestBytes)
	}
	if err := m.CheckPresent(ctx, store); err != nil {
		return err
	}
	if err := lease.Check(); err != nil {
		return err
	}
	return objectstore.PutBytes(ctx, store, manifestKey(m.ID), object)
}
