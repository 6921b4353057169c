package table

// The REST protocol cannot make an expiry depend on there being no new tag or branch, and a catalog drops such a ref with its snapshot:
//
//	the sink loads version 7    another program tags snapshot 3: version 8    the sink expires snapshot 3: version 9, without the tag
//
// So before anything is deleted, the writer reads the versions that the metadata log has after the one that it had loaded. A snapshot that
// one of their refs names gets a property, which keeps its files and is a warning until a user removes it.

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// sparedPrefix and a snapshot's ID name the property with its sparedSnapshot.
const sparedPrefix = "millstream.spared-snapshot-"

// sparedSnapshot is stored.
type sparedSnapshot struct {
	Ref          string `json:"ref"`
	ManifestList string `json:"manifest-list"`
	MetadataFile string `json:"metadata-file"` // one that has the snapshot
}

// sparedSnapshots returns them by their properties. A damaged one has no manifest list, so that nothing is deleted.
func sparedSnapshots(m *iceberg.Metadata) map[string]sparedSnapshot {
	all := map[string]sparedSnapshot{}
	for property, text := range m.Properties {
		if strings.HasPrefix(property, sparedPrefix) {
			var s sparedSnapshot
			_ = json.Unmarshal([]byte(text), &s)
			all[property] = s
		}
	}
	return all
}

// keptSnapshots returns the snapshots whose files are needed.
func keptSnapshots(m *iceberg.Metadata) []iceberg.Snapshot {
	kept := slices.Clone(m.Snapshots)
	for _, s := range sparedSnapshots(m) {
		kept = append(kept, iceberg.Snapshot{ManifestList: s.ManifestList})
	}
	return kept
}

// LostRefs describes each tag or branch whose snapshot the sink has expired.
func (t *Table) LostRefs() (all []string) {
	if t.base == nil {
		return nil
	}
	for property, s := range sparedSnapshots(t.base.Metadata) {
		all = append(all, fmt.Sprintf("has lost its tag or branch %.100q, which was set while the sink expired that snapshot. Its files are "+
			"kept, and can be read through %.500s. To release them and end this warning, remove the table's property %.100s",
			s.Ref, s.MetadataFile, property))
	}
	return all
}

// spareLateRefs follows an expiry that began with before. After an error, nothing may be deleted.
func (t *Table) spareLateRefs(ctx context.Context, before *iceberg.Table) error {
	spared := map[string]string{}
	spare := func(refs map[string]iceberg.Ref, file string) {
		for _, name := range slices.Sorted(maps.Keys(refs)) {
			id := refs[name].SnapshotID
			s, had := before.Snapshot(id)
			if _, has := t.base.Snapshot(id); had && !has {
				text, _ := json.Marshal(sparedSnapshot{name, s.ManifestList, file}) // it has only strings
				spared[sparedPrefix+strconv.FormatInt(id, 10)] = string(text)
			}
		}
	}
	spare(t.base.Refs, before.MetadataFile) // some catalogs keep a ref without its snapshot
	history := t.base.MetadataLog
	at := slices.IndexFunc(history, func(e iceberg.MetadataEntry) bool { return e.File == before.MetadataFile })
	if at < 0 {
		return errors.New("their files are not deleted, because the table's metadata-log does not show that no tag was set meanwhile: " +
			"raise its property write.metadata.previous-versions-max, or set maintenance=false and let the catalog maintain it")
	}
	for _, e := range history[at+1:] {
		refs, err := t.refsIn(ctx, e.File)
		if err != nil {
			return fmt.Errorf("look for tags that were set meanwhile: %w", err)
		}
		spare(refs, e.File)
	}
	if len(spared) == 0 {
		return nil
	}
	maps.Copy(t.Properties, spared) // for the next commit, if this one fails
	now, err := t.env.Catalog.Commit(ctx, t.base, iceberg.Change{Properties: spared})
	if err = t.follow(ctx, now, err); err == nil {
		maps.DeleteFunc(t.Properties, func(property, _ string) bool { return spared[property] != "" })
	}
	return err
}

func (t *Table) refsIn(ctx context.Context, metadataFile string) (map[string]iceberg.Ref, error) {
	content, err := t.get(ctx, metadataFile)
	if err == nil && bytes.HasPrefix(content, []byte("\x1f\x8b")) { // write.metadata.compression-codec=gzip
		var r io.Reader
		if r, err = gzip.NewReader(bytes.NewReader(content)); err == nil {
			content, err = io.ReadAll(io.LimitReader(r, maxManifestBytes))
		}
	}
	if err != nil {
		return nil, err
	}
	m, err := iceberg.ParseMetadata(content)
	if err != nil {
		return nil, err
	}
	return m.Refs, nil
}
