package bind

import (
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	// maxOverlap bounds the number of hopping windows that contain a row.
	maxOverlap = 10_000
	// defaultGrace is the grace period of a WINDOW clause that names none.
	defaultGrace = 24 * time.Hour
)

// windowTable binds TUMBLE, HOP or SESSION in FROM.
func (b *binder) windowTable(w *syntax.WindowTable, outer, lateral *scope) *from {
	f := b.fromItem(w.Input, outer, lateral)
	if b.failed() {
		return f
	}
	s, c := &scope{from: f}, clause{name: w.Kind}
	op := &rel.Window{
		SizeMs: w.Size.Milliseconds(), AdvanceMs: w.Advance.Milliseconds(), OffsetMs: w.Offset.Milliseconds(), Session: w.Kind == "SESSION",
		Time: b.timeColumn(f, b.expression(&syntax.ColumnRef{Pos: w.Time.Pos, Name: w.Time}, s, c), w.Kind),
	}
	t, keys := b.extend(f.table, mapped(w.PartitionBy, func(e syntax.Expr) syntax.Expr { return b.expression(e, s, c) })...)
	op.PartitionBy = mapped(keys, t.place)
	bounds := []*column{b.newColumn("window_start", t.columns[op.Time].typ), b.newColumn("window_end", t.columns[op.Time].typ)}
	if f.table = b.window(t, op, bounds, w.Pos); w.Kind == "HOP" {
		f.record = f.repeated()
	}
	// The new bounds hide those of an input that has windows already.
	f.fields = slices.DeleteFunc(f.fields, func(f field) bool { return f.name == bounds[0].name || f.name == bounds[1].name })
	f.fields = append(f.fields, mapped(bounds, fieldOf)...)
	return b.named(f, f.relations[0].name, w.Alias)
}

func (b *binder) window(t *table, op *rel.Window, bounds []*column, pos syntax.Pos) *table {
	if !op.Session {
		op.AdvanceMs = cmp.Or(op.AdvanceMs, op.SizeMs)
	}
	switch {
	case op.SizeMs <= 0 || op.AdvanceMs < 0:
		b.refuse(invalidParameterValue, pos, "a window lasts at least a millisecond")
	case op.AdvanceMs > op.SizeMs:
		b.refuse(invalidParameterValue, pos, "the windows advance by more than their size, so rows would be skipped; swap the two")
	case !op.Session && op.SizeMs/op.AdvanceMs > maxOverlap:
		b.refuse(invalidParameterValue, pos,
			"each record would be in more than %d windows; write a longer ADVANCE BY, or slide", maxOverlap)
	}
	b.windowed = true
	return b.build(pos, t).finish(op, t.columns, bounds)
}

// windowClause adds the operator of ksqlDB's WINDOW to t, which has the keys of GROUP BY.
func (b *binder) windowClause(q *selection, t *table, keys []*column) *table {
	w := q.Window
	if q.from.changes || q.from.time == nil {
		b.refuse(wrongObjectType, w.Pos, "WINDOW is for streams, and %s is a table; write TUMBLE or HOP in FROM", q.from.description())
		return t
	}
	if grace := *cmp.Or(w.Grace, new(defaultGrace)); w.Retention != nil && *w.Retention-w.Size < grace {
		b.refuse(invalidParameterValue, w.Pos, "RETENTION is at least SIZE and GRACE PERIOD together; the latter is %v", grace)
	}
	t, times := b.extend(t, q.from.time)
	op := &rel.Window{
		Time: t.place(times[0]), SizeMs: w.Size.Milliseconds(), AdvanceMs: w.Advance.Milliseconds(),
		GraceMs: milliseconds(w.Grace), RetentionMs: milliseconds(w.Retention),
	}
	if w.Session {
		op.Session, op.EndsAtLastRow, op.PartitionBy = true, true, mapped(keys, t.place)
	}
	return b.window(t, op, q.bounds, w.Pos)
}

// within binds ksqlDB's WITHIN.
func (b *binder) within(j *join) {
	for _, side := range []*from{j.right, j.left} {
		if side.changes || side.time == nil {
			b.refuse(wrongObjectType, j.Pos, "WITHIN is for two streams, and %s is a table; leave it out", side.description())
			return
		}
	}
	j.op.Bounds = &rel.TimeBounds{
		Left: b.timeColumn(j.left, j.left.time, "WITHIN"), Right: b.timeColumn(j.right, j.right.time, "WITHIN"),
		LowMs: -j.Before.Milliseconds(), HighMs: j.After.Milliseconds(), GraceMs: milliseconds(j.Grace),
	}
}

func milliseconds(d *time.Duration) *int64 {
	if d == nil {
		return nil
	}
	return new(d.Milliseconds())
}

func (b *binder) checkEmit(q *syntax.Query, r *result) {
	if q.Emit != syntax.EmitFinal {
		return
	}
	if !b.windowed && b.records {
		b.refuse(featureNotSupported, q.EmitPos, "EMIT FINAL needs a WINDOW: no other result is ever final; write EMIT CHANGES")
	}
	watermarked := r.first != nil && r.first.GraceMs != nil
	if body, ok := q.Body.(*syntax.SelectBody); ok && body.Window != nil && body.Window.Grace == nil && !watermarked {
		b.refuse(featureNotSupported, body.Window.Pos,
			"EMIT FINAL gives a result when the grace is over; write GRACE PERIOD 10 SECONDS, say, into the WINDOW")
	}
}
