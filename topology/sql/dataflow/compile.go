package dataflow

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Options configures how a query runs.
type Options struct {
	App    string // the name of the application
	Latest bool   // read streams from their end; a materialized view ignores it
	Topic  string // write here instead of to the sink's topic

	// Emit receives the results of a push query, from all its tasks, and must not retain r. key identifies the row if Plan.Upsert is
	// set. An error stops the task, whose error wraps it.
	Emit func(key string, r row.Row, deleted bool) error
	// Unread is called for the records that a push query skips. It may be nil.
	Unread func(e topology.RecordError)

	Parameters row.Row          // the values of $1, $2 and so on
	Zone       *time.Location   // nil: UTC
	Memory     *expr.PlanMemory // counts the compiled expressions; it may be nil
	Workspace  *expr.Workspace  // nil unless one goroutine runs all tasks

	// AtLeastOnce writes results without transactions. A materialized view ignores it, since an aborted row might never be retracted.
	AtLeastOnce bool
	// These match the options of package topology. A MaxAhead of 0 means an hour, and a negative one means no limit.
	MaxAhead, IdleAfter, IdleInputsAfter time.Duration

	Cluster Cluster
	// SinkPartitions, if not 0, keeps the results of a view in that many partitions when its topic gains more. Their timestamps are event
	// times, so no reader could order the records of a key that has moved.
	SinkPartitions int
}

// Plan is a query that is ready to run. It is immutable.
type Plan struct {
	// Topology has a dead-letter topic if the query is persistent. That of a push query has in-memory stores without changelogs.
	Topology *topology.Topology
	Sources  []source.Source
	Sink     source.Source // of a persistent query
	Columns  []row.Column  // of the result
	Upsert   bool          // each result replaces the previous one with its key
	State    string        // plans with the same State can take over each other's stores and offsets
	Stores   []Store
	Table    *Table       // nil if the sink's rows have to be read from its topic
	Windows  *WindowTable // in place of Table, if the sink has windows
	// CanOrderLookups means that Query.OrdersLookups would make a difference.
	CanOrderLookups bool
	// Unordered has the topics of the tables whose records a join stores as they arrive.
	Unordered []string
	// Combines means that a record of a repartition topic may stand for several rows of the input.
	Combines bool

	outgrown func() []string
}

// Store describes a state store for EXPLAIN.
type Store struct {
	Name  string
	Holds string
	Bound string // what limits its size; "" if it can grow for ever
}

// String returns one line of text.
func (s Store) String() string {
	if s.Bound == "" {
		return s.Name + ": " + s.Holds + "; unbounded"
	}
	return s.Name + ": " + s.Holds + "; bounded by " + s.Bound
}

// Compile builds the topology of a query. It does not use env.Source. Errors are *syntax.Error, or that of env.Interrupted.
func Compile(q *Query, env source.Env, o Options) (*Plan, error) {
	if q.Sink == nil || q.OrdersLookups || q.OrdersMovedKeys { // no earlier release runs it
		o.Cluster.Upgraded = func() bool { return true }
	}
	p, err := compile(q, env, o, nil)
	if err == nil && p.Outgrown() {
		return compile(q, env, o, p.outgrown())
	}
	return p, err
}

func compile(q *Query, env source.Env, o Options, gathered []string) (_ *Plan, err error) {
	defer checkpoint.Recover(&err)
	if q.Layout < FirstLayout || q.Layout > Layout {
		return nil, unsupported(syntax.Pos{}, "the query has layout %d, and this build knows 1 to %d; upgrade this node", q.Layout, Layout)
	}
	l, root := newLowering(q, env, o), q.Plan.Root
	if err := l.findInputs(); err != nil {
		return nil, err
	}
	for _, topic := range gathered {
		l.inputs[topic].gathered = true
	}
	lower := l.lowerResult
	if q.Statement != nil {
		lower = l.lowerStatement
	}
	if err := lower(); err != nil {
		return nil, err
	}
	if l.final() && !l.finalized {
		return nil, notFinal(root.Pos)
	}
	if l.plan.Topology, err = l.b.Build(); err != nil {
		return nil, syntax.Errorf(root.Pos, "%v", err)
	}
	l.tasks.Compiling, l.plan.Topology.Graph().Interruptible = nil, l.tasks.Run
	l.plan.State = digest(strings.Join(l.notes, "\n"))
	l.plan.outgrown = l.outgrown
	l.keepPlacement(l.plan.Topology.Graph())
	markCombinedWindows(l.plan.Topology.Graph())
	l.reusesRows = !slices.ContainsFunc(l.plan.Topology.Graph().Nodes, mayKeepRows)
	return l.plan, nil
}

// mayKeepRows is true for the stateful operators of the DSL, which may cache their values.
func mayKeepRows(n *plan.Node) bool {
	switch n.Kind {
	case "source", "sink", "process", "filter", "branch", "merge", "mapValues", "tryMapValues", "selectKey", "trySelectKey":
		return false
	case "aggregateSessions", "toStream": // operator.Session copies what it needs, and the table of a toStream counts by itself
		return false
	}
	return true
}

func (l *lowering) builderOptions() []topology.BuilderOption {
	o := l.options
	opts := []topology.BuilderOption{topology.MaxRecordBytes(operator.MaxChangeBytes), topology.OnError(l.decide)}
	if !l.ksql { // an update carries two rows
		opts = append(opts, topology.LargeRows())
	}
	if o.MaxAhead >= 0 {
		opts = append(opts, topology.MaxAhead(cmp.Or(o.MaxAhead, time.Hour)))
	}
	if o.IdleAfter > 0 {
		opts = append(opts, topology.IdleAfter(o.IdleAfter))
	}
	if o.IdleInputsAfter > 0 {
		opts = append(opts, topology.IdleInputsAfter(o.IdleInputsAfter))
	}
	if l.view || !l.transient && !o.AtLeastOnce {
		opts = append(opts, topology.ExactlyOnce())
	}
	return opts
}

// stopped is an error that always stops the task, such as one of Options.Emit.
type stopped struct{ error }

func (s stopped) Unwrap() error { return s.error }

// rejected is an operator.Task.Rejected.
type rejected struct{ error }

// decide is the error policy. Skipping a record is safe where that leaves a row out as a whole: at the source, or in a stateless
// node. Elsewhere it could lose a retraction, or retract later what was never added.
func (l *lowering) decide(_ context.Context, e *topology.RecordError) topology.Decision {
	whole := e.Stage == topology.StageDecode && !e.Node.Internal || e.Node.Kind == "tryMapValues" || e.Node.Kind == "tryFilter" ||
		errors.As(e.Err, new(rejected))
	switch {
	case errors.Is(e.Err, errGrown):
		return topology.RetryAfter(grownBackoff)
	case errors.As(e.Err, new(stopped)), errors.Is(e.Err, operator.ErrHeld), l.retracts && !l.ksql && !whole:
		return topology.Fail
	case !l.transient:
		return topology.DeadLetter
	case l.options.Unread != nil:
		l.options.Unread(*e)
	}
	return topology.Skip
}

func unsupported(at syntax.Pos, format string, args ...any) error {
	return syntax.Codef("0A000", at, format, args...)
}
