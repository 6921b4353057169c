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

	unsaved atomic.Pointer[string] // query.Failed, until the catalog has it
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

// supersedes reports whether a text takes the place of an earlier one in query.Failed. The first stays, unless it is only the warning of a
// doubtful time, which must not hide a failure.
func supersedes(text, earlier string) bool {
	return earlier == "" || pgtext.IsMisreading(earlier) && !pgtext.IsMisreading(text)
}

// hasFailure reports whether Failed has a text that no other supersedes.
func (q *query) hasFailure() bool { return q.Failed != "" && !pgtext.IsMisreading(q.Failed) }

// claim makes the text of a failure the unsaved one and returns it, or returns nil if an earlier one stays.
func (f *failures) claim(at syntax.Pos, why string) *string {
	for {
		earlier := f.unsaved.Load()
		if earlier != nil && !supersedes(why, *earlier) {
			return nil
		}
		if text := new(failureText(at, why)); f.unsaved.CompareAndSwap(earlier, text) {
			return text
		}
	}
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
// that every node knows it by the time the NULL is committed.
func (e *Engine) onFailure(app string, f *failures) func(syntax.Pos, string) {
	return func(at syntax.Pos, why string) {
		f.count(at, why)
		if q := e.read.Load().queries[app]; q == nil || q.Ended || !supersedes(why, q.Failed) {
			return
		}
		text := f.claim(at, why)
		if text == nil {
			return
		}
		save := func() (again bool, _ error) {
			err := e.storeFailure(app, *text)
			if err == nil {
				f.unsaved.CompareAndSwap(text, nil)
			}
			return err != nil, err
		}
		if again, _ := save(); again && e.ctx.Err() == nil {
			e.runs.Go(func() { _ = backoff.Retry(e.ctx, queryBackoff, save) }) // it only fails when the node closes
		}
	}
}

// withoutValues cuts a reason where it may begin to quote a record, which does not belong in the metadata.
func withoutValues(why string) string {
	if why = expr.Message(why); strings.ContainsAny(why, `:"'`) {
		why = strings.TrimSpace(why[:strings.IndexAny(why, `:"'`)]) + "…"
	}
	return clip(why)
}

func (e *Engine) storeFailure(app, text string) error {
	ctx, cancel := context.WithTimeout(e.ctx, failureWait)
	defer cancel()
	return e.change(ctx, func(draft *catalog) error {
		if q := draft.queries[app]; q != nil && !q.Ended && supersedes(text, q.Failed) {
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
	text := q.Failed
	if h != nil {
		text = *cmp.Or(h.failures.unsaved.Load(), &q.Failed)
	}
	return text
}
