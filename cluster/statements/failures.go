package statements

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// failures counts the failed expressions of a query, by their position in its text. It is safe for concurrent use.
type failures struct {
	mu sync.Mutex
	at map[syntax.Pos]*Failure

	total     atomic.Uint64
	claims    sync.Map // by slotOf: one task at a time stores a text
	unsaved   sync.Map // by slotOf: the texts of query.Failed and query.Misread, until the catalog has them
	confirmed atomic.Pointer[confirmedQuery]
}

// confirmedQuery is a query as the cluster's catalog had it at some time, or later.
type confirmedQuery struct {
	*query
	at time.Time
}

// confirmationLease is for how long a task relies on a stored warning. The RESUME that ends the warning returns only after that time, so
// a later failure is stored again, however much the metadata of the task's node lags.
const confirmationLease = 500 * time.Millisecond

// isStored reports whether a recent look at the cluster's catalog has found a warning that covers a reason.
func (f *failures) isStored(why string) bool {
	q := f.confirmed.Load()
	return q != nil && time.Since(q.at) < confirmationLease && !q.lacks(why)
}

func (f *failures) claim(slot string) bool {
	_, isTaken := f.claims.LoadOrStore(slot, true)
	return !isTaken
}

// count keeps the newest reason.
func (f *failures) count(at syntax.Pos, why string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.at == nil {
		f.at = map[syntax.Pos]*Failure{}
	}
	if f.at[at] == nil {
		f.at[at] = &Failure{Line: at.Line, Column: at.Column}
	}
	f.at[at].Why = why
	f.at[at].Count++
	f.total.Add(1)
}

func (f *failures) list() []Failure {
	f.mu.Lock()
	defer f.mu.Unlock()
	var all []Failure
	for _, failure := range f.at {
		all = append(all, *failure)
	}
	slices.SortFunc(all, func(a, b Failure) int { return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column)) })
	return all
}

// inexactMark is in the reason for a value that was kept but may be compared wrongly, such as an unknown enum label.
const inexactMark = " may differ from the database's"

// failureWait is how long a task waits for the catalog to take its query's first failure.
const failureWait = 2 * time.Second

// slotOf is the same for reasons of which only the first is kept. Each warning of a doubtful time has its own, so that it neither hides
// a failure nor is hidden by one.
func slotOf(why string) string {
	if pgtext.IsMisreading(why) {
		return why
	}
	return ""
}

// lacks reports whether a reason is still to be stored.
func (q *query) lacks(why string) bool {
	if pgtext.IsMisreading(why) {
		return !q.Ended && !slices.Contains(q.Misread, why)
	}
	return !q.Ended && q.Failed == ""
}

func failureText(at syntax.Pos, why string) string {
	if at == (syntax.Pos{}) { // of a record's value
		return withoutValues(why)
	}
	if use, _, inexact := strings.Cut(why, inexactMark); inexact {
		return fmt.Sprintf("at %d:%d, %s%s for an unknown value", at.Line, at.Column, withoutValues(use), inexactMark)
	}
	return fmt.Sprintf("the expression at %d:%d has failed and given NULL: %s", at.Line, at.Column, withoutValues(why))
}

// onFailure returns the sql.Env.Failed of a persistent query. The first failure is stored in the catalog before its task goes on, so
// that every node knows it by the time the NULL is committed. While failures go on, a task also waits once in each confirmationLease,
// to learn whether the catalog still has the warning. If the metadata is slower than that, the tasks go on meanwhile.
func (e *Engine) onFailure(app string, f *failures) func(syntax.Pos, string) {
	return func(at syntax.Pos, why string) {
		f.count(at, why)
		q := e.read.Load().queries[app]
		if q == nil || q.Ended || !q.lacks(why) && f.isStored(why) {
			return
		}
		text, slot := failureText(at, why), slotOf(why)
		if !f.claim(slot) {
			return
		}
		if q.lacks(why) {
			f.unsaved.Store(slot, text)
		}
		began := time.Now()
		again, _ := e.saveClaimed(app, f, slot, text)
		if isSlow := time.Since(began) >= confirmationLease; isSlow && !again { // the task would wait at each failure
			again = f.claim(slot)
		}
		if again && e.ctx.Err() == nil {
			e.runs.Go(func() { e.keepSaving(app, f, slot, text) })
		}
	}
}

// keepSaving backs off only after an error, since only then does the node show the text meanwhile.
func (e *Engine) keepSaving(app string, f *failures, slot, text string) {
	_ = backoff.Retry(e.ctx, queryBackoff, func() (again bool, err error) { // it only fails when the node closes
		for again = true; again && err == nil; {
			again, err = e.saveClaimed(app, f, slot, text)
		}
		return again, err
	})
}

// saveClaimed is one attempt to store a text. It releases the slot unless another attempt is needed.
func (e *Engine) saveClaimed(app string, f *failures, slot, text string) (again bool, _ error) {
	began, total := time.Now(), f.total.Load()
	if err := e.storeFailure(app, text); err != nil {
		f.unsaved.Store(slot, text)
		return true, err
	}
	if c, _ := e.catalog(); c.queries[app] != nil {
		f.confirmed.Store(&confirmedQuery{c.queries[app], began})
	}
	f.unsaved.Delete(slot)
	f.claims.Delete(slot)
	// The other tasks have left their failures to this attempt, and a slow one may have outlasted a RESUME.
	mayFollowResume := f.total.Load() != total && time.Since(began) >= confirmationLease
	return mayFollowResume && f.claim(slot), nil
}

// withoutValues cuts a reason where it may begin to quote a record, which does not belong in the metadata.
func withoutValues(why string) string {
	if why = expr.Message(why); strings.ContainsAny(why, `:"'`) {
		why = strings.TrimSpace(why[:strings.IndexAny(why, `:"'`)]) + "…"
	}
	return clip(why)
}

// storeFailure catches up first, since this node's catalog may still have a warning that a RESUME has ended.
func (e *Engine) storeFailure(app, text string) error {
	ctx, cancel := context.WithTimeout(e.ctx, failureWait)
	defer cancel()
	if err := e.ports.CatchUp(ctx); err != nil {
		return err
	}
	return e.change(ctx, func(draft *catalog) error {
		switch q := draft.queries[app]; {
		case q == nil || !q.lacks(text):
		case pgtext.IsMisreading(text):
			draft.update(q, func(q *query) { q.Misread = append(slices.Clip(q.Misread), text) })
		default:
			draft.setFailed(app, text)
		}
		return nil
	})
}

func (c *catalog) setFailed(app, text string) {
	q := *c.queries[app]
	q.Failed, c.queries[app] = text, &q
}

// failureOf describes the first failed expression of a query, or returns "". h may be nil.
func failureOf(q *query, h *hosted) string {
	if h != nil {
		if text, unsaved := h.failures.unsaved.Load(""); unsaved {
			return text.(string)
		}
	}
	return q.Failed
}

// misreadingsOf describes the doubtful times of a query's records, or returns "". h may be nil.
func misreadingsOf(q *query, h *hosted) string {
	texts := slices.Clip(q.Misread)
	if h != nil {
		for slot, text := range h.failures.unsaved.Range {
			if slot != "" {
				texts = withNew(texts, text.(string))
			}
		}
	}
	return joinWarnings(texts...)
}
