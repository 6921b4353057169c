package table

// A snapshot keeps most manifests of its parent. For each kind of file and each partition spec, it writes the added files to a new
// manifest. Into that also go the entries of the manifests that lose a file, and of all small ones once there are ten.

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/manifest"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// maxEntries is the size of a full manifest. One with half as many is not small.
const maxEntries = 1000

// manifestKind is what the entries of a manifest share.
type manifestKind struct {
	isData bool
	spec   int
}

func kindOf(m manifest.Info) manifestKind { return manifestKind{m.Content == manifest.Data, m.SpecID} }

// planManifests divides the parent's manifests into those that stay, and those whose entries are written again.
func (c *contents) planManifests(e *edit) (kept []manifest.Info, rewritten map[manifestKind][]manifest.Info) {
	losing, live, small := map[string]bool{}, map[string]int{}, map[manifestKind]int{}
	for _, f := range e.removed {
		losing[f.manifest] = true
	}
	for _, f := range c.files {
		live[f.manifest]++
	}
	isSmall := func(m manifest.Info) bool { return live[m.URL] > 0 && live[m.URL] < maxEntries/2 }
	for _, m := range c.manifests {
		if isSmall(m) {
			small[kindOf(m)]++
		}
	}
	rewritten = map[manifestKind][]manifest.Info{}
	for _, f := range e.added {
		rewritten[manifestKind{f.isData, f.partition.spec}] = nil
	}
	for _, m := range c.manifests {
		if kind := kindOf(m); losing[m.URL] || isSmall(m) && small[kind] >= mergeCount {
			rewritten[kind] = append(rewritten[kind], m)
		} else if live[m.URL] > 0 {
			kept = append(kept, m)
		}
	}
	return kept, rewritten
}

// manifestWriter writes the manifests of one snapshot.
type manifestWriter struct {
	*Table
	edit     *edit
	snapshot *iceberg.Snapshot
	schema   iceberg.Schema
	removed  map[fileID]bool

	infos  []manifest.Info
	places map[fileID]string
}

// writeManifests sets the snapshot's manifest list. It returns that list, and the manifest of each file that has a new one.
func (t *Table) writeManifests(ctx context.Context, e *edit, s *iceberg.Snapshot, schema iceberg.Schema,
) ([]manifest.Info, map[fileID]string, error) {
	w := manifestWriter{Table: t, edit: e, snapshot: s, schema: schema, removed: map[fileID]bool{}, places: map[fileID]string{}}
	for _, f := range e.removed {
		w.removed[f.id] = true
	}
	kept, rewritten := t.planManifests(e)
	for _, kind := range slices.SortedFunc(maps.Keys(rewritten), func(a, b manifestKind) int { return cmp.Compare(a.spec, b.spec) }) {
		if err := w.writeKind(ctx, kind, rewritten[kind]); err != nil {
			return nil, nil, err
		}
	}
	all := append(w.infos, kept...)
	list, err := manifest.EncodeList(*s, all)
	if err != nil {
		return nil, nil, err
	}
	s.ManifestList = t.newURL(metadataFolder+"snap-"+strconv.FormatInt(s.ID, 10)+"-1-", ".avro")
	e.manifests = append(e.manifests, s.ManifestList)
	return all, w.places, t.put(ctx, s.ManifestList, list)
}

func (w *manifestWriter) writeKind(ctx context.Context, kind manifestKind, earlier []manifest.Info) error {
	partitioner, err := partitionerOf(w.base.Metadata, kind.spec, w.schema.Fields)
	if err != nil {
		return err
	}
	var entries []manifest.Entry
	flush := func() error {
		if len(entries) == 0 {
			return nil
		}
		content, info, err := manifest.Encode(entries, *w.snapshot, w.schema, partitioner)
		if err != nil {
			return err
		}
		info.URL = w.newURL(metadataFolder, "-m0.avro")
		for _, e := range entries {
			if e.Status != manifest.Deleted {
				w.places[idOf(e.File.URL)] = info.URL
			}
		}
		w.infos, w.edit.manifests, entries = append(w.infos, info), append(w.edit.manifests, info.URL), entries[:0]
		return w.put(ctx, info.URL, content)
	}
	add := func(e manifest.Entry) error {
		if entries = append(entries, e); len(entries) < maxEntries {
			return nil
		}
		return flush()
	}
	for _, m := range earlier {
		err := w.readManifest(ctx, m, partitioner, func(e *manifest.Entry) error {
			if e.Status = manifest.Existing; w.removed[idOf(e.File.URL)] {
				e.Status, e.SnapshotID = manifest.Deleted, &w.snapshot.ID
			}
			return add(*e)
		})
		if err != nil {
			return err
		}
	}
	for _, f := range w.edit.added {
		if (manifestKind{f.isData, f.partition.spec}) == kind {
			if err := add(manifest.Entry{Status: manifest.Added, SnapshotID: &w.snapshot.ID, File: f.entry}); err != nil {
				return err
			}
		}
	}
	return flush()
}
