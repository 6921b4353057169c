package legacy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Options configures how a query runs.
type Options struct {
	App    string // the name of the application
	Latest bool   // start at the end of the topic; a table that is joined or grouped is still read from its start
	Topic  string // write here instead of to the sink's topic

	// Emit receives the results of a *syntax.Select, and must not retain r. key identifies the row if Plan.Upsert is set. An
	// error stops the task, whose error wraps it.
	Emit func(key string, r row.Row, deleted bool) error
	// Unread is called for the records that a *syntax.Select skips because they cannot be decoded. It may be nil.
	Unread func(e topology.RecordError)

	// Revision selects the layout of the statement's state stores and repartition topics: from 0, that of release 0.2.0, to
	// NewestRevision. A query that has run keeps its revision.
	Revision int
	// AtLeastOnce writes results without transactions. They arrive sooner, and some are repeated after a crash.
	AtLeastOnce bool
	// These match the options of package topology. A MaxAhead of 0 means DefaultMaxAhead, and a negative one means no limit.
	MaxAhead, IdleAfter, IdleInputsAfter time.Duration
}

// NewestRevision differs from revision 0 in three ways. It repartitions a topic that no query has written before joining it. It
// converts keys such as {"id":1} to the declared format. And LATEST_BY_OFFSET and EARLIEST_BY_OFFSET distinguish the partitions
// of their source.
const NewestRevision = 1

// DefaultMaxAhead is how far ahead of the clock a record's time may be and still advance a query's stream time. By default,
// topics reject later records.
const DefaultMaxAhead = time.Hour

// Plan is a query that is ready to run. It is immutable.
type Plan struct {
	// Topology has a dead letter queue if the query is persistent. The topology of a SELECT has in-memory state stores, no
	// changelogs and no sink, and ends unless the statement has EMIT. The caller applies LIMIT.
	Topology *topology.Topology
	Sources  []source.Source
	Sink     source.Source // of a CREATE or an INSERT
	Columns  []row.Column  // of the result
	Upsert   bool          // results are rows of a table: each replaces the previous one with its key
	State    string        // plans with the same State can take over each other's state stores and offsets

	kept *kept // nil if no state store has the rows of the sink
}

// Compile plans a *syntax.Create with AS, a *syntax.Insert with a SELECT, or a *syntax.Select. Errors are *syntax.Error, joined.
func Compile(st syntax.Statement, env source.Env, o Options) (_ *Plan, err error) {
	defer checkpoint.Recover(&err)
	s, _ := st.(*syntax.Select)
	switch st := st.(type) {
	case *syntax.Create:
		s = st.As
	case *syntax.Insert:
		s = st.Select
	}
	if s == nil {
		return nil, syntax.Errorf(st.Span().Pos, "the statement has no SELECT")
	}
	if o.Revision < 0 || o.Revision > NewestRevision {
		return nil, syntax.Errorf(s.Pos, "the query has revision %d, and this build knows up to %d", o.Revision, NewestRevision)
	}
	q, err := newQuery(s, env, o.Revision)
	if err != nil {
		return nil, err
	}
	out, err := newOutput(q, st, o.Topic)
	if err != nil {
		return nil, err
	}
	if err := q.settle(); err != nil {
		return nil, err
	}
	p := &planner{query: q, options: o, transient: out.encoder == nil, tables: map[string]flow{}}
	p.b = topology.NewBuilder(o.App, p.builderOptions()...)
	results, err := p.results()
	if err != nil {
		return nil, err
	}
	p.write(results, out)
	plan := &Plan{Sink: out.sink, Columns: q.columns()[:q.shown], Upsert: out.table, State: strings.Join(p.state, "\n")}
	if plan.Topology, err = p.b.Build(); err != nil {
		return nil, syntax.Errorf(st.Span().Pos, "%v", err)
	}
	for _, in := range q.from.inputs() {
		plan.Sources = append(plan.Sources, in.Source)
	}
	q.tasks.Compiling, plan.Topology.Graph().Interruptible = nil, q.tasks.Run
	plan.kept = p.kept
	if plan.kept != nil {
		plan.kept.keyItems, plan.kept.computes = out.keyItems, q.computesOnRead()
	}
	return plan, nil
}

// planner adds the nodes of a query.
type planner struct {
	*query
	options   Options
	transient bool
	b         *topology.Builder
	tables    map[string]flow
	state     []string
	kept      *kept
	clause    string // the label of the next nodes
}

// flow is the rows between nodes: a stream or a table, like the first relation.
type flow struct {
	stream     stream
	table      table
	store      topology.Store[key, row.Row] // of a table that is not joined yet
	keyedBy    []string                     // expressions that equal the key, canonical
	keyTypes   keyTypes
	partitions int
	spread     bool // this topology has partitioned the keys, not an external producer
	foreign    bool // that producer may have another partitioner
}

// stopped is the error of Options.Emit.
type stopped struct{ error }

func (s stopped) Unwrap() error { return s.error }

func (p *planner) builderOptions() []topology.BuilderOption {
	o, opts := p.options, []topology.BuilderOption{topology.MaxRecordBytes(maxRecordBytes)}
	if o.MaxAhead >= 0 {
		opts = append(opts, topology.MaxAhead(cmp.Or(o.MaxAhead, DefaultMaxAhead)))
	}
	if o.IdleAfter > 0 {
		opts = append(opts, topology.IdleAfter(o.IdleAfter))
	}
	if o.IdleInputsAfter > 0 {
		opts = append(opts, topology.IdleInputsAfter(o.IdleInputsAfter))
	}
	if !p.transient && !o.AtLeastOnce {
		opts = append(opts, topology.ExactlyOnce())
	}
	if !p.transient {
		return append(opts, topology.OnError(topology.DeadLetter.Always))
	}
	opts = append(opts, topology.OnError(func(_ context.Context, e *topology.RecordError) topology.Decision {
		if errors.As(e.Err, new(stopped)) {
			return topology.Fail
		}
		if p.options.Unread != nil {
			p.options.Unread(*e)
		}
		return topology.Skip
	}))
	if p.Emit == syntax.EmitNone {
		opts = append(opts, topology.UntilEnd())
	}
	return opts
}

// at labels the following nodes with their clause, and its position in the statement.
func (p *planner) at(pos syntax.Pos, clause string) {
	p.clause = clause
	p.b.Place("statement", pos.Line)
	p.b.Label(clause)
}

// note adds to Plan.State.
func (p *planner) note(facts ...any) {
	p.state = append(p.state, strings.TrimSpace(fmt.Sprintln(facts...)))
}

func (p *planner) storeOptions() []topology.StoreOption {
	if p.transient {
		return []topology.StoreOption{topology.InMemory(), topology.ChangelogOff()}
	}
	return nil
}

func (p *planner) store(name string, width int) topology.Store[key, row.Row] {
	return topology.KV[key, row.Row](name, keys, source.Packed(width), p.storeOptions()...)
}

// spread sends a stream through a repartition topic.
func (p *planner) spread(s stream, name string, partitions int) stream {
	p.b.Label("REPARTITION")
	defer p.b.Label(p.clause)
	if p.note("repartition", name, partitions); partitions > 0 {
		return s.Repartition(name, topology.Partitions(partitions))
	}
	return s.Repartition(name)
}

// results adds all nodes up to those of SELECT.
func (p *planner) results() (_ stream, err error) {
	first := p.from[0]
	if first.Table && p.transient && p.Emit == syntax.EmitNone && len(p.joins) == 0 && p.grouping == nil {
		return p.scan(first)
	}
	var f flow
	if first.Table {
		f, err = p.table(first, first.KeyTypes(), first.Partitions, len(p.joins) == 0 && p.grouping == nil)
	} else {
		f, err = p.stream(first)
	}
	for i := 0; i < len(p.joins) && err == nil; i++ {
		f, err = p.join(f, i)
	}
	if err != nil {
		return stream{}, err
	}
	keep := func(_ key, r row.Row) bool { kept, _ := p.passesWhere(r); return kept } // an error is counted as the expression's failure
	if p.where != nil {
		if p.at(p.Where.Position(), "WHERE"); first.Table {
			p.note(p.from.canonical(p.Where)) // it decides which rows are retracted when they change
			f.table = f.table.Filter(keep)
		} else {
			f.stream = p.filtered(f.stream, keep)
		}
	}
	if p.grouping != nil {
		return p.aggregate(f), nil
	}
	if p.at(p.Pos, "SELECT"); first.Table {
		f.stream = f.table.ToStream()
	}
	if first.Table && len(p.joins) == 0 && first.WindowMs == 0 {
		p.kept = &kept{store: plainStore{f.store}, keyTypes: f.keyTypes, partitions: f.partitions, spread: f.spread}
		p.kept.present = func(k key, _ int64, r row.Row) row.Row {
			if !keep(k, r) {
				return nil
			}
			r, _ = p.project(r) // a row that is too wide was not written either
			return r
		}
	}
	return p.projected(f.stream), nil
}

// scan reads a table once without a state store. A row that WHERE drops becomes a delete, so the caller holds only the result.
func (p *planner) scan(r *relation) (stream, error) {
	s, err := p.open(r, false)
	if err != nil {
		return s, err
	}
	rekey := r.rekey(r.KeyTypes())
	s = topology.TrySelectKey(s, keys, func(ctx context.Context, r record) (key, error) {
		k, err := rekey(ctx, r)
		if err == nil && !k.Set {
			err = errors.New("a row of a table needs a key that is not NULL")
		}
		return k, err
	})
	p.at(p.Pos, "SELECT")
	return topology.TryMapValues(s, func(_ context.Context, r record) (row.Row, error) {
		if kept, err := p.passesWhere(r.Value); !kept {
			return nil, err
		}
		return p.project(r.Value)
	}), nil
}

// open adds the source of a relation.
func (p *planner) open(r *relation, mayBeLatest bool) (stream, error) {
	p.at(r.name.Pos, "FROM "+r.Name)
	if p.note("source", r.number, r.Topic, r.Table, r.Timestamp, r.TimestampFormat); r.Table || len(p.joins) > 0 {
		p.note(r.used.names) // such rows are stored
	}
	s, err := r.open(p.b, p.env, mayBeLatest && p.options.Latest && (!p.transient || p.Emit != syntax.EmitNone))
	if err != nil {
		return s, syntax.Errorf(r.name.Pos, "%s cannot be read: %v", syntax.QuoteName(r.Name), err)
	}
	return s, nil
}

func (p *planner) stream(r *relation) (flow, error) {
	s, err := p.open(r, true)
	if err != nil {
		return flow{}, err
	}
	f := flow{stream: s.Filter(func(_ key, r row.Row) bool { return r != nil }), partitions: r.Partitions}
	f.keyedBy, f.foreign = r.ownKey(), p.foreign(r)
	return f, nil
}

// foreign reports whether a join cannot rely on the partitioning of a relation's records.
func (p *planner) foreign(r *relation) bool {
	return p.revision > 0 && len(p.joins) > 0 && !r.Hashed && r.Partitions != 1
}

// table materializes a relation in a state store, with the given key types and partition count.
func (p *planner) table(r *relation, types keyTypes, partitions int, mayBeLatest bool) (flow, error) {
	same := fmt.Sprint(r.Topic, types, partitions)
	if f, ok := p.tables[same]; ok {
		return f, nil
	}
	s, err := p.open(r, mayBeLatest)
	if err != nil {
		return flow{}, err
	}
	name := fmt.Sprintf("table-%d", r.number+1)
	f := flow{store: p.store(name, r.used.width), keyTypes: types, partitions: partitions}
	f.spread = !r.plainKey() || partitions != r.Partitions || !slices.EqualFunc(types, r.KeyTypes(), row.Type.Equal) || p.foreign(r)
	if f.spread {
		s = p.spread(topology.TrySelectKey(s, keys, r.rekey(types)), name, partitions)
	}
	p.note(name, types)
	f.table = s.ToTable(f.store)
	p.tables[same] = f
	return f, nil
}
