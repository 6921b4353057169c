package table

// The REST protocol cannot make an expiry depend on there being no new tag or branch, and a catalog drops such a ref with its snapshot:
//
//	the sink loads version 7    another program tags snapshot 3: version 8    the sink expires snapshot 3: version 9, without the tag
//
// So before anything is deleted, the writer reads the versions that the metadata log has after the one that it had loaded. A snapshot that
// one of their refs names gets a property, which keeps its files and is a warning until a user removes it.
//
// The response of an expiry may be lost, or its task may end. So the expiry itself stores which version it began with, and whoever finds
// that property without the result of its check deletes nothing before making the check.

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

const (
	// sparedPrefix and a snapshot's ID name the property with its sparedSnapshot.
	sparedPrefix = "millstream.spared-snapshot-"
	// expiryProperty has the metadata file with which the last expiry began. checkedProperty gets the same value after the check.
	expiryProperty, checkedProperty = "millstream.expiry", "millstream.checked-expiry"
)

var errNotLogged = errors.New("the table's metadata-log does not show that no tag was set meanwhile, " +
	"so raise its property write.metadata.previous-versions-max")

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
			"kept, and can be read through %.500s. To release them, run the catalog's removal of orphan files after you end this warning: "+
			"remove the table's property %.100s",
			s.Ref, s.MetadataFile, property))
	}
	return all
}

// checkExpiry spares what the last expiry has taken from a ref, unless that is done. After an error no snapshot may expire, since a later
// check may succeed and would not cover that expiry. If none ever can, it sets t.unchecked instead, and snapshots expire without their
// files. A file that stays unreadable gets there too, when it leaves the metadata log.
func (t *Table) checkExpiry(ctx context.Context) error {
	began := t.base.Properties[expiryProperty]
	if began == "" || began == t.base.Properties[checkedProperty] || began == t.Properties[checkedProperty] {
		t.unchecked = nil
		return nil
	}
	spared, err := t.findLateRefs(ctx, began)
	if err != nil {
		doubt := fmt.Errorf("no file is deleted, because a tag or branch may have been lost while the sink expired snapshots: %w. "+
			"If you miss none, remove the table's property %s; or set maintenance=false and let the catalog maintain it. The files of "+
			"snapshots that expire meanwhile need the catalog's removal of orphan files", err, expiryProperty)
		if !errors.Is(err, errNotLogged) {
			return doubt
		}
		t.unchecked = doubt
		return nil
	}
	if len(spared) > 0 {
		spared[checkedProperty] = began
		now, err := t.env.Catalog.Commit(ctx, t.base, iceberg.Change{Properties: spared})
		if err = t.follow(ctx, now, err); err != nil {
			t.unchecked = errors.New("no file is deleted until the table has a note of a lost tag or branch")
			return fmt.Errorf("keep the files of a lost tag or branch: %w", err)
		}
	}
	t.Properties[checkedProperty], t.unchecked = began, nil // the next commit stores it
	return nil
}

// findLateRefs returns the properties for the snapshots that lost a ref in the expiry that began with a metadata file.
func (t *Table) findLateRefs(ctx context.Context, began string) (map[string]string, error) {
	history := t.base.MetadataLog
	at := slices.IndexFunc(history, func(e iceberg.MetadataEntry) bool { return e.File == began })
	if at < 0 {
		return nil, errNotLogged
	}
	after, named := t.base.Metadata, map[int64]sparedSnapshot{}
	for _, e := range history[at+1:] {
		m, err := t.readMetadata(ctx, e.File)
		if err != nil {
			return nil, fmt.Errorf("look for tags that were set meanwhile: %w", err)
		}
		if m.Properties[expiryProperty] == began {
			after = m
			break
		}
		noteRefs(named, m.Refs, m, e.File)
	}
	if hasDanglingRef(after) {
		m, err := t.readMetadata(ctx, began)
		if err != nil {
			return nil, fmt.Errorf("look for the snapshot of a tag: %w", err)
		}
		noteRefs(named, after.Refs, m, began)
	}
	spared := map[string]string{}
	for id, s := range named {
		if _, kept := after.Snapshot(id); !kept {
			text, _ := json.Marshal(s) // it has only strings
			spared[sparedPrefix+strconv.FormatInt(id, 10)] = string(text)
		}
	}
	return spared, nil
}

// noteRefs adds the snapshots of a metadata file that refs name.
func noteRefs(named map[int64]sparedSnapshot, refs map[string]iceberg.Ref, m *iceberg.Metadata, file string) {
	for _, name := range slices.Sorted(maps.Keys(refs)) {
		if s, ok := m.Snapshot(refs[name].SnapshotID); ok {
			named[s.ID] = sparedSnapshot{name, s.ManifestList, file}
		}
	}
}

// hasDanglingRef is for the catalogs that keep a ref without its snapshot.
func hasDanglingRef(m *iceberg.Metadata) bool {
	for _, ref := range m.Refs {
		if _, ok := m.Snapshot(ref.SnapshotID); !ok {
			return true
		}
	}
	return false
}

func (t *Table) readMetadata(ctx context.Context, metadataFile string) (*iceberg.Metadata, error) {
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
	return iceberg.ParseMetadata(content)
}
