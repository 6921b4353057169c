package transient

import (
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements/transient/solo"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// flushInterval is how long rows are buffered while the session is busy.
const flushInterval = 50 * time.Millisecond

// errLimit ends a session that has reached its LIMIT.
var errLimit = errors.New("the limit was reached")

// session is one call of Run. One goroutine only.
type session struct {
	Query
	ctx   context.Context // of that call; its cause is why the session has ended
	of    *Sessions
	entry *entry
	out   Rows
	watch watch
	tally tally

	status statusWatch

	state   *querymemory.Lease // what counts against Limits.SessionBytes
	caches  *querymemory.Lease // of expressions
	values  *querymemory.Lease // of Scope.Workspace
	buffers *querymemory.Lease // the rest

	created   time.Time
	header    Header
	begun     bool
	left      int64 // rows until LIMIT; below 0: there is none
	unflushed bool
	flushed   time.Time // the time of the last flush
}

func newSession(ctx context.Context, of *Sessions, e *entry, q Query, out Rows) *session {
	s := &session{Query: q, ctx: ctx, of: of, entry: e, out: out, header: Header{QueryID: e.ID, Notes: q.Notes}}
	s.watch = watch{port: q.Port, who: q.Who, allowed: q.Allowed}
	s.status.told, s.created = q.Notes, time.Now()
	lease := querymemory.FromContext(ctx)
	s.state, s.caches, s.values, s.buffers = lease.Sibling(), lease.Sibling(), lease.Sibling(), lease.Sibling()
	s.Scope.Memory, s.Scope.Workspace = &expr.PlanMemory{Budget: s}, expr.NewWorkspace(s.holdValues)
	s.Scope.Failed, s.left = s.tally.failed, q.Limit
	return s
}

func (s *session) run() (Ending, error) {
	defer s.state.Release()
	defer s.caches.Release()
	defer s.values.Release()
	defer s.buffers.Release()
	message, err := s.answer()
	if err != nil && s.ctx.Err() != nil {
		err = context.Cause(s.ctx) // without the wrapping added by tasks and ports
	}
	closed := errors.Is(err, errEnded)
	switch {
	case errors.Is(err, errLimit):
		message, err = "Limit reached", nil
	case closed:
		message, err = "The query was closed", nil
	}
	if err == nil {
		err = s.begin()
	}
	if err == nil {
		err = s.Idle()
	}
	return Ending{Message: message, Notes: s.tally.notes(), Closed: closed}, err
}

// answer emits the rows, and returns how the query has ended.
func (s *session) answer() (message string, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fault.New(fault.Unknown, "the query has ended with a panic: %v", p).
				WithHint("if it calls functions of your own, look at these; else please report the statement")
		}
	}()
	if err := s.watch.checkCredentials(); err != nil {
		return "", err
	}
	if err := s.buffers.Take(s.ctx, baseBytes, "the query"); err != nil {
		return "", err
	}
	if st, ok := s.Statement.(*syntax.Print); ok {
		return "", s.print(st)
	}
	return s.selectRows()
}

// follow runs a topology whose functions call give.
func (s *session) follow(t *topology.Topology) error {
	g := t.Graph()
	s.header.Push = !g.Bounded
	if err := s.watch.begin(g.SourceTopics(), s.header.Push); err != nil {
		return err
	}
	if err := s.chargeTasks(g); err != nil {
		return err
	}
	if err := s.noteLostRows(g); err != nil {
		return err
	}
	port := chargedPort{s.Port, s.buffers.Sibling()} // a response may outlast the session, and releases itself
	run := func() error {
		return solo.Run(s.ctx, solo.Config{
			Graph: g, Port: port, Who: s.Who, Topics: s.watch.topics, Observer: &s.tally, Owner: s, Upstream: s.Upstream, Memory: s.buffers,
			Fetched: s.watchDeletes(),
		})
	}
	if g.Interruptible == nil { // PRINT computes nothing
		return run()
	}
	return g.Interruptible(s.ctx, run)
}

// Located implements solo.Owner.
func (s *session) Located() error {
	if err := s.begin(); err != nil {
		return err
	}
	if s.left == 0 {
		return s.end(errLimit)
	}
	return nil
}

// Look implements solo.Owner.
func (s *session) Look(heldBytes int64) error {
	if heldBytes > s.of.limits.SessionBytes {
		return s.end(s.of.limits.tooLarge("the query"))
	}
	// It waits, unlike a sort: a query that has run for hours should outlast a short peak.
	if err := s.state.Take(s.ctx, heldBytes-s.state.Held(), "the state of a push query"); err != nil {
		return s.end(err)
	}
	return s.look()
}

// Idle implements solo.Owner.
func (s *session) Idle() error {
	s.releaseValues()
	return s.flush()
}

func (s *session) flush() error {
	if !s.unflushed {
		return nil
	}
	s.unflushed, s.flushed = false, time.Now()
	return s.end(s.out.Flush())
}

// look ends the session if it must end, and flushes buffered rows. The first row is flushed at once.
func (s *session) look() error {
	if s.ctx.Err() != nil {
		return context.Cause(s.ctx)
	}
	now := s.created.Add(time.Since(s.created)) // it runs for each row, and time.Now would read the wall clock too
	if err := s.watch.look(now); err != nil {
		return s.end(err)
	}
	if err := s.watchStatus(now); err != nil {
		return s.end(err)
	}
	if s.unflushed && now.Sub(s.flushed) >= flushInterval {
		return s.flush()
	}
	return nil
}

func (s *session) begin() error {
	if s.begun {
		return nil
	}
	s.begun = true
	return s.end(s.out.Begin(s.header))
}

// give sends a row to the client. An error ends the session.
func (s *session) give(r row.Row, deleted bool) error {
	if s.ctx.Err() != nil {
		return context.Cause(s.ctx)
	}
	if err := s.send(r, deleted); err != nil {
		return s.end(err)
	}
	s.unflushed = true
	s.left--
	if s.left == 0 {
		return s.end(errLimit)
	}
	return s.look() // a slow client may take long over one batch
}

// end makes a non-nil error the cause of the session's end, and returns it.
func (s *session) end(err error) error {
	if err != nil {
		s.entry.stop(err)
	}
	return err
}
