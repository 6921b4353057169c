package archive

// A listing can omit a manifest and still look right. So a backup leaves two more traces of its id before it writes its manifest: a
// receipt below another prefix, and an entry in an object that is read without any listing. Either may name a backup that does not exist.
//
// Where that object cannot be overwritten, it gets a successor: recent, recent-1, recent-2. None is ever deleted, so a binary search
// finds the last.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/state/objectstore"
)

const (
	recentKey      = "recent"
	maxRecentBytes = 1 << 20
	maxRecent      = 30_000 // ids
	maxRecentTries = 4
)

// recordID takes the ids of the listed manifests.
func (m *Manifest) recordID(ctx context.Context, store objectstore.Store, listed []string) (err error) {
	if err := PutOnce(ctx, store, receiptsDir+m.ID, []byte(m.ID)); err != nil {
		return err
	}
	for range maxRecentTries { // another cluster may take the successor first
		if err = addRecent(ctx, store, listed, m.ID); !errors.Is(err, objectstore.ErrDenied) {
			break
		}
	}
	return err
}

// addRecent drops an id only if a request for its manifest finds none.
func addRecent(ctx context.Context, store objectstore.Store, listed []string, added string) error {
	before, generation, err := recentIDs(ctx, store)
	if err != nil {
		return err
	}
	ids := append(slices.Clone(listed), added)
	for _, id := range before {
		if _, found := slices.BinarySearch(listed, id); found {
			continue
		}
		if _, err := store.Stat(ctx, manifestKey(id)); !errors.Is(err, objectstore.ErrNotFound) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	object, err := Encode(ids[max(0, len(ids)-maxRecent):])
	if err != nil {
		return err
	}
	if err := PutOnce(ctx, store, recentKeyOf(generation), object); !errors.Is(err, objectstore.ErrDenied) {
		return err
	}
	return PutOnce(ctx, store, recentKeyOf(generation+1), object)
}

func recentKeyOf(generation int) string {
	if generation == 0 {
		return recentKey
	}
	return fmt.Sprint(recentKey, "-", generation)
}

func lastGeneration(ctx context.Context, store objectstore.Store) (last int, _ error) {
	for absent := 1 << 30; last+1 < absent; {
		probe := min(2*last+1, (last+absent)/2)
		switch _, err := store.Stat(ctx, recentKeyOf(probe)); {
		case err == nil:
			last = probe
		case errors.Is(err, objectstore.ErrNotFound):
			absent = probe
		default:
			return 0, err
		}
	}
	return last, nil
}

// recentIDs returns none if their object is missing or unreadable, which must not keep anybody from a restore.
func recentIDs(ctx context.Context, store objectstore.Store) (ids []string, generation int, err error) {
	if generation, err = lastGeneration(ctx, store); err != nil {
		return nil, 0, err
	}
	for range 2 { // a response can be wrong while the object is right
		object, err := objectstore.GetBytes(ctx, store, recentKeyOf(generation), maxRecentBytes)
		if err != nil && !unreadable(err) {
			return nil, 0, err
		}
		if Decode(object, &ids) == nil {
			return slices.DeleteFunc(ids, func(id string) bool { return !manifestPattern.MatchString(manifestKey(id)) }), generation, nil
		}
	}
	return nil, generation, nil
}

// listReceipts adds the ids of the receipts to a map, with their times by the store's clock.
func listReceipts(ctx context.Context, store objectstore.Store, into map[string]time.Time) error {
	for o, err := range store.List(ctx, receiptsDir) {
		if err != nil {
			return err
		}
		if match := receiptPattern.FindStringSubmatch(o.Key); match != nil {
			into[match[1]] = o.Modified
		}
	}
	return nil
}

// knownIDs returns the ids that any source names, sorted.
func knownIDs(ctx context.Context, store objectstore.Store) ([]string, error) {
	var ids []string
	receipts := map[string]time.Time{}
	for range 2 {
		listed, err := listIDs(ctx, store)
		if err != nil {
			return nil, err
		}
		if err := listReceipts(ctx, store, receipts); err != nil {
			return nil, err
		}
		ids = append(ids, listed...)
	}
	recent, _, err := recentIDs(ctx, store)
	if err != nil {
		return nil, err
	}
	ids = append(ids, recent...)
	for id := range receipts {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}
