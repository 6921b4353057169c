package transient

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/statements/transient/solo"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Query is a statement with all that it needs to run.
type Query struct {
	Statement syntax.Statement // *syntax.Select, or *syntax.Print with its topic spelt as it is called
	Who       caller.Who
	Port      broker.Port // guarded: everything is read through it, as Who
	Env       sql.Env     // Failed is set by the session
	Earliest  *bool       // auto.offset.reset; nil: not set

	Options sql.Options // of which the session sets App, Latest, Emit and Unread

	// StreamTime is the highest stream time of the tasks of a query; false: not known. It blocks, and may be nil.
	StreamTime func(app string) (time.Time, bool)
	// Keeper returns the plan of the running query that keeps a table. It may be nil, and so may its answer.
	Keeper func(table sql.Source) *sql.Plan
	// Querier reads the stores of such a query. It is not guarded: the session checks Read on the table's topic first.
	Querier topology.Querier
	// Upstream tells of the persistent queries that write its topics. It may be the zero value.
	Upstream solo.Upstream
	// Allowed says whether Who is still let in. It is asked again, and the rights are, when changed is closed. It may be nil.
	Allowed func() (changed <-chan struct{}, err error)

	Notes []string // for the Header
}

// Listing is a session that runs.
type Listing struct {
	ID, Statement string
	Owner         string   // the name of the principal; "": nobody has logged in
	Sources       []string // streams and tables; of PRINT the topic
}

// Sessions are those of one member. It is safe for concurrent use.
type Sessions struct {
	limits Limits

	mu      sync.Mutex
	running map[string]*entry
	begun   uint64
	closed  bool
}

// entry is a session as other goroutines see it.
type entry struct {
	Listing
	number uint64
	stop   context.CancelCauseFunc
	over   chan struct{}
}

// New makes a member's sessions, none yet.
func New(l Limits) *Sessions {
	return &Sessions{limits: l.withDefaults(), running: map[string]*entry{}}
}

// Run answers a query, and returns when it has ended. The Ending has its Notes beside an error too. Errors: *syntax.Error, which may be
// joined, where the statement does not bind; those of out and of ctx as they are; fault.ThrottlingQuotaExceeded and
// fault.PolicyViolation for limits; fault.Closing; and what the port refuses.
func (s *Sessions) Run(ctx context.Context, q Query, out Rows) (Ending, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	e, err := s.admit(q, stop)
	if err != nil {
		return Ending{}, err
	}
	defer s.dismiss(e)
	timer := time.AfterFunc(s.limits.SessionTime, func() { stop(s.limits.tooLong()) })
	defer timer.Stop()
	return newSession(ctx, s, e, q, out).run()
}

func (s *Sessions) admit(q Query, stop context.CancelCauseFunc) (*entry, error) {
	// An id is not a number, so that one of another member, or of before a restart, ends nobody's query.
	e := &entry{stop: stop, over: make(chan struct{}), Listing: Listing{
		ID: "transient_" + strings.ToLower(rand.Text()[:12]), Statement: q.Statement.Span().Text,
	}}
	if p := q.Who.Principal; p != nil {
		e.Owner = p.Name
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return nil, closing()
	case len(s.running) >= s.limits.Sessions:
		return nil, s.limits.tooMany()
	}
	s.begun++
	e.number, s.running[e.ID] = s.begun, e
	return e, nil
}

func (s *Sessions) dismiss(e *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.running, e.ID)
	close(e.over)
}

// reads notes what a session has turned out to read.
func (s *Sessions) reads(e *entry, sources []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.Sources = sources
}

// List tells of the sessions that run, the oldest first. Their Sources are read-only.
func (s *Sessions) List() []Listing {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]Listing, 0, len(s.running))
	for _, e := range s.running {
		all = append(all, e.Listing)
	}
	slices.SortFunc(all, func(a, b Listing) int { return cmp.Compare(s.running[a.ID].number, s.running[b.ID].number) })
	return all
}

// errEnded is the cause of a session that End has named.
var errEnded = errors.New("the query was closed")

// End has a session end without an error, and reports whether there is one of that id. It does not wait.
func (s *Sessions) End(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, ok := s.running[id]
	if ok {
		e.stop(errEnded)
	}
	return ok
}

// closeWait is how long Close waits. A session that takes longer waits for its client, whom only a door can cut off.
const closeWait = time.Second

// Close ends all sessions with fault.Closing, waits a second at most for them, and refuses further ones. It is idempotent.
func (s *Sessions) Close() {
	s.mu.Lock()
	s.closed = true
	var all []*entry
	for _, e := range s.running {
		e.stop(closing())
		all = append(all, e)
	}
	s.mu.Unlock()
	timer := time.NewTimer(closeWait)
	defer timer.Stop()
	for _, e := range all {
		select {
		case <-e.over:
		case <-timer.C:
			return
		}
	}
}

func closing() error {
	return fault.New(fault.Closing, "the member is closing, and its queries end").WithHint("ask another member, or this one when it is back")
}
