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
	"slices"
	"strings"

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
		case !kept:
			r.HasUnseen = true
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
	if isCovered := last == 0 || current == last || current == storedReview(base.Metadata, last).UpTo; isCovered {
		return base, nil
	}
	text, _ := json.Marshal(reviewOf(base.Metadata, last)) // these types cannot fail
	return catalog.Commit(ctx, base, iceberg.Change{Properties: map[string]string{reviewProperty: string(text)}})
}

// StoreReview keeps what is known of other programs' snapshots, which may then expire. A failed commit is no error, since it can only add
// a warning, and the next call tries again. Errors: *Unusable, ErrReplaced.
func (t *Table) StoreReview(ctx context.Context) error {
	if t.base == nil {
		return nil
	}
	if now, err := storeReview(ctx, t.env.Catalog, t.base); err == nil && now != t.base {
		return t.follow(ctx, now, nil)
	}
	return nil
}

// warnOfOthers sets the warnings about what other programs have done since the sink's last commit. Undoing that ends them.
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
		"compactions, it may differ from its topics. Let snapshots expire only when they are some hours old")
	warnIf(hasLostColumn(m, stored), subjectColumns, "has had a column dropped or renamed by another program, so earlier rows may lack "+
		"values under that name. Accepting that covers later changes too; if it was a mistake, build it again")
}

// hasLostColumn compares the current schema with that of the sink's last commit. If that has expired, it assumes a loss.
func hasLostColumn(m *iceberg.Metadata, l Ledger) bool {
	if l.Schema == nil || *l.Schema == m.CurrentSchemaID {
		return false
	}
	at := slices.IndexFunc(m.Schemas, func(s iceberg.Schema) bool { return s.ID == *l.Schema })
	return at < 0 || lacksField(m.Schema().Fields, m.Schemas[at].Fields)
}

// lacksField reports whether an earlier field, at any depth, is gone or has another name.
func lacksField(now, earlier []iceberg.Field) bool {
	byID := make(map[int]iceberg.Field, len(now))
	for _, f := range now {
		byID[f.ID] = f
	}
	return slices.ContainsFunc(earlier, func(was iceberg.Field) bool {
		f, exists := byID[was.ID]
		return !exists || f.Name != was.Name || lacksField(f.Type.Fields, was.Type.Fields)
	})
}
