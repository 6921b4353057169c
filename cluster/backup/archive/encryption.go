package archive

// Encryption in a location.
//
// A segment's name ends in the id of its key. So a new key never replaces an object of an earlier backup, a manifest knows all keys that
// it needs, and a prune removes the objects of an old key, or the plaintext ones, with the last backup that has them.
//
// 0.3.0 does not see encrypted objects, and deletes none. An encrypted backup must not reuse a plaintext segment, which 0.3.0 would prune.

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/encrypted"
)

// The marker looks to 0.3.0 like the newest backup, in a format from the future. So that release asks for a later build, where it would
// report no backup, or restore an outdated one as the newest.
const (
	markerID   = "99999999-999999-ffffffff"
	markerText = "millstream-backup 999 00\nThis location has encrypted backups.\n"
)

var keyIDPattern = regexp.MustCompile(`^([0-9a-f]{16})?$`)

// Unencrypted names the objects that 0.3.0 must see: the marker, and the leases of prunes, for which its backups wait. The ids of the
// recent backups and the records of restores are no secret, and must outlast any key.
func Unencrypted(key string) bool {
	return key == manifestKey(markerID) || strings.HasPrefix(key, recentKey) || strings.HasPrefix(key, leasesDir+pruneLease) ||
		strings.HasPrefix(key, restoresDir)
}

// pinKeys returns the store with its present keys, and their ids. The first encrypts. Without encryption, the only id is empty.
func pinKeys(store objectstore.Store) (objectstore.Store, []string, error) {
	store, ids, err := encrypted.Pin(store)
	if len(ids) == 0 {
		ids = []string{""}
	}
	return store, ids, err
}

// chooseKey sets KeyID, and returns the store that writes the manifest with that key.
func (m *Manifest) chooseKey(ctx context.Context, store objectstore.Store) (objectstore.Store, error) {
	store, ids, err := pinKeys(store)
	if m.KeyID = ids[0]; m.KeyID == "" {
		return store, err
	}
	if _, err := store.Stat(ctx, manifestKey(markerID)); !errors.Is(err, objectstore.ErrNotFound) {
		return store, err
	}
	return store, PutOnce(ctx, store, manifestKey(markerID), []byte(markerText))
}

// reuse finds a stored copy of a segment that this node can decrypt. It prefers the current key, so that old ones fall out of use.
func (u *Upload) reuse(s Segment) (Segment, bool) {
	for _, s.KeyID = range u.keys {
		for alias := range s.aliases() {
			if u.reusable[alias] {
				return alias, true
			}
		}
	}
	return Segment{}, false
}

// keyIDs lists the keys of the manifest and its segments, sorted.
func (m *Manifest) keyIDs() []string {
	ids := []string{m.KeyID}
	for _, logs := range m.Topics {
		for _, l := range logs {
			for _, s := range l.Segments {
				if !slices.Contains(ids, s.KeyID) {
					ids = append(ids, s.KeyID)
				}
			}
		}
	}
	slices.Sort(ids)
	return slices.DeleteFunc(ids, func(id string) bool { return id == "" })
}

// lackingKey says which key of the backup's segments a store does not have, or is empty.
func (m *Manifest) lackingKey(store objectstore.Store) string {
	_, have, err := encrypted.Pin(store)
	if err != nil {
		return err.Error()
	}
	for _, id := range m.keyIDs() {
		if !slices.Contains(have, id) {
			return "it " + encrypted.KeyError{ID: id}.Error() + "; put that key into the key file"
		}
	}
	return ""
}
