package transient

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/query"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// How long a pull query waits for a task that is starting or moving, and its retry interval.
const (
	taskWait  = 10 * time.Second
	taskPause = 25 * time.Millisecond
)

// lastWindowMs is far beyond any window, and far from an overflow.
const lastWindowMs = 1 << 50

// Store is the state store that has the rows of a table. See legacy.Store for its methods.
type Store interface {
	Computes() bool
	Complete(fromMs int64, streamTime time.Time) bool
	Read(ctx context.Context, q topology.Querier, keys []row.Row, fromMs, toMs int64, emit func(r row.Row, startMs, timeMs int64) error) error
}

// Scan implements batch.Scanner. It prefers the state store of a table's query, which saves building an index.
func (in *inputs) Scan(ctx context.Context, r batch.Request, emit func(row.Row) error) error {
	if in.Pins == nil && in.mayUseStore(r) {
		if store, g := in.Keeper(r.Source); canServe(store, r) {
			if ok, err := in.pull(ctx, store, g, r, emit); ok {
				return err
			}
		}
	}
	var err error
	if len(r.Keys) != 1 || slices.Contains(in.Repeated, r.Source.Name) {
		err = in.pinWhole(r.Source)
	} else if !slices.Contains(in.Materialized, r.Source.Name) { // one row is always whole
		err = in.topics.AwaitWithheld(ctx, r.Source.Topic)
		in.topics.WarnOfWithheld(r.Source.Topic)
	}
	if err != nil {
		return err
	}
	return in.topics.Scan(ctx, r, emit)
}

// The pseudocolumns that a store has, as offsets in source.Source.Fields after the declared columns.
const (
	timeField  = 0
	startField = 4
	endField   = 5
)

// canServe reports whether there is a store, and whether it has ROWTIME if the request needs that.
func canServe(store Store, r batch.Request) bool {
	if s, ok := store.(interface{ LacksTimes() bool }); ok && s.LacksTimes() {
		return !slices.Contains(r.Fields, len(r.Source.Columns)+timeField)
	}
	return store != nil
}

// mayUseStore is false for a table that the query scans twice, because a store may change between the scans.
func (s *Select) mayUseStore(r batch.Request) bool {
	table := r.Source
	if !table.Table || r.History || table.Timestamp != "" || table.Session || slices.Contains(s.Repeated, table.Name) {
		return false
	}
	isView := slices.Contains(s.Materialized, table.Name)
	// Equal keys may have different bytes, and only an index finds them all. But every view stores both zeros under one key, and its
	// topic has lost the sign.
	needsIndex := func(t row.Type) bool {
		isDoubleOfView := isView && t.Kind == row.Double && t.Rules == nil
		return expr.Canonical(t) != nil && !isDoubleOfView
	}
	if r.Keys != nil && slices.ContainsFunc(table.KeyTypes(), needsIndex) {
		return false
	}
	// The topic of any other table may have rows that its query has not written, which joins and aggregates have always seen.
	if !isView && !onlyLists(s.Plan.Root, true) {
		return false
	}
	return !slices.ContainsFunc(r.Fields, func(field int) bool {
		return field-len(table.Columns) > timeField && field-len(table.Columns) < startField
	})
}

// Explain formats the plan of a query that ends, with the way in which each table is read. keeper is as in Query.
func (s *Select) Explain(scope expr.Scope, keeper func(sql.Source) (Store, *plan.Graph)) string {
	return rel.ExplainScans(s.Plan, func(parent, n *rel.Node) string {
		r, from := batch.RequestOf(s.Plan, scope, parent, n), "index"
		if !r.Source.Table || r.History {
			return ""
		}
		if store, _ := keeper(r.Source); canServe(store, r) && s.mayUseStore(r) {
			from = "state store"
		}
		if r.Keys != nil {
			return " (" + from + ", by key)"
		}
		return " (" + from + ")"
	})
}

// pull reads a table from its store. ok is false if the topic has to be read instead.
func (in *inputs) pull(ctx context.Context, store Store, g *plan.Graph, r batch.Request, emit func(row.Row) error) (ok bool, err error) {
	declared := len(r.Source.Columns)
	low, high := r.Range(declared + startField)
	fromMs, toMs := min(max(low, 0), lastWindowMs), min(max(high, 0), lastWindowMs)+1
	if !in.complete(store, g, fromMs) {
		return false, nil
	}
	in.listsStore = r.Keys == nil && !in.Exports && onlyLists(in.Plan.Root, false)
	values, emitted := make(row.Row, len(r.Fields)), false
	pages := in.buffers.Sibling()
	defer pages.Release()
	ahead := &scan.ReadAhead{Querier: in.Querier, Helpers: in.of.helpers, Memory: in.buffers.Sibling()}
	defer ahead.Close()
	found := func(stored row.Row, startMs, timeMs int64) error {
		pseudo := [...]int64{timeField: timeMs, startField: startMs, endField: startMs + r.Source.WindowMs}
		for i, field := range r.Fields {
			if field < declared {
				values[i] = stored[field]
			} else {
				values[i] = row.FromInt(pseudo[field-declared])
			}
		}
		emitted = true
		return emit(values)
	}
	read := func() error { return store.Read(ctx, stores{in.session, pages, ahead}, r.Keys, fromMs, toMs, found) }
	if store.Computes() { // the expressions of the table's query do not know ctx
		err = g.Interruptible(expr.ForReader(ctx), read)
	} else { // which saves a lookup the stack trace that Interruptible takes
		err = read()
	}
	if err == nil && !in.complete(store, g, fromMs) {
		err = fault.New(fault.TaskNotRunning, "windows of %s may have left its store while they were read", r.Source.Name).WithHint("ask again")
	}
	return emitted || !errors.Is(err, fault.TaskNotRunning), err
}

// onlyLists reports whether a plan does no more than filter and project one input.
func onlyLists(n *rel.Node, orLimits bool) bool {
	switch n.Op.(type) {
	case *rel.Project, *rel.Filter:
		return onlyLists(n.Inputs[0], orLimits)
	case *rel.Limit:
		return orLimits && onlyLists(n.Inputs[0], orLimits)
	case *rel.Scan:
		return true
	}
	return false
}

// complete reports whether a store still has all windows from fromMs on. The clock usually decides that without a request.
func (s *session) complete(store Store, g *plan.Graph, fromMs int64) bool {
	if store.Complete(fromMs, time.UnixMilli(math.MaxInt64/2)) || g.MaxAhead > 0 && store.Complete(fromMs, time.Now().Add(g.MaxAhead)) {
		return true
	}
	at, known := s.StreamTime(g.App)
	return known && store.Complete(fromMs, at)
}

// stores wraps the session's Querier with retries, for as long as the session may continue.
type stores struct {
	s     *session
	page  *querymemory.Lease // holds the last page
	ahead *scan.ReadAhead
}

func (q stores) QueryRow(ctx context.Context, g query.Get) (query.Got, error) {
	g.Wait = false
	return retryWhileMoving(q.s, func() (query.Got, error) { return q.s.Querier.QueryRow(ctx, g) })
}

func (q stores) QueryPage(ctx context.Context, request query.Scan) (query.Page, error) {
	request.Wait = false
	page, err := retryWhileMoving(q.s, func() (query.Page, error) {
		if page, ok := q.ahead.Take(request); ok {
			return page, nil
		}
		return q.s.Querier.QueryPage(ctx, request)
	})
	if err != nil {
		return page, err
	}
	if err := q.page.Take(ctx, scan.PageBytes(page)-q.page.Held(), "the rows of a state store"); err != nil {
		return page, q.s.end(err)
	}
	q.ahead.Follow(ctx, request, page)
	return page, nil
}

func retryWhileMoving[A any](s *session, ask func() (A, error)) (a A, err error) {
	for by := time.Now().Add(taskWait); ; {
		if err := s.look(); err != nil {
			return a, err
		}
		a, err = ask()
		code := fault.CodeOf(err)
		if code != fault.UnknownApp && (!code.Retryable() || code == fault.CorruptRecord) {
			return a, err
		}
		if !time.Now().Before(by) {
			return a, fault.New(fault.TaskNotRunning, "the query that keeps the table has not responded within %s: %w", taskWait, err).
				WithHint("ask again in a moment; SHOW QUERIES tells how it is")
		}
		_ = backoff.Sleep(s.ctx, taskPause) // the loop checks the context
	}
}
