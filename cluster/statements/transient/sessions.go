package transient

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/cluster/statements/transient/solo"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Select is a planned SELECT. It is immutable, so sessions may share it.
type Select struct {
	Inexact []string // the warnings about types that planning has given, which the session does not repeat

	// Plan is for the batch evaluator. A push query has Push instead, which builds its topology.
	Plan *rel.Plan
	Push func(scope expr.Scope, parameters row.Row, o sql.Options) (*topology.Topology, error)

	Retracts     bool // a push query may delete rows
	Columns      []row.Column
	Sources      []sql.Source
	Materialized []string // the names of the Sources that are materialized views
	Repeated     []string // and of those that are scanned more than once
}

// Query is a statement with all that it needs to run.
type Query struct {
	Statement syntax.Statement // *syntax.Query, or *syntax.Print with the exact topic name
	Select
	Parameters row.Row
	Limit      int64 // the session ends after this many rows; -1: it does not
	Who        caller.Who
	Port       broker.Port // enforces ACLs: all records are read through it, as Who
	Formats    format.Formats
	Scope      expr.Scope // Failed, Memory and Workspace are set by the session
	Exports    bool       // Limits.ScanRows does not apply
	Earliest   bool       // a push query starts at the oldest record

	Options sql.Options // of which the session sets App, Latest, Emit and Unread

	// StreamTime returns the highest stream time among a query's tasks, or false if unknown. It blocks.
	StreamTime func(app string) (time.Time, bool)
	// Keeper returns the store and the graph of the running query that produces a table, or nil.
	Keeper func(table sql.Source) (Store, *plan.Graph)
	// Querier reads the state stores of such a query. It checks no ACLs, so the session first checks Read on the table's topic.
	Querier topology.Querier
	// Indexes serve the tables without such a store.
	Indexes *scan.Indexes
	// Pins, if set, make a query that ends read what earlier ones have read. It then uses no state store, which has only current rows.
	Pins *scan.Pins
	// Cut, Withheld, SnapshotCommand and SettledMs are those of scan.Scanner.
	Cut             scan.Cut
	Withheld        scan.Withheld
	SnapshotCommand func(topic string) string
	SettledMs       map[string]int64
	// Upstream describes the persistent queries that write the input topics. It may be the zero value.
	Upstream solo.Upstream
	// Allowed returns an error if Who's credentials are no longer valid. When changed is closed, it and the ACLs are checked
	// again. It may be nil.
	Allowed func() (changed <-chan struct{}, err error)

	Notes []string // for the Header
	// Status returns the current warnings about Sources, or an error that ends a push query. It may be nil.
	Status func() ([]string, error)
	// Reject returns an error if the warnings that a push query has met must end it. It may be nil.
	Reject func(warnings []string) error
}

// Listing describes a running session.
type Listing struct {
	ID, Statement string
	Owner         string   // the name of the principal; "": unauthenticated
	Sources       []string // streams and tables; of PRINT the topic
}

// Sessions holds the sessions of one node. It is safe for concurrent use.
type Sessions struct {
	// Turns paces the queries on a congested node. It may be nil, and must be set before the first Run.
	Turns *listener.Turns

	limits  Limits
	helpers scan.Helpers

	mu      sync.Mutex
	running map[string]*entry
	begun   uint64
	closed  bool
}

// entry is a session as other goroutines see it.
type entry struct {
	Listing
	client string // see querymemory.ClientOf
	number uint64
	stop   context.CancelCauseFunc
	over   chan struct{}
}

// New returns an empty set of sessions.
func New(l Limits) *Sessions {
	return &Sessions{limits: l.withDefaults(), helpers: make(scan.Helpers, runtime.GOMAXPROCS(0)-1), running: map[string]*entry{}}
}

// Run runs a query until it ends. The Ending has its Notes even with an error. Errors: *syntax.Error, possibly joined, if the
// statement is invalid; those of out and ctx, unchanged; fault.ThrottlingQuotaExceeded and fault.PolicyViolation for limits;
// fault.Closing; and those of the port.
func (s *Sessions) Run(ctx context.Context, q Query, out Rows) (Ending, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	e, err := s.admit(q, stop)
	if err != nil {
		return Ending{}, err
	}
	defer s.remove(e)
	timer := time.AfterFunc(s.limits.SessionTime, func() { stop(s.limits.tooLong()) })
	defer timer.Stop()
	return newSession(ctx, s, e, q, out).run()
}

func (s *Sessions) admit(q Query, stop context.CancelCauseFunc) (*entry, error) {
	// The id is not a counter, so that an id from another node or from before a restart cannot end the wrong query.
	e := &entry{client: querymemory.ClientOf(q.Who), stop: stop, over: make(chan struct{}), Listing: Listing{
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
	case len(s.running) >= s.limits.Sessions && !s.displaceFor(e.client):
		return nil, s.limits.tooMany()
	}
	s.begun++
	e.number, s.running[e.ID] = s.begun, e
	return e, nil
}

// displaceFor ends the newest session of the client that has the most, and reports whether it did. So one client may use all sessions, but
// only until another needs one. The loser keeps at least as many as the winner gets, or they would displace each other in turn. The caller
// holds the lock.
func (s *Sessions) displaceFor(client string) bool {
	counts := map[string]int{}
	for _, e := range s.running {
		counts[e.client]++
	}
	loser := slices.MaxFunc(slices.Collect(maps.Values(s.running)), func(a, b *entry) int {
		return cmp.Or(cmp.Compare(counts[a.client], counts[b.client]), cmp.Compare(a.number, b.number))
	})
	if counts[loser.client] < counts[client]+2 {
		return false
	}
	loser.stop(s.limits.displaced())
	delete(s.running, loser.ID) // a suspended cursor ends only when its client goes on; its memory stays charged until then
	return true
}

func (s *Sessions) remove(e *entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.running, e.ID)
	close(e.over)
}

// reads records the sources of a session, once they are known.
func (s *Sessions) reads(e *entry, sources []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.Sources = sources
}

// List returns the running sessions, oldest first. Their Sources are read-only.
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

// errEnded is the cause of a session that End has stopped.
var errEnded = errors.New("the query was closed")

// End stops a session without an error, and reports whether the id exists. It does not wait.
func (s *Sessions) End(id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, ok := s.running[id]
	if ok {
		e.stop(errEnded)
	}
	return ok
}

// closeWait is how long Close waits. A session that takes longer is blocked on its client, which only a gateway can disconnect.
const closeWait = time.Second

// Close ends all sessions with fault.Closing, waits a second at most for them, and rejects further ones. It is idempotent.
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
	return fault.New(fault.Closing, "the node is closing, and its queries end").WithHint("use another node, or this one when it is back")
}
