package statements

import (
	"bytes"
	"cmp"
	"compress/flate"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	"github.com/millstream-io/millstream/topology/sql/legacy"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// The values of recipe.Planner.
const (
	legacyPlanner     = 0 // package legacy, of release 0.2.0
	relationalPlanner = 2 // package dataflow
)

// maxPlanBytes bounds a stored plan before compression.
const maxPlanBytes = 16 << 20

// program is a continuous query as either planner has compiled it. See sql.Plan for the exported fields.
type program struct {
	Topology *topology.Topology
	Sources  []sql.Source
	Sink     sql.Source
	Columns  []row.Column
	Upsert   bool
	State    string

	store             transient.Store // nil if no state store has the rows of the sink
	relational        string
	stores, unbounded []string
	outgrown          func() bool // see dataflow.Plan; it may be nil
	unordered         []string    // see dataflow.Plan
	canOrderLookups   bool
	roundsLiteral     bool
	combines          bool
	misreading        string // the warning about a constant of a stored query
}

// compile builds a query from what is stored with it.
func (r recipe) compile(env sql.Env, cluster dataflow.Cluster) (*program, error) {
	var misreading atomic.Pointer[string] // tasks may bind expressions later
	env.Stored, env.MisreadConstant = true, func(warning string) { misreading.Store(&warning) }
	p, err := r.compileByPlanner(env, cluster)
	if err != nil {
		return nil, err
	}
	if warning := misreading.Load(); warning != nil {
		p.misreading = *warning
	} else if r.Planner == relationalPlanner && foldedDayFirst(r, p.relational) {
		p.misreading = pgtext.DayFirstWarning
	}
	return p, nil
}

func (r recipe) compileByPlanner(env sql.Env, cluster dataflow.Cluster) (*program, error) {
	switch r.Planner {
	case legacyPlanner:
		all, err := syntax.Parse(r.Statement)
		if err != nil {
			return nil, err
		}
		if len(all) != 1 {
			return nil, fmt.Errorf("its text has %d statements", len(all))
		}
		env.Source = r.source
		return compileLegacy(all[0], env, r.options())
	case relationalPlanner:
		q, err := r.inflated()
		if err != nil {
			return nil, err
		}
		o := dataflowOptions(r.options())
		o.Cluster, o.SinkPartitions = cluster, r.SinkPartitions
		p, err := compileDataflow(q, env, o)
		if err != nil {
			return nil, err
		}
		p.roundsLiteral, err = roundsLiteral(q.Plan, env)
		return p, err
	}
	return nil, fmt.Errorf("it needs planner %d; upgrade this node", r.Planner)
}

func (r recipe) inflated() (*dataflow.Query, error) {
	var q dataflow.Query
	if err := json.NewDecoder(io.LimitReader(flate.NewReader(bytes.NewReader(r.Plan)), maxPlanBytes)).Decode(&q); err != nil {
		return nil, fmt.Errorf("read its plan: %w", err)
	}
	return &q, nil
}

// deflated returns the stored form of a plan. Its JSON repeats the columns of every operator, and would not fit a definition.
func deflated(q *dataflow.Query) ([]byte, error) {
	text, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	if len(text) > maxPlanBytes {
		return nil, fault.New(fault.PolicyViolation, "the plan takes %d bytes, and %d can be stored", len(text), maxPlanBytes).
			WithHint("split the statement")
	}
	var stored bytes.Buffer
	w, _ := flate.NewWriter(&stored, flate.DefaultCompression) // the level is valid
	_, err = w.Write(text)
	err = cmp.Or(err, w.Close())
	return stored.Bytes(), err
}

func compileLegacy(st syntax.Statement, env sql.Env, o sql.Options) (*program, error) {
	p, err := legacy.Compile(st, env, o)
	if err != nil {
		return nil, err
	}
	compiled := &program{Topology: p.Topology, Sources: p.Sources, Sink: p.Sink, Columns: p.Columns, Upsert: p.Upsert, State: p.State}
	if store, ok := legacy.StoreOf(p); ok {
		compiled.store = store
	}
	return compiled, nil
}

func compileDataflow(q *dataflow.Query, env sql.Env, o dataflow.Options) (*program, error) {
	p, err := dataflow.Compile(q, env, o)
	if err != nil {
		return nil, err
	}
	compiled := &program{
		Topology: p.Topology, Sources: p.Sources, Sink: p.Sink, Columns: p.Columns, Upsert: p.Upsert, State: p.State,
		relational: rel.Explain(q.Plan), outgrown: p.Outgrown, canOrderLookups: p.CanOrderLookups, unordered: p.Unordered,
		combines: p.Combines,
	}
	for _, s := range p.Stores {
		if compiled.stores = append(compiled.stores, s.String()); s.Bound == "" {
			compiled.unbounded = append(compiled.unbounded, s.String())
		}
	}
	if p.Table != nil {
		compiled.store = tableStore{p.Table}
	} else if p.Windows != nil {
		compiled.store = windowStore{p.Windows}
	}
	return compiled, nil
}

func dataflowOptions(o sql.Options) dataflow.Options {
	return dataflow.Options{
		App: o.App, Latest: o.Latest, Topic: o.Topic, Emit: o.Emit, Unread: o.Unread,
		AtLeastOnce: o.AtLeastOnce, MaxAhead: o.MaxAhead, IdleAfter: o.IdleAfter, IdleInputsAfter: o.IdleInputsAfter,
	}
}

// tableStore is the transient.Store of a table without windows.
type tableStore struct{ *dataflow.Table }

func (t tableStore) Computes() bool { return t.Table.Computes }

func (t tableStore) LacksTimes() bool { return t.Table.LacksTimes }

func (tableStore) Complete(int64, time.Time) bool { return true }

func (t tableStore) Read(
	ctx context.Context, q topology.Querier, keys []row.Row, _, _ int64, emit func(row.Row, int64, int64) error,
) error {
	found := func(r row.Row, timeMs int64) error { return emit(r, 0, timeMs) }
	if keys == nil {
		return t.Scan(ctx, q, found)
	}
	for _, key := range keys {
		if err := t.Get(ctx, q, key, found); err != nil {
			return err
		}
	}
	return nil
}

// windowStore is the transient.Store of a windowed table.
type windowStore struct{ table *dataflow.WindowTable }

func (w windowStore) Computes() bool { return w.table.Computes }

func (w windowStore) Complete(fromMs int64, streamTime time.Time) bool {
	return w.table.Complete(fromMs, streamTime)
}

func (w windowStore) Read(
	ctx context.Context, q topology.Querier, keys []row.Row, fromMs, toMs int64, emit func(row.Row, int64, int64) error,
) error {
	if keys == nil {
		keys = []row.Row{nil}
	}
	for _, key := range keys {
		if err := w.table.Read(ctx, q, key, fromMs, toMs-1, emit); err != nil {
			return err
		}
	}
	return nil
}
