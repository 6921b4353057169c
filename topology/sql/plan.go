package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Env is what statements are bound against.
type Env struct {
	// Source finds a stream or a table. Its errors are *syntax.Error.
	Source    func(n syntax.Name) (Source, error)
	Formats   format.Formats
	Functions []expr.Function
	// Failed is told of expressions that fail; see expr.Scope.
	Failed func(at syntax.Pos, why string)
}

// Func makes a function of SQL of a function of Go; see expr.Func.
func Func(name string, f any) expr.Function { return expr.Func(name, f) }

// Options says how a query runs.
type Options struct {
	App    string // the name of the application
	Latest bool   // it begins at the newest record; a table that is joined or grouped is read from its start all the same
	Topic  string // it writes here instead of the sink's topic

	// Emit takes the results of a *syntax.Select, and must not keep r. key names the row where Plan.Upsert is set. An error stops the task,
	// and is in the chain of that one's.
	Emit func(key string, r row.Row, deleted bool) error
	// Unread is told of the records that a *syntax.Select passes over because they cannot be read. It may be nil.
	Unread func(e topology.RecordError)

	// Revision says which stores and repartition topics the statement gets: 0 for those of 0.2.0, up to NewestRevision. A query that has
	// run keeps its revision.
	Revision int
	// AtLeastOnce writes results outside of transactions: they come sooner, and some come twice after a crash.
	AtLeastOnce bool
	// As the options of package topology. MaxAhead is DefaultMaxAhead for 0, and has no limit below that.
	MaxAhead, IdleAfter, IdleInputsAfter time.Duration
}

// NewestRevision repartitions what no query has written before it is joined, gives keys such as {"id":1} the declared format, and has
// LATEST_BY_OFFSET and EARLIEST_BY_OFFSET tell the partitions of their source apart.
const NewestRevision = 1

// DefaultMaxAhead is how far ahead of the clock a record may be and still move the time of a query. Topics refuse later ones by default.
const DefaultMaxAhead = time.Hour

// Plan is a query that is ready to run. It never changes.
type Plan struct {
	// Topology has dead letters where the query is persistent. That of a SELECT has stores in memory, no changelogs and no sink, and an end
	// unless it says EMIT. LIMIT is the caller's.
	Topology *topology.Topology
	Sources  []Source
	Sink     Source       // of a CREATE or an INSERT
	Columns  []row.Column // of the result
	Upsert   bool         // results are rows of a table: a later one replaces that of the same key
	State    string       // two plans with the same State can take over each other's stores and positions

	kept *kept // nil: no store has the rows of the sink
}

// Compile plans a *syntax.Create with AS, a *syntax.Insert with a SELECT, or a *syntax.Select. Errors are *syntax.Error, joined.
func Compile(st syntax.Statement, env Env, o Options) (*Plan, error) {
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
	if plan.kept = p.kept; plan.kept != nil {
		plan.kept.keyItems = out.keyItems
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
}

// flow is rows on their way: a stream or a table, as the first relation is.
type flow struct {
	stream     stream
	table      table
	store      topology.Store[key, row.Row] // of a table that is not joined yet
	keyedBy    []string                     // expressions that equal the key, canonical
	keyTypes   keyTypes
	partitions int
	spread     bool // this topology has shared the keys out, not some producer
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

// at gives the nodes to come their place in the statement.
func (p *planner) at(pos syntax.Pos) { p.b.Place("statement", pos.Line) }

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
	return topology.KV[key, row.Row](name, keys, packed(width), p.storeOptions()...)
}

// spread sends a stream through a repartition topic.
func (p *planner) spread(s stream, name string, partitions int) stream {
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
		f, err = p.table(first, first.keyTypes(), first.Partitions, len(p.joins) == 0 && p.grouping == nil)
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
		if p.at(p.Where.Position()); first.Table {
			p.note(p.from.canonical(p.Where)) // it says which rows are taken back when they change
			f.table = f.table.Filter(keep)
		} else {
			f.stream = p.filtered(f.stream, keep)
		}
	}
	if p.grouping != nil {
		return p.aggregate(f), nil
	}
	if p.at(p.Pos); first.Table {
		f.stream = f.table.ToStream()
	}
	if first.Table && len(p.joins) == 0 && first.WindowMs == 0 {
		p.kept = &kept{store: plainStore{f.store}, keyTypes: f.keyTypes, partitions: f.partitions, spread: f.spread}
		p.kept.present = func(k key, _ int64, r row.Row) row.Row {
			if !keep(k, r) {
				return nil
			}
			r, _ = p.project(r) // one that is too wide was not written either
			return r
		}
	}
	return p.projected(f.stream), nil
}

// scan reads a table once without a store: a row that WHERE does not keep is a deletion, so the caller holds only the result.
func (p *planner) scan(r *relation) (stream, error) {
	s, err := p.open(r, false)
	if err != nil {
		return s, err
	}
	rekey := r.rekey(r.keyTypes())
	s = topology.TrySelectKey(s, keys, func(ctx context.Context, r record) (key, error) {
		k, err := rekey(ctx, r)
		if err == nil && !k.set {
			err = errors.New("a row of a table needs a key that is not NULL")
		}
		return k, err
	})
	p.at(p.Pos)
	return topology.TryMapValues(s, func(_ context.Context, r record) (row.Row, error) {
		if kept, err := p.passesWhere(r.Value); !kept {
			return nil, err
		}
		return p.project(r.Value)
	}), nil
}

// open adds the source of a relation.
func (p *planner) open(r *relation, mayBeLatest bool) (stream, error) {
	p.at(r.name.Pos)
	if p.note("source", r.number, r.Topic, r.Table, r.Timestamp, r.TimestampFormat); r.Table || len(p.joins) > 0 {
		p.note(r.used.names) // such rows are stored
	}
	s, err := r.open(p.b, p.env.Formats, mayBeLatest && p.options.Latest && (!p.transient || p.Emit != syntax.EmitNone))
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

// foreign reports whether a join cannot rely on the partitions that the records of a relation are in.
func (p *planner) foreign(r *relation) bool {
	return p.revision > 0 && len(p.joins) > 0 && !r.Hashed && r.Partitions != 1
}

// table keeps a relation in a store, with keys of the given types in so many partitions.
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
	f.spread = !r.plainKey() || partitions != r.Partitions || !slices.EqualFunc(types, r.keyTypes(), row.Type.Equal) || p.foreign(r)
	if f.spread {
		s = p.spread(topology.TrySelectKey(s, keys, r.rekey(types)), name, partitions)
	}
	p.note(name, types)
	f.table = s.ToTable(f.store)
	p.tables[same] = f
	return f, nil
}
