package transient

import (
	"context"
	"math"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/query"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// How long a pull query waits for a task that is starting or moving, and its retry interval.
const (
	taskWait  = 10 * time.Second
	taskPause = 25 * time.Millisecond
)

// pull serves a query from the state stores of the query that produces the table. ok is false if there is none, or its stores
// cannot serve the query.
func (s *session) pull(st *syntax.Select) (ok bool, err error) {
	table, err := s.Env.Source(st.From.Name)
	if err != nil || !table.Table || s.Keeper == nil {
		return false, nil // the planner reports this error together with all others
	}
	keeper := s.Keeper(table)
	if keeper == nil {
		return false, nil
	}
	p, ok, err := sql.CompilePull(st, s.Env, keeper)
	if !ok || err != nil || !s.complete(p, keeper) {
		return false, err
	}
	s.header.Columns = p.Columns
	s.of.reads(s.entry, []string{table.Name})
	if err := s.watch.begin([]string{table.Topic}, false); err != nil {
		return true, err
	}
	if s.left == 0 {
		return true, errLimit
	}
	given := 0
	err = p.Run(s.ctx, stores{s}, func(r row.Row) error {
		if given++; !p.ByKey && st.Limit < 0 && given > s.of.limits.ScanRows {
			return s.end(s.of.limits.tooManyRows())
		}
		// The header waits for the first row, because until then a gateway can still reject the whole query.
		if err := s.begin(); err != nil {
			return err
		}
		return s.give(r, false)
	})
	if err == nil && !s.complete(p, keeper) {
		err = fault.New(fault.TaskNotRunning, "windows of %s may have left its store while they were read", table.Name).WithHint("ask again")
	}
	return true, err
}

// complete reports whether a query's stores still have all windows that a pull query selects. The clock usually decides that
// without a request.
func (s *session) complete(p *sql.Pull, keeper *sql.Plan) bool {
	g := keeper.Topology.Graph()
	if p.Complete(time.UnixMilli(math.MaxInt64/2)) || g.MaxAhead > 0 && p.Complete(time.Now().Add(g.MaxAhead)) {
		return true
	}
	if s.StreamTime == nil {
		return false
	}
	at, known := s.StreamTime(g.App)
	return known && p.Complete(at)
}

// stores wraps the session's Querier with retries, for as long as the session may continue.
type stores struct{ s *session }

func (q stores) QueryRow(ctx context.Context, g query.Get) (query.Got, error) {
	g.Wait = false
	return retryWhileMoving(q.s, func() (query.Got, error) { return q.s.Querier.QueryRow(ctx, g) })
}

func (q stores) QueryPage(ctx context.Context, scan query.Scan) (query.Page, error) {
	scan.Wait = false
	return retryWhileMoving(q.s, func() (query.Page, error) { return q.s.Querier.QueryPage(ctx, scan) })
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
