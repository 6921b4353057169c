package table

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/datafile"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/manifest"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

const (
	// maxRounds limits the merges between two commits of rows.
	maxRounds = 4
	// upkeepBackoff is the pause after maintenance has failed.
	upkeepBackoff = time.Minute
)

// upkeep is the state of a table's maintenance.
type upkeep struct {
	failure   error
	retryAt   time.Time
	reviewAt  time.Time // StoreReview has failed, and waits until then
	orphansAt time.Time // when they are next looked for
	unproven  error     // why the last search has deleted none
	unchecked error     // why expiry may delete nothing; see checkExpiry
}

// Maintain merges files, expires snapshots and deletes unreferenced files, as far as that is due. It does nothing while rows are
// buffered. Most failures only become a Trouble, so that rows keep arriving. Errors: *Unusable, ErrReplaced.
func (t *Table) Maintain(ctx context.Context) error {
	if t.base == nil || t.dirty || t.env.Now().Before(t.retryAt) {
		return nil
	}
	err := t.checkExpiry(ctx)
	if merging := t.merge(ctx); err != nil {
		err = errors.Join(err, merging)
	} else {
		err = errors.Join(merging, t.expire(ctx), t.removeOrphans(ctx))
	}
	if _, unusable := errors.AsType[*Unusable](err); unusable || errors.Is(err, ErrReplaced) || ctx.Err() != nil {
		return err
	}
	if t.failure = err; err != nil {
		t.env.Logger.Warn("maintenance of a table has failed, and is tried again", "identity", t.Name.String(), "err", err)
		t.retryAt = t.env.Now().Add(upkeepBackoff)
	}
	return nil
}

// Trouble returns why maintenance does not work, or nil.
func (t *Table) Trouble() error { return errors.Join(t.failure, t.unproven, t.unchecked) }

func (t *Table) merge(ctx context.Context) error {
	for range maxRounds {
		plan := t.planMerges(t.env.TargetBytes, t.base.LastSequence)
		if len(plan.data)+len(plan.deletes) == 0 {
			break
		}
		switch err := t.rewrite(ctx, plan, t.base.Schema().Fields, nil); {
		case errors.Is(err, errRetry), errors.Is(err, errOvertaken):
		case err != nil:
			return fmt.Errorf("merge files: %w", err)
		}
	}
	return nil
}

// Retype rewrites all rows, with convert, for columns that Iceberg cannot widen. No row may be buffered. After an error of convert, the
// table is as before.
func (t *Table) Retype(ctx context.Context, fields []iceberg.Field, lastID int, convert func(*cell.Value) error) error {
	err := errRetry
	for try := 0; errors.Is(err, errRetry) && try < maxTries; try++ {
		var plan mergePlan
		for _, f := range t.files {
			if f.isData {
				plan.data = append(plan.data, []*file{f})
			} else {
				plan.deletes = append(plan.deletes, []*file{f})
			}
		}
		err = t.rewrite(ctx, plan, fields, convert)
	}
	if err != nil && !errors.Is(err, errOvertaken) {
		return err
	}
	return t.SetFields(fields, lastID)
}

// rewrite commits a plan. The new files have these fields, and convert, which may be nil, changes their rows.
func (t *Table) rewrite(ctx context.Context, plan mergePlan, fields []iceberg.Field, convert func(*cell.Value) error) (err error) {
	var x *tableIndex // stays nil if the index has to be built again anyway
	if t.Ledger.Upsert {
		if err = t.checkIndex(); t.indexed {
			x, err = t.beginIndexing()
		}
	}
	e := &edit{fields: fields, replaces: convert == nil, removed: slices.Concat(slices.Concat(plan.data, plan.deletes)...)}
	for i := 0; err == nil && i < len(plan.data); i++ {
		err = t.mergeData(ctx, plan.data[i], e, x, convert)
	}
	leaving := map[*file]bool{}
	for _, f := range e.removed {
		leaving[f] = true
	}
	for i := 0; err == nil && i < len(plan.deletes); i++ {
		err = t.mergeDeletes(ctx, plan.deletes[i], leaving, e)
	}
	if err != nil {
		t.discard(ctx, e.added)
		return err
	}
	if err = t.publish(ctx, e); errors.Is(err, errRetry) {
		t.discard(ctx, e.added)
	}
	if err != nil || x == nil {
		return err
	}
	return t.endIndexing(x)
}

// mergeData writes the rows of a group that are not deleted, and points the index at them.
func (t *Table) mergeData(ctx context.Context, group []*file, e *edit, x *tableIndex, convert func(*cell.Value) error) error {
	group = slices.DeleteFunc(slices.Clone(group), func(f *file) bool { return f.deleted.count == f.rows })
	if len(group) == 0 {
		return nil
	}
	stored := e.fields
	if convert != nil {
		stored = t.fields
	}
	var values cell.Value
	var key, converted []byte
	merged, err := t.writeFile(ctx, manifest.Data, group[0].partition, e.fields, func(w *datafile.Writer, id fileID) error {
		for _, f := range group {
			err := t.readFile(ctx, f, stored, nil, func(at int64, row []byte) (err error) {
				if f.deleted.has(at) {
					return nil
				}
				if x != nil {
					key = t.keyOf(key[:0], row)
					err = x.move(key, location{f.id, at}, location{id, w.Rows()})
				}
				if err == nil && convert != nil {
					values.Decode(row)
					err = convert(&values)
					converted = cell.Append(converted[:0], values)
					row = converted
				}
				if err != nil {
					return err
				}
				return w.Write(row)
			})
			if f.unreadable = errors.Is(err, datafile.ErrUnreadable); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		e.added = append(e.added, merged)
	}
	return err
}

// mergeDeletes writes the positions of a group whose data files stay in the table.
func (t *Table) mergeDeletes(ctx context.Context, group []*file, leaving map[*file]bool, e *edit) error {
	d := deletions{}
	for _, f := range group {
		needed := false
		for id := range f.targets {
			needed = needed || t.files[id] != nil && !leaving[t.files[id]]
		}
		if !needed {
			continue
		}
		err := t.readDeletes(ctx, f, func(target *file, at int64) {
			if !leaving[target] {
				d.add(target, at)
			}
		})
		if err != nil {
			return err
		}
	}
	return t.writeDeletes(ctx, d, e)
}
