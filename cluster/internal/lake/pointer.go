package lake

import (
	"context"
	"encoding/json"
	"fmt"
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
	// MaxTables is the most tables of a cluster.
	MaxTables = 2000
	// maxPointerBytes bounds all pointers together, so that long lists of topics leave room for other definitions.
	maxPointerBytes = definition.MaxTotalBytes / 4
	maxNameBytes    = 255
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
	Unreadable bool // a later build has written it, and Pointer is zero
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
	e := Entry{version: d.Version}
	e.Name.Namespace, e.Name.Table, _ = strings.Cut(d.Name, "/")
	if json.Unmarshal(d.Body, &e.Pointer) != nil || e.Form != pointerVersion || e.FileBytes < 0 || e.FileBytes > maxFileBytes {
		e.Pointer, e.Unreadable = Pointer{}, true
	}
	return e
}

// change returns the write that replaces the version from which e was derived.
func (e Entry) change() definition.Change {
	body, _ := json.Marshal(e.Pointer) // it has only strings and numbers
	d := definition.Definition{Kind: meta.TableKind, Name: definitionName(e.Name), Body: body}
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

// List is Entries of the newest metadata.
func (l *Lake) List(ctx context.Context, namespace string) []Entry {
	return Entries(l.newest(ctx), namespace)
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

// checkRoom rejects a new table, or further topics of a table, for which the metadata has no room.
func checkRoom(t *placement.Table, e Entry) error {
	all, c := t.Definitions[meta.TableKind], e.change()
	was, exists := find(t, e.Name)
	if !exists && len(all) >= MaxTables {
		return fault.New(fault.PolicyViolation, "the built-in catalog has %d tables, and may have %d", len(all), MaxTables).
			WithHint("remove some with `millstream iceberg rm`, or set iceberg.catalog.uri")
	}
	total := c.Bytes()
	for _, d := range all {
		if d.Name != c.Name {
			total += d.Bytes()
		}
	}
	if grows := !exists || len(e.Topics) > len(was.Topics); len(c.Body) > definition.MaxBytes || grows && total > maxPointerBytes {
		return fault.New(fault.PolicyViolation, "the built-in catalog has no room for table %s with its %d topics", e.Name, len(e.Topics)).
			WithHint("write fewer topics into one table, or remove tables with `millstream iceberg rm`")
	}
	return nil
}

func noTable(name iceberg.Name) error { return fmt.Errorf("table %s: %w", name, iceberg.ErrNoTable) }
