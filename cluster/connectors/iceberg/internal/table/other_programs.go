package table

// Other programs may compact a table, but a change of its rows is a warning. So the writer reviews the snapshots after its own last one:
//
//	41 the sink's    42 replace    43 delete    44 replace, the current one
//
// Those may expire before the sink's next commit stores a warning in the Ledger. So the result goes into a property at once, and a later
// review ends at the snapshot that this names. A snapshot that has expired before any review may have changed rows, and is a warning too.

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// reviewProperty holds a review.
const reviewProperty = "millstream.review"

// The subjects of the warnings about other programs.
const (
	subjectEdited  = "edited"
	subjectUnseen  = SharedSubject + "unseen" // one job may maintain all tables
	subjectColumns = "columns"
)

// review is stored. It covers the snapshots after one of the sink, up to another.
type review struct {
	After     int64 `json:"after"`
	UpTo      int64 `json:"up-to"`
	IsEdited  bool  `json:"edited,omitempty"`
	HasUnseen bool  `json:"unseen,omitempty"`
}

// storedReview returns an empty review if the sink has committed since.
func storedReview(m *iceberg.Metadata, last int64) (r review) {
	if json.Unmarshal([]byte(m.Properties[reviewProperty]), &r) != nil || r.After != last {
		return review{After: last, UpTo: last}
	}
	return r
}

// reviewOf covers the snapshots from the sink's last one to the current one.
func reviewOf(m *iceberg.Metadata, last int64) review {
	stored, r := storedReview(m, last), review{After: last, UpTo: m.CurrentSnapshotID}
	id := m.CurrentSnapshotID
	for range len(m.Snapshots) + 1 { // the bound is for a cycle
		s, kept := m.Snapshot(id)
		switch {
		case last == 0 || id == last:
			return r
		case id == stored.UpTo:
			r.IsEdited, r.HasUnseen = r.IsEdited || stored.IsEdited, stored.HasUnseen
			return r
		case !kept: // the stored review may be of the snapshots before it
			r.IsEdited, r.HasUnseen = r.IsEdited || stored.IsEdited, true
			return r
		}
		id, r.IsEdited = s.ParentID, r.IsEdited || mayChangeRows(s)
	}
	return r
}

// mayChangeRows is false for a compaction, and for a snapshot whose summary counts files, but nothing that was added or removed.
func mayChangeRows(s iceberg.Snapshot) bool {
	if s.Summary["operation"] == "replace" {
		return false
	}
	for key := range s.Summary {
		verb, _, _ := strings.Cut(key, "-")
		if isChange := verb == "added" || verb == "deleted" || verb == "removed"; isChange && s.Total(key) > 0 {
			return true
		}
	}
	return s.Summary[iceberg.TotalDataFiles] == ""
}

// storeReview returns the table with its review, which may be base.
func storeReview(ctx context.Context, catalog iceberg.Catalog, base *iceberg.Table) (*iceberg.Table, error) {
	last, current := StoredLedger(base.Metadata).Snapshot, base.CurrentSnapshotID
	if isCovered := last == 0 || current == storedReview(base.Metadata, last).UpTo; isCovered {
		return base, nil
	}
	text, _ := json.Marshal(reviewOf(base.Metadata, last)) // these types cannot fail
	return catalog.Commit(ctx, base, iceberg.Change{Properties: map[string]string{reviewProperty: string(text)}})
}

// StoreReview keeps what is known of other programs' snapshots, which may then expire. A failed commit is no error, since it can only add
// a warning. Errors: *Unusable, ErrReplaced.
func (t *Table) StoreReview(ctx context.Context) error {
	if t.base == nil || t.env.Now().Before(t.reviewAt) {
		return nil
	}
	switch now, err := storeReview(ctx, t.env.Catalog, t.base); {
	case err == nil && now != t.base:
		return t.follow(ctx, now, nil)
	case err != nil && !errors.Is(err, iceberg.ErrConflict):
		t.env.Logger.Warn("a table's note of other programs' snapshots is not stored yet", "identity", t.Name.String(), "err", err)
		t.reviewAt = t.env.Now().Add(upkeepBackoff)
	}
	return nil
}

// warnOfOthers sets the warnings about what other programs have done since the sink's last commit, and ends those that no longer hold.
func (l *Ledger) warnOfOthers(m *iceberg.Metadata) {
	stored := StoredLedger(m)
	warnIf := func(isDue bool, subject, text string) {
		if isDue {
			l.Warn(subject, text)
		} else if stored.Warnings[subject] == "" {
			delete(l.Warnings, subject)
		}
	}
	r := reviewOf(m, stored.Snapshot)
	warnIf(r.IsEdited, subjectEdited, "has had rows added, changed or deleted by another program, so it may differ from its topics. "+
		"Accepting that covers later edits too; if it was a mistake, build it again")
	warnIf(r.HasUnseen, subjectUnseen, "has had snapshots of another program that expired before the sink saw them. Unless they were "+
		"compactions, it may differ from its topics: build it again. Let snapshots expire only when they are some hours old")
	hasLostColumn := stored.Columns != (Columns{}) && columnsOf(m.Schema().Fields, stored.Columns.LastID) != stored.Columns
	warnIf(hasLostColumn, subjectColumns, "has had a column dropped or renamed by another program, so earlier rows may lack "+
		"values under that name. Accepting that covers later changes too; if it was a mistake, build it again")
}

// Columns identifies the fields of a schema, at any depth. A schema's ID would not do, since a catalog may reuse or remove it.
type Columns struct {
	LastID int    `json:"last-id"`
	Digest uint32 `json:"digest"` // the sum of the hashes of their IDs and names
}

// columnsOf leaves out the fields after an ID, which were added later.
func columnsOf(fields []iceberg.Field, lastID int) (c Columns) {
	for _, f := range fields {
		if f.ID <= lastID {
			nested, hash := columnsOf(f.Type.Fields, lastID), xxhash.Sum64String(strconv.Itoa(f.ID)+" "+f.Name)
			c = Columns{max(c.LastID, f.ID, nested.LastID), c.Digest + uint32(hash) + nested.Digest}
		}
	}
	return c
}
