package table

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// ledgerProperty holds the Ledger. Expiry by another program can remove a snapshot's summary, but not a property.
const ledgerProperty = "millstream.sink"

// ledgerVersion changes when an earlier release would misread the Ledger.
const ledgerVersion = 1

// Ledger is what the sink stores about a table, in that table.
type Ledger struct {
	Version   int    `json:"version"`
	Cluster   string `json:"cluster"`
	Connector string `json:"connector"`
	// Snapshot and Sequence are those of the sink's last commit, or 0.
	Snapshot int64 `json:"snapshot"`
	Sequence int64 `json:"sequence"`
	// StampMs is the time of that commit, but later than any before; see Stamp.
	StampMs int64 `json:"stamp,omitempty"`
	// Columns are those of that commit.
	Columns Columns `json:"columns,omitzero"`

	Upsert bool `json:"upsert,omitempty"`
	Raw    bool `json:"raw,omitempty"` // values are not taken apart
	Key    Key  `json:"key,omitzero"`
	// KeyReading identifies the settings that have given the rows of an upserted table their keys.
	KeyReading string `json:"key-reading,omitempty"`
	// KeyShape is set once a record's key has shown that a tombstone with a simple key cannot name a row.
	KeyShape string `json:"key-shape,omitempty"`
	// Routing identifies the settings that have led the last records to the table.
	Routing string `json:"routing,omitempty"`
	// Emptied has the topics that no longer led to the table when it was truncated, and so have no rows in it.
	Emptied []string `json:"emptied,omitempty"`

	Offsets  map[string]Offset `json:"offsets,omitempty"`  // by TOPIC/PARTITION
	Warnings map[string]string `json:"warnings,omitempty"` // by subject; a truncation ends them
	Unstored []uint32          `json:"unstored,omitempty"` // checksums of the last subjects that had no room
	Resets   int               `json:"resets,omitempty"`   // how often the sink has begun another reading
}

// Key says what identifies a row of an upserted table.
type Key struct {
	Columns []int `json:"columns"` // field IDs, ascending
	// Repeats means that several rows may have the same values in Columns, as in a captured table without a key.
	Repeats bool `json:"repeats,omitempty"`
}

// Offset says how much of a partition the table has.
type Offset struct {
	TopicID string `json:"topic"`
	Reading string `json:"reading"`
	Next    int64  `json:"next"`
	Former  int64  `json:"former,omitempty"` // the highest Next of earlier readings
	// Routes have led the partition's records to the table. The latest is last.
	Routes []Route `json:"routes,omitempty"`
}

// Route identifies settings that lead records to a table.
type Route struct {
	ID      uint32 `json:"id"`
	IsTotal bool   `json:"total,omitempty"` // the table gets every record
	// End is an offset before which the table has the route's records, or has warned. For the latest route, Next is one too.
	End int64 `json:"end,omitempty"`
}

// Stamp grows with each commit of the sink. Unlike Sequence, it is not used again after the catalog has gone back, so it also shows that
// a table lacks a commit if a second restore has brought back those that the first has taken.
func (l Ledger) Stamp() int64 { return max(l.StampMs, l.Sequence) }

// SharedSubject begins the subject of a warning whose ID is the same in all tables.
const SharedSubject = "shared gap: "

// These bound the Ledger.
const (
	maxWarnings = 50
	maxUnstored = 500
)

// Warn stores a warning with the next commit, unless its subject has one.
func (l *Ledger) Warn(subject, text string) {
	switch _, known := l.Warnings[subject]; {
	case known:
	case len(l.Warnings) < maxWarnings:
		l.Warnings[subject] = text
	default:
		l.warnOfMore(crc32.ChecksumIEEE([]byte(subject)))
	}
}

// warnOfMore stands for the warnings without room. Each further one changes its subject, since the user may have accepted the others.
func (l *Ledger) warnOfMore(checksum uint32) {
	if slices.Contains(l.Unstored, checksum) {
		return
	}
	delete(l.Warnings, l.moreSubject())
	l.Unstored = append(slices.Clone(l.Unstored[max(len(l.Unstored)+1-maxUnstored, 0):]), checksum)
	l.Warnings[l.moreSubject()] = fmt.Sprintf("has more than the %d warnings that it can store, so it may differ from its source in "+
		"other ways", maxWarnings)
}

func (l *Ledger) moreSubject() string {
	return fmt.Sprintf("more %08x", crc32.ChecksumIEEE(fmt.Append(nil, l.Unstored)))
}

// ledgerOf returns an empty Ledger, with Version 0, for a table that the sink has never written.
func ledgerOf(m *iceberg.Metadata) (Ledger, error) {
	l := Ledger{Offsets: map[string]Offset{}, Warnings: map[string]string{}}
	if m == nil || m.Properties[ledgerProperty] == "" {
		return l, nil
	}
	if json.Unmarshal([]byte(m.Properties[ledgerProperty]), &l) != nil || l.Version < 1 || l.Offsets == nil || l.Warnings == nil {
		return l, &Unusable{fmt.Sprintf("its property %s was changed by another program", ledgerProperty)}
	}
	if l.Version > ledgerVersion {
		return l, fmt.Errorf("a later release has written it: upgrade this node")
	}
	return l, nil
}

// StoredLedger returns as much of a table's Ledger as this release can read. It is for reports, not for writing.
func StoredLedger(m *iceberg.Metadata) Ledger {
	l, _ := ledgerOf(m)
	return l
}

// String returns the value of the property.
func (l Ledger) String() string {
	l.Version = ledgerVersion
	text, _ := json.Marshal(l) // these types cannot fail
	return string(text)
}

// Unusable is the error about a table that cannot be continued, and has to be built again.
type Unusable struct{ Why string }

// Error returns Why.
func (u *Unusable) Error() string { return u.Why }

// isRolledBack reports whether the current snapshot does not descend from the sink's last one.
func isRolledBack(m *iceberg.Metadata, l Ledger) bool {
	if l.Snapshot == 0 {
		return false
	}
	id := m.CurrentSnapshotID
	for range len(m.Snapshots) + 1 { // the bound is for a cycle
		s, kept := m.Snapshot(id)
		switch {
		case id == l.Snapshot:
			return false
		case id == 0 || kept && s.Sequence <= l.Sequence:
			return true
		case !kept: // another program has expired the snapshots in between
			return false
		}
		id = s.ParentID
	}
	return true
}
