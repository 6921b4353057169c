package statements

// One RESUME ends several warnings of a query, and so accepts them. Therefore none may hide another, or be hidden by any other status.

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/backoff"
)

const mayHaveMisread = "may have misread a record"

// resumableWarnings describes all that dismissWarnings clears, except what the text named already has. h may be nil.
func (e *Engine) resumableWarnings(q *query, h *hosted, named string) string {
	return joinWarnings(e.eachResumableWarning(q, h, named)...)
}

func (e *Engine) eachResumableWarning(q *query, h *hosted, named string) (all []string) {
	add := func(introduction, detail string) {
		if !strings.Contains(named, detail) {
			all = withNew(all, introduction+detail)
		}
	}
	for _, failure := range []string{failureOf(q, h), q.Failed} { // they differ until a task has found that another was first
		if failure != "" {
			add("", failure+"; "+e.failureRemedy(q))
		}
	}
	if why := e.recreatedTable(q); why != "" {
		add("it "+keepsDeletedRows+": ", why)
	}
	if q.Trimmed != nil {
		add("it "+lacksRecords+": ", e.trimRemedy(q))
	}
	if q.Inexact != "" {
		add("it "+resumedInexactly+": ", q.inexactRemedy())
	}
	if q.Replayed {
		add("it "+joinedReplay+": ", q.replayRemedy())
	}
	if texts := misreadingsOf(q, h); texts != "" {
		add("", texts+"; "+q.misreadingRemedy())
	}
	return all
}

// acceptWarnings also returns the warnings as notices, since one may have arisen after the user's last read.
func (b *binder) acceptWarnings(q *query) {
	for _, text := range b.engine.eachResumableWarning(q, nil, "") { // an unsaved one is stored afterwards, and stays
		b.remark("this accepts a warning of query %s: %s", q.ID, b.hideConnectors(text))
	}
	// It waits also without a warning, which another RESUME may just have ended.
	b.step.fill = func(ctx context.Context, _ *Result) error { return backoff.Sleep(ctx, confirmationLease) }
	b.draft.update(q, b.engine.dismissWarnings)
}

// dismissWarnings is for a RESUME of a running query by its name.
func (e *Engine) dismissWarnings(q *query) {
	e.dismissFailure(q)
	q.Trimmed, q.Replayed, q.Inexact, q.TableIDs = nil, false, "", e.tableIDs(q)
}

// withResumable completes the problem of a query for its readers. Only doubtful times have no problem of their own. h may be nil.
func (e *Engine) withResumable(p problem, q *query, h *hosted) problem {
	if more := e.resumableWarnings(q, h, p.detail); more != "" {
		p.what, p.detail = cmp.Or(p.what, mayHaveMisread), joinWarnings(p.detail, more)
	}
	return p
}

// joinWarnings leaves out the empty ones.
func joinWarnings(all ...string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(all), func(text string) bool { return text == "" }), "; also, ")
}
