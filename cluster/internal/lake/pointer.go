package lake

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// pointerVersion is the format of a Pointer.
const pointerVersion = 1

const (
	// maxTables is the most tables of a cluster.
	maxTables = 4000
	// maxPointerBytes bounds all pointers together, so that long lists of topics leave room for other definitions.
	maxPointerBytes = definition.MaxTotalBytes / 4
	// One namespace gets a quarter of both, since its connector may create a table for every record.
	maxNamespaceTables = maxTables / 4
	maxNamespaceBytes  = maxPointerBytes / 4
	// A user's connectors together get half, unless that is a super user.
	maxUserTables = maxTables / 2
	maxUserBytes  = maxPointerBytes / 2

	maxNameBytes = 255
	// catchUpTime is how long a read waits for the newest metadata.
	catchUpTime = 2 * time.Second
)

// Pointer is the body of a table's definition. Beside the current metadata file, it has all that listings, metrics and ACL checks need.
type Pointer struct {
	Form      int             `json:"form"`
	UUID      string          `json:"uuid"`
	Location  string          `json:"location"`
	Node      record.MemberID `json:"node,omitempty"` // in whose data directory the files are; 0 for an object store
	File      string          `json:"file"`           // the current metadata file, below Location
	FileBytes int64           `json:"file_bytes"`
	Commits   int64           `json:"commits"`
	Removing  bool            `json:"removing,omitempty"` // the table is gone, but some of its files may be left

	Topics      []string `json:"topics"`
	Mode        string   `json:"mode,omitempty"`
	Rows        int64    `json:"rows"`
	DataFiles   int64    `json:"data_files"` // of the current snapshot, like the next two
	DeleteFiles int64    `json:"delete_files"`
	Bytes       int64    `json:"bytes"`
	CommittedMs int64    `json:"committed_ms,omitempty"` // when the current snapshot was made
	NewestMs    int64    `json:"newest_ms,omitempty"`    // the latest timestamp of a committed record
}

// Entry is a table as the cluster's metadata has it.
type Entry struct {
	Pointer
	Name       iceberg.Name
	Owner      definition.Owner // of the connector that has written it last
	Unreadable bool             // a later build has written it, and Pointer is zero
	version    uint64
}

// MetadataFile returns the URL of the current metadata file.
func (p Pointer) MetadataFile() string { return p.Location + "/" + p.File }

// describe sets what the pointer repeats of a table's metadata.
func (p *Pointer) describe(m *iceberg.Metadata) {
	s, _ := m.Snapshot(m.CurrentSnapshotID)
	p.Topics, p.Mode, p.CommittedMs = m.Topics(), m.Properties[iceberg.PropertyMode], s.TimestampMs
	p.Rows, p.Bytes = s.Total(iceberg.TotalRows), s.Total(iceberg.TotalBytes)
	p.DataFiles, p.DeleteFiles = s.Total(iceberg.TotalDataFiles), s.Total(iceberg.TotalDeleteFiles)
	p.NewestMs, _ = strconv.ParseInt(m.Properties[iceberg.PropertyNewest], 10, 64) // 0 without the property
}

// definitionName is unambiguous, because the name of a connector has no slash.
func definitionName(n iceberg.Name) string { return n.Namespace + "/" + n.Table }

func readEntry(d definition.Definition) Entry {
	e := Entry{Owner: d.Owner, version: d.Version}
	e.Name.Namespace, e.Name.Table, _ = strings.Cut(d.Name, "/")
	if json.Unmarshal(d.Body, &e.Pointer) != nil || e.Form != pointerVersion || e.FileBytes < 0 || e.FileBytes > maxFileBytes {
		e.Pointer, e.Unreadable = Pointer{}, true
	}
	return e
}

// change returns the write that replaces the version from which e was derived.
func (e Entry) change() definition.Change {
	body, _ := json.Marshal(e.Pointer) // it has only strings and numbers
	d := definition.Definition{Kind: meta.TableKind, Name: definitionName(e.Name), Body: body, Owner: e.Owner}
	return definition.Change{Definition: d, Expect: e.version}
}

// Entries returns the tables of a namespace, or of all for "", by name. It does not block.
func Entries(t *placement.Table, namespace string) (all []Entry) {
	for _, d := range t.Definitions[meta.TableKind] {
		if namespace == "" || strings.HasPrefix(d.Name, namespace+"/") {
			all = append(all, readEntry(d))
		}
	}
	return all
}

func find(t *placement.Table, name iceberg.Name) (Entry, bool) {
	d, ok := t.Definition(meta.TableKind, definitionName(name))
	if !ok || strings.Contains(name.Namespace, "/") {
		return Entry{}, false
	}
	return readEntry(d), true
}

// newest waits briefly for the newest metadata. While the metadata log has no leader, reads are served from what this node has.
func (l *Lake) newest(ctx context.Context) *placement.Table {
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	_ = l.c.CatchUp(ctx)
	return l.c.Table()
}

// decoded has an entry for each definition of one version of the metadata. It is immutable.
type decoded struct {
	from    []definition.Definition
	entries []Entry
}

// List returns all tables of the newest metadata, by name. The result is read-only. Only pointers that have changed are decoded.
func (l *Lake) List(ctx context.Context) []Entry {
	all, was := l.newest(ctx).Definitions[meta.TableKind], cmp.Or(l.decoded.Load(), &decoded{})
	if len(was.from) == len(all) && (len(all) == 0 || &was.from[0] == &all[0]) {
		return was.entries
	}
	entries := make([]Entry, len(all))
	for i, d := range all {
		at, found := slices.BinarySearchFunc(was.from, d.Name, func(d definition.Definition, name string) int {
			return strings.Compare(d.Name, name)
		})
		if found && was.from[at].Version == d.Version {
			entries[i] = was.entries[at]
		} else {
			entries[i] = readEntry(d)
		}
	}
	l.decoded.Store(&decoded{all, entries})
	return entries
}

// Find returns one table of the newest metadata, also one that is being removed.
func (l *Lake) Find(ctx context.Context, name iceberg.Name) (Entry, bool) {
	return find(l.newest(ctx), name)
}

// checkName rejects the name of a table that could not be a part of a URL's path.
func checkName(table string) error {
	invalid := func(r rune) bool { return r == '/' || unicode.IsControl(r) }
	if table == "" || table == "." || table == ".." || len(table) > maxNameBytes || !utf8.ValidString(table) ||
		strings.ContainsFunc(table, invalid) {
		return fault.New(fault.InvalidRequest, "%.300q cannot be the name of a table", table).
			WithHint("use 1 to %d bytes of printable text without a slash", maxNameBytes)
	}
	return nil
}

// checkRoom rejects a new table, or further topics of a table, for which its namespace, its owner or the cluster has no room.
func checkRoom(t *placement.Table, e Entry) error {
	all, c := t.Definitions[meta.TableKind], e.change()
	was, exists := find(t, e.Name)
	if len(c.Body) > definition.MaxBytes {
		return noRoom("one pointer of the built-in catalog", e)
	} else if exists && len(e.Topics) <= len(was.Topics) {
		return nil
	}
	prefix, siblings, namespaceBytes, totalBytes := e.Name.Namespace+"/", 0, c.Bytes(), c.Bytes()
	isLimited, owned, ownedBytes := e.Owner.Name != "" && !e.Owner.Super, 0, c.Bytes()
	for _, d := range all {
		if d.Name == c.Name {
			continue
		}
		if isLimited && d.Owner.Name == e.Owner.Name {
			owned, ownedBytes = owned+1, ownedBytes+d.Bytes()
		}
		if totalBytes += d.Bytes(); strings.HasPrefix(d.Name, prefix) {
			siblings, namespaceBytes = siblings+1, namespaceBytes+d.Bytes()
		}
	}
	switch {
	case !exists && siblings >= maxNamespaceTables:
		return fault.New(fault.PolicyViolation, "connector %s has %d tables, and may have %d", e.Name.Namespace, siblings, maxNamespaceTables).
			WithHint("remove some with `millstream iceberg rm`, or write the others with another connector")
	case !exists && owned >= maxUserTables:
		return fault.New(fault.PolicyViolation, "user %s has %d tables in the built-in catalog, and may have %d", e.Owner.Name, owned,
			maxUserTables).WithHint("remove some with `millstream iceberg rm`, or set iceberg.catalog.uri")
	case ownedBytes > maxUserBytes:
		return noRoom("the share of user "+e.Owner.Name, e)
	case !exists && len(all) >= maxTables:
		return fault.New(fault.PolicyViolation, "the built-in catalog has %d tables, and may have %d", len(all), maxTables).
			WithHint("remove some with `millstream iceberg rm`, or set iceberg.catalog.uri")
	case namespaceBytes > maxNamespaceBytes:
		return noRoom("the namespace of connector "+e.Name.Namespace, e)
	case totalBytes > maxPointerBytes:
		return noRoom("the built-in catalog", e)
	}
	return nil
}

func noRoom(where string, e Entry) error {
	return fault.New(fault.PolicyViolation, "%s has no room for table %s with its %d topics", where, e.Name, len(e.Topics)).
		WithHint("write fewer topics into one table, or remove tables with `millstream iceberg rm`")
}

func noTable(name iceberg.Name) error { return fmt.Errorf("table %s: %w", name, iceberg.ErrNoTable) }
