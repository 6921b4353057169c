package iceberg

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Metadata is the content of a table's metadata file. It has the members that a writer needs, and so all that the built-in catalog
// stores.
type Metadata struct {
	FormatVersion      int               `json:"format-version"`
	UUID               string            `json:"table-uuid"`
	Location           string            `json:"location"`
	LastSequence       int64             `json:"last-sequence-number"`
	LastUpdatedMs      int64             `json:"last-updated-ms"`
	LastColumnID       int               `json:"last-column-id"`
	Schemas            []Schema          `json:"schemas"`
	CurrentSchemaID    int               `json:"current-schema-id"`
	Specs              []Spec            `json:"partition-specs"`
	DefaultSpecID      int               `json:"default-spec-id"`
	LastPartitionID    int               `json:"last-partition-id"`
	Properties         map[string]string `json:"properties"`
	CurrentSnapshotID  int64             `json:"current-snapshot-id,omitempty"` // 0 or -1: none
	Snapshots          []Snapshot        `json:"snapshots"`
	SnapshotLog        []SnapshotEntry   `json:"snapshot-log"`
	MetadataLog        []MetadataEntry   `json:"metadata-log"`
	SortOrders         json.RawMessage   `json:"sort-orders"`
	DefaultSortOrderID int               `json:"default-sort-order-id"`
	Refs               map[string]Ref    `json:"refs"`
}

// Spec says how rows are divided into partitions.
type Spec struct {
	ID     int              `json:"spec-id"`
	Fields []PartitionField `json:"fields"`
}

// PartitionField is a transform of one column.
type PartitionField struct {
	SourceID  int    `json:"source-id"`
	ID        int    `json:"field-id"`
	Name      string `json:"name"`
	Transform string `json:"transform"` // such as day or bucket[16]
}

// FirstPartitionID is the ID of a table's first PartitionField.
const FirstPartitionID = 1000

// Snapshot is the state of a table's rows after one commit.
type Snapshot struct {
	ID           int64             `json:"snapshot-id"`
	ParentID     int64             `json:"parent-snapshot-id,omitempty"`
	Sequence     int64             `json:"sequence-number"`
	TimestampMs  int64             `json:"timestamp-ms"`
	ManifestList string            `json:"manifest-list"`
	Summary      map[string]string `json:"summary"`
	SchemaID     *int              `json:"schema-id,omitempty"`
}

// The totals in Snapshot.Summary. Only the sink writes TotalRows; the others also count deleted rows, and deletes that no longer apply.
const (
	TotalRows            = "millstream.total-rows"
	TotalRecords         = "total-records"
	TotalPositionDeletes = "total-position-deletes"
	TotalEqualityDeletes = "total-equality-deletes"
	TotalDataFiles       = "total-data-files"
	TotalDeleteFiles     = "total-delete-files"
	TotalBytes           = "total-files-size"
)

// Total returns a number of the summary, or 0.
func (s Snapshot) Total(name string) int64 {
	n, _ := strconv.ParseInt(s.Summary[name], 10, 64)
	return n
}

// SnapshotEntry says when a snapshot became the current one.
type SnapshotEntry struct {
	TimestampMs int64 `json:"timestamp-ms"`
	SnapshotID  int64 `json:"snapshot-id"`
}

// MetadataEntry names an earlier metadata file.
type MetadataEntry struct {
	TimestampMs int64  `json:"timestamp-ms"`
	File        string `json:"metadata-file"`
}

// Ref is a branch or a tag.
type Ref struct {
	SnapshotID int64  `json:"snapshot-id"`
	Type       string `json:"type"`
}

// MainBranch is the Ref of the current snapshot.
const MainBranch = "main"

// The properties that the sink gives a table.
const (
	// PropertyTopics lists, with commas, every topic that has rows in the table. A reader of the built-in catalog needs Read on all.
	PropertyTopics = "millstream.topics"
	// PropertyNewest is the latest timestamp of a committed record, in Unix milliseconds.
	PropertyNewest = "millstream.newest-record-ms"
	// PropertyKey lists, with commas, the field IDs of an upserted table's key. Iceberg's own identifier fields may not be optional.
	PropertyKey = "millstream.key"
	// PropertyMode is "append" or "upsert".
	PropertyMode = "millstream.mode"
)

// ParseMetadata reads a metadata file of format version 2.
func ParseMetadata(text []byte) (*Metadata, error) {
	var version struct {
		Number int `json:"format-version"`
	}
	if err := json.Unmarshal(text, &version); err != nil {
		return nil, fmt.Errorf("read a table's metadata: %w", err)
	}
	if version.Number != 2 {
		return nil, fmt.Errorf("%w: it has format version %d, and only version 2 is supported: name another table", ErrForeign, version.Number)
	}
	m := &Metadata{}
	if err := json.Unmarshal(text, m); err != nil {
		return nil, fmt.Errorf("read a table's metadata: %w", err)
	}
	if err := m.check(); err != nil {
		return nil, fmt.Errorf("read a table's metadata: %w", err)
	}
	return m, nil
}

func (m *Metadata) check() error {
	m.CurrentSnapshotID = max(m.CurrentSnapshotID, 0)
	_, hasSpec := m.Spec(m.DefaultSpecID)
	_, hasSnapshot := m.Snapshot(m.CurrentSnapshotID)
	switch {
	case m.UUID == "" || m.Location == "":
		return errors.New("it lacks the table's UUID or location")
	case !slices.ContainsFunc(m.Schemas, func(s Schema) bool { return s.ID == m.CurrentSchemaID }):
		return errors.New("it lacks its current schema")
	case !hasSpec:
		return errors.New("it lacks its default partition spec")
	case !hasSnapshot && m.CurrentSnapshotID != 0:
		return errors.New("it lacks its current snapshot")
	}
	for _, s := range m.Schemas {
		if err := checkFields(s.Fields); err != nil {
			return err
		}
	}
	return nil
}

// NewMetadata returns the metadata of a table without rows.
func NewMetadata(d Draft, uuid, location string, nowMs int64) *Metadata {
	m := &Metadata{
		FormatVersion: 2, UUID: uuid, Location: location, LastUpdatedMs: nowMs, LastColumnID: LastID(d.Fields),
		Schemas: []Schema{{Fields: d.Fields}}, Specs: []Spec{{Fields: append([]PartitionField{}, d.Partitions...)}},
		LastPartitionID: FirstPartitionID - 1 + len(d.Partitions), Properties: map[string]string{},
		Snapshots: []Snapshot{}, SnapshotLog: []SnapshotEntry{}, MetadataLog: []MetadataEntry{}, Refs: map[string]Ref{},
		SortOrders: json.RawMessage(`[{"order-id":0,"fields":[]}]`),
	}
	maps.Copy(m.Properties, d.Properties)
	return m
}

// Schema returns the current schema.
func (m *Metadata) Schema() Schema {
	return m.Schemas[slices.IndexFunc(m.Schemas, func(s Schema) bool { return s.ID == m.CurrentSchemaID })]
}

// NextSchemaID returns the ID for a new schema.
func (m *Metadata) NextSchemaID() int {
	return slices.MaxFunc(m.Schemas, func(a, b Schema) int { return cmp.Compare(a.ID, b.ID) }).ID + 1
}

// Spec returns the partition spec with an ID.
func (m *Metadata) Spec(id int) (Spec, bool) {
	if i := slices.IndexFunc(m.Specs, func(s Spec) bool { return s.ID == id }); i >= 0 {
		return m.Specs[i], true
	}
	return Spec{}, false
}

// Snapshot returns the snapshot with an ID, unless it has expired.
func (m *Metadata) Snapshot(id int64) (Snapshot, bool) {
	for _, s := range slices.Backward(m.Snapshots) {
		if s.ID == id {
			return s, true
		}
	}
	return Snapshot{}, false
}

// Topics returns PropertyTopics.
func (m *Metadata) Topics() []string {
	return strings.FieldsFunc(m.Properties[PropertyTopics], func(r rune) bool { return r == ',' })
}

// Apply returns the metadata after a change. It leaves MetadataLog to the catalog.
func (m *Metadata) Apply(c Change, nowMs int64) *Metadata {
	next := *m
	next.LastUpdatedMs = max(nowMs, m.LastUpdatedMs) // readers reject a log whose times go back
	next.Properties, next.Refs = map[string]string{}, map[string]Ref{}
	maps.Copy(next.Properties, m.Properties)
	maps.Copy(next.Properties, c.Properties)
	maps.Copy(next.Refs, m.Refs)
	next.Snapshots = slices.DeleteFunc(append([]Snapshot{}, m.Snapshots...), func(s Snapshot) bool { return slices.Contains(c.Expired, s.ID) })
	next.SnapshotLog = append([]SnapshotEntry{}, m.SnapshotLog...)
	for i, entry := range slices.Backward(next.SnapshotLog) {
		if slices.Contains(c.Expired, entry.SnapshotID) { // with a gap, time travel would find the wrong snapshot
			next.SnapshotLog = next.SnapshotLog[i+1:]
			break
		}
	}
	if s := c.Schema; s != nil {
		next.Schemas, next.CurrentSchemaID = append(slices.Clone(m.Schemas), *s), s.ID
		next.LastColumnID = max(m.LastColumnID, LastID(s.Fields))
	}
	if s := c.Snapshot; s != nil {
		next.Snapshots, next.CurrentSnapshotID, next.LastSequence = append(next.Snapshots, *s), s.ID, s.Sequence
		next.LastUpdatedMs = max(next.LastUpdatedMs, s.TimestampMs)
		next.SnapshotLog = append(next.SnapshotLog, SnapshotEntry{s.TimestampMs, s.ID})
		next.Refs[MainBranch] = Ref{s.ID, "branch"}
	}
	next.Schemas = slices.DeleteFunc(slices.Clone(next.Schemas), func(s Schema) bool { return !next.usesSchema(s.ID) })
	return &next
}

func (m *Metadata) usesSchema(id int) bool {
	return id == m.CurrentSchemaID || slices.ContainsFunc(m.Snapshots, func(s Snapshot) bool { return s.SchemaID != nil && *s.SchemaID == id })
}
