package table

// A commit writes its files, and then asks the catalog to add their snapshot to the one that it has started from. If that fails, it loads
// the table:
//
//	the table has                        it means                           the commit
//	the new snapshot                     only the response was lost         has succeeded
//	another Ledger, or other columns     another attempt has taken over     ends with ErrReplaced
//	another snapshot, after a conflict   another program has committed      deletes its files, and starts again
//	anything else, after another error   the request may still be applied   deletes nothing, and ends with that error
//
// A request that is applied late is harmless: of it and the next attempt's first commit, only one can succeed.

import (
	"context"
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// maxTries limits how often a commit starts again.
const maxTries = 10

var (
	errStaleIndex = errors.New("the index of keys does not match the table, and is built again")
	// errRetry means that a snapshot was not added, because another program has committed. The Table has followed that.
	errRetry = errors.New("other programs keep committing to it")
	// errOvertaken means that a snapshot was added, and that another program has committed since. The Table has followed that.
	errOvertaken = errors.New("another program has committed after the sink")
)

// edit is what one snapshot changes.
type edit struct {
	added     []written
	removed   []*file
	deletions deletions // the rows that its delete files remove from the table
	fields    []iceberg.Field
	replaces  bool // it changes no row

	manifests []string // that were written for it, with their list
}

// Commit adds what is buffered to the table, with the Ledger. Errors: *Unusable, ErrReplaced.
func (t *Table) Commit(ctx context.Context) error {
	if err := t.stageAll(ctx); err != nil {
		return err
	}
	err := errRetry
	for try := 0; errors.Is(err, errRetry) && try < maxTries; try++ {
		err = t.tryCommit(ctx)
	}
	if err != nil {
		return err
	}
	t.pending, t.isKeyNew = pending{}, false
	clear(t.Properties)
	return t.bind()
}

func (t *Table) tryCommit(ctx context.Context) (err error) {
	e := &edit{fields: t.fields}
	if t.truncated {
		e.removed = slices.Collect(maps.Values(t.files))
	}
	var u *upsert
	if t.Ledger.Upsert {
		if u, err = t.prepareUpsert(ctx, e); err != nil {
			return err
		}
		e.deletions = u.deletions
	}
	own := e.added
	e.added = slices.Concat(own, t.staged)
	t.warnOfEarlyTimes(e.added)
	t.warnOfWideDecimals()
	switch err := t.publish(ctx, e); {
	case errors.Is(err, errOvertaken):
		return nil
	case errors.Is(err, errRetry):
		t.discard(ctx, own)
		return err
	case err != nil || u == nil:
		return err
	}
	return t.indexUpsert(ctx, u, t.truncated)
}

// discard deletes files that no snapshot has, or ever will have.
func (t *Table) discard(ctx context.Context, files []written) {
	for _, f := range files {
		_ = t.remove(ctx, f.url) // a file that stays is only unreferenced
	}
}

// publish commits the snapshot of an edit, and then applies the edit to the contents. Errors: errRetry, errOvertaken.
func (t *Table) publish(ctx context.Context, e *edit) error {
	change := iceberg.Change{Schema: t.newSchema(e.fields), Properties: maps.Clone(t.Properties)}
	schema := t.base.Schema()
	if change.Schema != nil {
		schema = *change.Schema
	}
	s := iceberg.Snapshot{
		ID: 1 + rand.Int64N(1<<63-1), ParentID: t.base.CurrentSnapshotID, Sequence: t.base.LastSequence + 1, SchemaID: &schema.ID,
		Summary: t.summary(e),
	}
	manifests, places, err := t.writeManifests(ctx, e, &s, schema)
	if err != nil {
		return err
	}
	ledger, nowMs := t.Ledger, t.env.Now().UnixMilli()
	s.TimestampMs = max(nowMs, t.base.LastUpdatedMs)
	ledger.Snapshot, ledger.Sequence, ledger.StampMs = s.ID, s.Sequence, max(nowMs, ledger.Stamp()+1)
	ledger.Columns = columnsOf(schema.Fields, math.MaxInt)
	change.Snapshot, change.Properties[ledgerProperty] = &s, ledger.String()
	next, failure := t.env.Catalog.Commit(ctx, t.base, change)
	if failure != nil {
		if next, err = t.env.Catalog.Load(ctx, t.Name); err != nil || next.Properties[ledgerProperty] != change.Properties[ledgerProperty] {
			return t.afterFailure(ctx, e, failure, next, err)
		}
	}
	if next.Properties[ledgerProperty] != change.Properties[ledgerProperty] || !reflect.DeepEqual(next.Schema().Fields, schema.Fields) {
		return ErrReplaced
	}
	if next.CurrentSnapshotID != s.ID {
		if err := t.load(ctx, next); err != nil { // base stays with its contents, so the next commit is a conflict
			return err
		}
		t.base, t.Ledger = next, ledger
		return errOvertaken
	}
	t.base, t.Ledger, t.manifests = next, ledger, manifests
	t.apply(e, s.Sequence, places)
	return nil
}

// afterFailure gets the error of a commit, and the result of a Load that has not shown its snapshot.
func (t *Table) afterFailure(ctx context.Context, e *edit, failure error, now *iceberg.Table, err error) error {
	if !errors.Is(failure, iceberg.ErrConflict) && !errors.Is(failure, iceberg.ErrNoTable) {
		return failure
	}
	if err := t.follow(ctx, now, err); err != nil {
		return err
	}
	for _, url := range e.manifests {
		_ = t.remove(ctx, url) // as in discard
	}
	return errRetry
}

// apply changes the contents. places has the manifest of each file that has a new one.
func (c *contents) apply(e *edit, sequence int64, places map[fileID]string) {
	for _, f := range e.removed {
		delete(c.files, f.id)
	}
	for _, f := range e.added {
		f.sequence, c.files[f.id] = sequence, f.file
	}
	for id, url := range places {
		c.files[id].manifest = url
	}
	for f, deleted := range e.deletions {
		for at := range deleted.all() {
			f.deleted.add(at)
		}
	}
}

// summary describes the snapshot of an edit with the names that Iceberg uses.
func (c *contents) summary(e *edit) map[string]string {
	totals := map[string]int64{}
	for _, name := range []string{
		iceberg.TotalRecords, iceberg.TotalPositionDeletes, iceberg.TotalEqualityDeletes, iceberg.TotalDataFiles, iceberg.TotalDeleteFiles,
		iceberg.TotalBytes, iceberg.TotalRows,
	} {
		totals[name] = 0
	}
	count := func(f *file, sign int64, dataFiles, records, deleteFiles, deletes, bytes string) {
		if totals[bytes] += sign * f.bytes; f.isData {
			totals[dataFiles], totals[records] = totals[dataFiles]+sign, totals[records]+sign*f.rows
		} else {
			totals[deleteFiles], totals[deletes] = totals[deleteFiles]+sign, totals[deletes]+sign*f.rows
		}
	}
	total := func(f *file, sign int64) {
		count(f, sign, iceberg.TotalDataFiles, iceberg.TotalRecords, iceberg.TotalDeleteFiles, iceberg.TotalPositionDeletes, iceberg.TotalBytes)
		if f.isData {
			totals[iceberg.TotalRows] += sign * (f.rows - f.deleted.count)
		}
	}
	for _, f := range c.files {
		total(f, 1)
	}
	for _, f := range e.added {
		total(f.file, 1)
		count(f.file, 1, "added-data-files", "added-records", "added-delete-files", "added-position-deletes", "added-files-size")
	}
	for _, f := range e.removed {
		total(f, -1)
		count(f, 1, "deleted-data-files", "deleted-records", "removed-delete-files", "removed-position-deletes", "removed-files-size")
	}
	for _, deleted := range e.deletions {
		totals[iceberg.TotalRows] -= deleted.count
	}
	summary := map[string]string{"operation": e.operation(totals["added-data-files"] > 0)}
	for name, n := range totals {
		summary[name] = strconv.FormatInt(n, 10)
	}
	return summary
}

// operation tells other writers which snapshots may conflict with theirs.
func (e *edit) operation(addsRows bool) string {
	switch {
	case e.replaces:
		return "replace"
	case len(e.removed) == 0 && len(e.deletions) == 0:
		return "append"
	case addsRows:
		return "overwrite"
	}
	return "delete"
}
