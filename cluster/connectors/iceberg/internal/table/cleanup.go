package table

// Deleting needs proof. Both kinds of deletion first read every manifest list and manifest of every snapshot that the catalog has, and
// delete nothing if one cannot be read.
//
//   - Expiry deletes files that an expired snapshot has named and no other does, once the catalog has confirmed the expiry, and
//     its history shows that no tag or branch has come before it; see late_refs.go.
//   - The search for orphans finds what a crash has left. A file of a commit under way is not referenced either, so it spares all
//     that are less than a day older than the table's metadata file. Both times are from the store's clock.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/manifest"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/state/objectstore"
)

const (
	// maxSnapshots bounds the metadata file where commits are frequent.
	maxSnapshots = 1000
	orphanAge    = 24 * time.Hour
)

// dueSnapshots returns the snapshots to expire. It waits until there are several, since the proof costs as much for one.
func dueSnapshots(m *iceberg.Metadata, retention time.Duration, now time.Time) (due []int64) {
	kept := map[int64]bool{m.CurrentSnapshotID: true}
	for _, ref := range m.Refs {
		kept[ref.SnapshotID] = true
	}
	snapshots := slices.SortedFunc(slices.Values(m.Snapshots), func(a, b iceberg.Snapshot) int { return int(a.Sequence - b.Sequence) })
	overdue := len(snapshots)-len(kept) > maxSnapshots+maxSnapshots/10
	for i := 0; i+1 < len(snapshots); i++ {
		// A reader may have begun just before the next snapshot, so the time counts from that.
		age := now.Sub(time.UnixMilli(snapshots[i+1].TimestampMs))
		if id := snapshots[i].ID; !kept[id] && (age >= retention || len(snapshots)-i > maxSnapshots) {
			due, overdue = append(due, id), overdue || age >= retention+retention/10
		}
	}
	if !overdue {
		return nil
	}
	return due
}

// references holds the files that some snapshots name.
type references struct {
	manifests map[string]manifest.Info
	files     map[fileID]bool // also the manifests and their lists
}

// listsOf reads the manifest lists of snapshots.
func (t *Table) listsOf(ctx context.Context, snapshots []iceberg.Snapshot) (references, error) {
	r := references{map[string]manifest.Info{}, map[fileID]bool{}}
	for _, s := range snapshots {
		manifests, err := t.readList(ctx, s)
		if err != nil {
			return r, err
		}
		r.files[idOf(s.ManifestList)] = true
		for _, m := range manifests {
			r.manifests[m.URL], r.files[idOf(m.URL)] = m, true
		}
	}
	return r, nil
}

func (t *Table) referencesOf(ctx context.Context, snapshots []iceberg.Snapshot) (references, error) {
	r, err := t.listsOf(ctx, snapshots)
	for _, m := range r.manifests {
		if err == nil {
			err = t.readManifest(ctx, m, nil, func(e *manifest.Entry) error {
				r.files[idOf(e.File.URL)] = true
				return nil
			})
		}
	}
	return r, err
}

func (t *Table) expire(ctx context.Context) error {
	due := dueSnapshots(t.base.Metadata, t.env.Retention, t.env.Now())
	if len(due) == 0 || strings.EqualFold(t.base.Properties["gc.enabled"], "false") {
		return nil
	}
	now, err := t.env.Catalog.Load(ctx, t.Name) // for the tags that were set since the last commit
	if err := t.follow(ctx, now, err); err != nil {
		return err
	}
	if err := t.checkExpiry(ctx); err != nil { // one without a response may have been applied since
		return err
	}
	before := t.base
	if due = dueSnapshots(before.Metadata, t.env.Retention, t.env.Now()); len(due) == 0 {
		return nil
	}
	change, mayDelete := iceberg.Change{Expired: due}, t.unchecked == nil
	if t.env.External && mayDelete {
		change.Properties = map[string]string{expiryProperty: cmp.Or(before.MetadataFile, "unknown")}
	}
	now, failure := t.env.Catalog.Commit(ctx, before, change)
	if errors.Is(failure, iceberg.ErrConflict) {
		return nil
	} else if failure != nil { // it may have been applied, and the metadata log shows that only for a while
		now, err = t.env.Catalog.Load(ctx, t.Name)
	}
	if err = t.follow(ctx, now, err); err == nil {
		err = t.checkExpiry(ctx)
	}
	if err = cmp.Or(err, failure); err == nil && mayDelete && t.unchecked == nil {
		err = t.removeFilesOf(ctx, slices.DeleteFunc(slices.Clone(before.Snapshots), func(s iceberg.Snapshot) bool {
			_, kept := t.base.Snapshot(s.ID)
			return kept || !slices.Contains(due, s.ID)
		}))
	}
	if err != nil {
		return fmt.Errorf("expire snapshots: %w", err)
	}
	return nil
}

// removeFilesOf deletes what only these expired snapshots have named.
func (t *Table) removeFilesOf(ctx context.Context, expired []iceberg.Snapshot) error {
	kept, err := t.referencesOf(ctx, keptSnapshots(t.base.Metadata))
	if err != nil {
		return err
	}
	gone, err := t.listsOf(ctx, expired)
	remove := func(url string) error {
		if kept.files[idOf(url)] {
			return nil
		}
		kept.files[idOf(url)] = true // several manifests may name it
		return t.remove(ctx, url)
	}
	for url, m := range gone.manifests {
		if err == nil && !kept.files[idOf(url)] {
			if err = t.readManifest(ctx, m, nil, func(e *manifest.Entry) error { return remove(e.File.URL) }); err == nil {
				err = remove(url)
			}
		}
	}
	for i := 0; err == nil && i < len(expired); i++ {
		err = remove(expired[i].ManifestList)
	}
	return err
}

const metadataSuffix = ".metadata.json"

// ownName matches the names that the sink and the built-in catalog give files.
var ownName = regexp.MustCompile(`^(snap-\d+-1-)?[0-9a-f-]{36}(\.parquet|-deletes\.parquet|-m0\.avro|\.avro)$|\.metadata\.json$`)

func (t *Table) removeOrphans(ctx context.Context) error {
	if now := t.env.Now(); t.orphansAt.IsZero() {
		t.orphansAt = now.Add(orphanAge / 24) // not at each start, but also in a task that never runs for a day
	}
	if t.env.External || t.env.Now().Before(t.orphansAt) {
		return nil
	}
	orphans, err := t.findOrphans(ctx)
	for i := 0; err == nil && i < len(orphans); i++ {
		err = t.remove(ctx, orphans[i])
	}
	if err != nil {
		return fmt.Errorf("remove unreferenced files: %w", err)
	}
	if t.orphansAt = t.env.Now().Add(orphanAge); len(orphans) > 0 {
		t.env.Logger.Info("unreferenced files of a table are deleted", "identity", t.Name.String(), "files", len(orphans))
	}
	return nil
}

// findOrphans lists the files before it loads the table, so a file that is committed meanwhile is referenced.
func (t *Table) findOrphans(ctx context.Context) (orphans []string, err error) {
	modified := map[string]time.Time{}
	for _, folder := range []string{dataFolder, metadataFolder} {
		store, key, err := t.env.Catalog.Locate(t.folder(folder) + "*")
		if err != nil {
			return nil, err
		}
		prefix := strings.TrimSuffix(key, "*")
		for object, err := range store.List(ctx, prefix) {
			if err != nil {
				return nil, err
			}
			if name := strings.TrimPrefix(object.Key, prefix); ownName.MatchString(name) && path.Base(name) == name {
				modified[t.folder(folder)+name] = object.Modified
			}
		}
	}
	now, err := t.env.Catalog.Load(ctx, t.Name)
	if err := t.follow(ctx, now, err); err != nil {
		return nil, err
	}
	kept, err := t.referencesOf(ctx, keptSnapshots(now.Metadata))
	newest, listed := modified[now.MetadataFile]
	if err != nil || !listed { // such a listing is incomplete
		return nil, err
	}
	delete(modified, now.MetadataFile)
	for _, earlier := range now.MetadataLog {
		delete(modified, earlier.File)
	}
	if t.unproven, err = t.findOtherWriter(ctx, modified); err != nil || t.unproven != nil {
		return nil, err
	}
	for url, at := range modified {
		if !kept.files[idOf(url)] && newest.Sub(at) > orphanAge {
			orphans = append(orphans, url)
		}
	}
	return orphans, nil
}

// findOtherWriter looks among the unreferenced files for a line of commits that this catalog does not know. A copy of the cluster's disks
// has the cluster's ID, and so writes to the same location. A failed commit leaves only a single metadata file.
func (t *Table) findOtherWriter(ctx context.Context, unreferenced map[string]time.Time) (found, err error) {
	const enough = 3
	for url := range unreferenced {
		if !strings.HasSuffix(url, metadataSuffix) {
			continue
		}
		content, err := t.get(ctx, url)
		if errors.Is(err, objectstore.ErrNotFound) {
			continue
		} else if err != nil {
			return nil, err
		}
		m, err := iceberg.ParseMetadata(content)
		if err != nil {
			continue
		}
		earlier := slices.DeleteFunc(m.MetadataLog, func(e iceberg.MetadataEntry) bool { return unreferenced[e.File].IsZero() })
		if len(earlier) >= enough {
			return fmt.Errorf("no unreferenced file is deleted, because %s is of commits that this cluster does not know: a copy of its disks "+
				"may write there, and needs another object store. If there is none, delete that file and those in its metadata-log", url), nil
		}
	}
	return nil, nil
}
