package statements

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// headlessBackoff is the delay between two checks of a topic that a headless file waits for.
var headlessBackoff = backoff.Policy{Min: 20 * time.Millisecond, Max: 2 * time.Second}

// startHeadless makes the catalog match the file. Statements whose topics are still missing or empty are applied later.
func (e *Engine) startHeadless(ctx context.Context) error {
	all, _, err := e.parse(ctx, e.requester(engineCaller), &Request{Text: e.config.Headless})
	if err != nil {
		return err
	}
	c, _ := e.catalog()
	waits, err := e.applyFile(ctx, all, c.file)
	if err != nil && !errors.Is(err, errOtherFile) && (ctx.Err() != nil || !codeOf(err, 0).Retryable()) {
		return err
	}
	if waits = errors.Join(waits, err); waits != nil {
		e.fileWaits.Store(true)
		e.runs.Go(func() { e.retryFile(all, c.file, waits) })
	}
	return nil
}

// errOtherFile stops a node's retries: two nodes retrying with different files would undo each other's queries for ever.
var errOtherFile = errors.New("a node has started with another file since")

// fileWaitsWarning has no reason, which could name topics that the reader may not describe.
const fileWaitsWarning = warningPrefix + "statements of this node's SQL file wait, so queries may be missing; the node's log says why"

func (e *Engine) retryFile(all []syntax.Statement, found string, waits error) {
	defer e.fileWaits.Store(false)
	for told, attempt := "", 0; waits != nil; attempt++ {
		if why := waits.Error(); why != told {
			told = why
			e.ports.Logger.Warn("statements of the sql file wait", "why", why)
		}
		if headlessBackoff.Wait(e.ctx, attempt) != nil {
			return
		}
		still, err := e.applyFile(e.ctx, all, found)
		if errors.Is(err, errOtherFile) {
			e.ports.Logger.Warn("statements of the sql file are given up", "err", err)
			return
		}
		waits = errors.Join(still, err)
	}
	e.ports.Logger.Info("all statements of the sql file are made")
}

// applyFile stores the file's catalog, replacing that of the file found at the start. waits describes the deferred statements.
func (e *Engine) applyFile(ctx context.Context, all []syntax.Statement, found string) (waits, err error) {
	if err := e.catchUp(ctx); err != nil {
		return nil, err
	}
	a, sampler := e.requester(engineCaller), e.sampler(ctx)
	var begun, ended []string
	var steps []*step
	err = e.change(ctx, func(draft *catalog) error {
		before, own := draft.draft(), fmt.Sprintf("%.16x", sha256.Sum256([]byte(e.config.Headless)))
		if draft.file != own && draft.file != found {
			return errOtherFile
		}
		draft.file = own
		b := e.binder(a, sampler, draft, Request{})
		if steps, waits, err = b.file(all, before); err != nil {
			return marked(e.config.Headless, err)
		}
		if _, err := draft.changes(before); err != nil {
			return err
		}
		begun, ended = missingIn(before, draft), missingIn(draft, before)
		for _, onlyAsk := range []bool{true, false} {
			for _, s := range steps {
				if err := e.prepare(ctx, a, s, onlyAsk); err != nil {
					return fmt.Errorf("%.60s: %w", s.result.Statement, err)
				}
			}
		}
		return nil
	})
	if err == nil && len(begun)+len(ended) > 0 {
		e.ports.Logger.Info("queries follow the sql file", "begun", begun, "terminated", ended)
		e.logWarnings(steps)
	}
	if waits != nil {
		waits = marked(e.config.Headless, waits)
	}
	return waits, err
}

// logWarnings is for the statements of the file, whose results no client sees.
func (e *Engine) logWarnings(steps []*step) {
	for _, s := range steps {
		for _, note := range s.result.Notes {
			if why, ok := strings.CutPrefix(note, warningPrefix); ok {
				e.ports.Logger.Warn("a statement of the sql file has a warning", "name", s.change.name, "why", why)
			}
		}
	}
}

// missingIn lists the queries of one catalog that are absent or terminated in another.
func missingIn(c, of *catalog) (ids []string) {
	for _, q := range of.live(func(q *query) bool { return c.queries[q.App] == nil || c.queries[q.App].Ended }) {
		ids = append(ids, q.ID)
	}
	return ids
}

// file builds the draft from the statements alone. However, a query that is compatible with a previous one continues with its
// state, and the previous results of a deferred statement are kept.
func (b *binder) file(all []syntax.Statement, before *catalog) (steps []*step, waits, err error) {
	clear(b.draft.sources)
	clear(b.draft.queries)
	b.before, b.inFile = before, map[string]bool{}
	for _, st := range all {
		b.inFile[st.Span().Text] = true
	}
	var waiting []syntax.Statement
	for _, st := range all {
		if !belongsInFile(st) {
			err = errors.Join(err, syntax.Errorf(st.Span().Pos, "a headless file says what there is, at every start: "+
				"it has only CREATE of streams, tables and views, INSERT … SELECT, SET and UNSET"))
			continue
		}
		known := b.draft.draft()
		switch s, refused := b.bind(st); {
		case refused == nil:
			if b.unchanged(known) {
				s.schemas = nil // a node must start even while the registry is unavailable
			}
			steps = append(steps, s)
		case errors.Is(b.cause, errFollows):
			waiting = append(waiting, st)
		case errors.Is(b.cause, errNotYet) || b.cause != nil && codeOf(b.cause, 0).Retryable():
			waiting, waits = append(waiting, st), errors.Join(waits, refused)
		default:
			err = errors.Join(err, b.causing(refused))
		}
	}
	b.keep(waiting)
	for _, q := range before.queries {
		if b.draft.queries[q.App] == nil {
			b.draft.end(q)
		}
	}
	return steps, waits, err
}

// unchanged reports whether everything that the last statement added to the draft existed at the previous start.
func (b *binder) unchanged(known *catalog) bool {
	for _, app := range differing(known.queries, b.draft.queries) {
		if old := b.before.queries[app]; old == nil || old.Statement != b.draft.queries[app].Statement {
			return false
		}
	}
	return len(b.step.topics) == 0
}

func belongsInFile(st syntax.Statement) bool {
	switch st := st.(type) {
	case *syntax.Create, *syntax.CreateView, *syntax.Set:
		return true
	case *syntax.Insert:
		return st.Persistent()
	}
	return false
}

// keep carries over the previous results of deferred statements, and the declarations that they read.
func (b *binder) keep(waiting []syntax.Statement) {
	var names []string
	for _, st := range waiting {
		name, creates := created(st)
		if creates {
			names = append(names, name.Text)
		}
		for _, q := range b.before.live(func(q *query) bool { return q.Statement == st.Span().Text || creates && q.makes(name.Text) }) {
			b.draft.queries[q.App], names = q, slices.Concat(names, q.Reads)
		}
	}
	for _, name := range names {
		if s := b.before.sources[fold(name)]; s != nil && b.draft.sources[fold(name)] == nil {
			b.draft.sources[fold(name)] = s
		}
	}
}
