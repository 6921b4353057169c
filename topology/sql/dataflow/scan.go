package dataflow

import (
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// input is a topic as a query reads it: once, with the fields that any of its scans uses.
type input struct {
	source.Source
	fields  []int // for each column, its index in Source.Fields
	latest  bool  // it is read from its end
	decoder *source.Decoder
	records *flow // see open
	changes *flow

	failed    func(at syntax.Pos, why string) // source.Env.Failed
	cluster   Cluster
	gathered  bool          // see growth.go
	unordered bool          // a join stores its records as they arrive
	misfits   atomic.Uint32 // a source.Misfits; see noteMisfits

	// These are for a table that one of ksqlDB's statements reads alone.
	stays      bool      // its records are not repartitioned
	skipsNulls bool      // a key with a NULL is skipped
	copied     *rel.Node // its Scan, if the statement only selects and filters
	tombstones bool      // see operator.Table
}

func scansOf(root *rel.Node) (all []*rel.Scan) {
	rel.Walk(root, func(n *rel.Node) bool {
		if scan, ok := n.Op.(*rel.Scan); ok {
			all = append(all, scan)
		}
		return true
	})
	return all
}

func (l *lowering) findInputs() error {
	root := l.query.Plan.Root
	for _, scan := range scansOf(root) {
		s, in := scan.Source, l.inputs[scan.Source.Topic]
		if in == nil {
			in = &input{Source: s, failed: l.env.Failed, cluster: l.options.Cluster, latest: l.options.Latest && !l.view && !s.Table}
			if s.Timestamp != "" {
				in.fields = []int{source.Find(s.ColumnNames(), syntax.Name{Text: s.Timestamp})}
			}
			l.inputs[s.Topic], l.plan.Sources = in, append(l.plan.Sources, s)
		}
		if !reflect.DeepEqual(s, in.Source) {
			return unsupported(root.Pos, "%s and %s have the same topic, which a query can read in only one way; copy one of them first",
				syntax.QuoteName(in.Name), syntax.QuoteName(s.Name))
		}
		if s.Topic == l.plan.Sink.Topic {
			return syntax.Errorf(root.Pos, "the query would write the topic that it reads; records would go round for ever")
		}
		in.fields = slices.Compact(slices.Sorted(slices.Values(append(in.fields, in.canonical(scan.Fields)...))))
	}
	if len(l.inputs) == 0 {
		return unsupported(root.Pos, "the query reads no stream or table, so it never changes; use a plain SELECT or CREATE VIEW")
	}
	return nil
}

// slots returns the columns that hold some fields, with -1 for those that are not read.
func (in *input) slots(fields []int) []int { return pick(in.Slots(in.fields), in.canonical(fields)) }

// canonical replaces ROWKEY by the key column where they are equal.
func (in *input) canonical(fields []int) []int {
	key, all := in.KeyColumns(), in.Fields()
	at := slices.IndexFunc(fields, func(field int) bool { return field >= len(in.Columns) && all[field].Name == source.RowKey })
	if at >= 0 && len(key) == 1 && (in.Table || in.Columns[key[0]].OnlyInKey) {
		fields = slices.Clone(fields)
		fields[at] = key[0]
	}
	return fields
}

// keyFields returns the fields that a record's key holds.
func (in *input) keyFields() []int {
	fields, start := in.KeyColumns(), len(in.Fields())-2
	if in.WindowMs > 0 {
		fields = append(fields, start)
	}
	if in.Session {
		fields = append(fields, start+1)
	}
	return fields
}

// plainKey reports whether a record's key is the partitionKey of its key column.
func (in *input) plainKey() bool {
	kind := in.KeyTypes().Plain()
	return in.KeyFormat == source.KafkaFormat && in.WindowMs == 0 && kind != row.Unknown && kind != row.Double &&
		!in.KeyTypes()[0].Rules.Folds()
}

// open returns the records of a topic with their own keys. Unlike in other flows, their values are rows, or nil for a deletion.
func (l *lowering) open(in *input, at syntax.Pos) (_ flow, err error) {
	if in.records != nil {
		return *in.records, nil
	}
	if in.decoder, err = source.NewDecoder(in.Source, l.env.Formats, in.Slots(in.fields), len(in.fields)); err != nil {
		return flow{}, syntax.Errorf(at, "%s cannot be read: %v", syntax.QuoteName(in.Name), err)
	}
	defer l.setLabel(l.setLabel("FROM " + in.Name))
	l.note("source", in.Topic, in.Table, in.Timestamp, in.TimestampFormat)
	options := source.OpenOptions{Truncations: true, Latest: in.latest, Failed: l.env.Failed, ReusesRows: &l.reusesRows}
	f := flow{stream: source.Open(l.b, in.decoder, options), columns: pick(in.Fields(), in.fields)}
	f.placement = placement{stage: &stage{}, partitions: max(in.Partitions, 1)}
	// A stream's key column may also come from the value of a record without a key. ksqlDB skips NULL keys, which can be anywhere.
	keyed := in.plainKey() && (in.Table || l.ksql && in.Columns[in.KeyColumns()[0]].OnlyInKey)
	switch {
	case in.Partitions == 1 && (!l.ksql || in.Table): // ksqlDB's queries go on when a stream gains partitions
		f.by = columnSets{}
	case keyed && in.Partitions > 0:
		f.by, f.foreign = setsOf(in.KeyColumns()).through(in.fields), !in.Hashed
	}
	if in.gathered {
		f.stream = l.gather(in, f)
	}
	in.records = &f
	return f, nil
}

func (l *lowering) scan(n *rel.Node, op *rel.Scan) (flow, error) {
	in := l.inputs[op.Source.Topic]
	if in.changes == nil {
		f, err := l.open(in, n.Pos)
		if err != nil {
			return f, err
		}
		if in.Table {
			f = l.tableChanges(in, f)
		} else {
			f.stream, f.appendOnly = f.stream.Filter(func(_ source.Key, r row.Row) bool { return r != nil }), true
		}
		in.changes = &f
	}
	return l.narrow(*in.changes, in.slots(op.Fields)), nil
}

// tableChanges stores the rows of a table, to retract them when they are replaced. Unless a query has written the topic, a key may be
// spelled in several ways and lie in several partitions, so the records are repartitioned by its value.
func (l *lowering) tableChanges(in *input, f flow) flow {
	name, origin := l.name("table"), -1
	l.note(name, f.columns, in.KeyTypes())
	moves := !in.Hashed && in.Partitions != 1 && !in.stays
	if !moves {
		f.stream = l.keyedRecords(in, f, false, len(f.columns), in.keyRecords(nil))
	} else {
		partition := func(t *operator.Task) row.Value { return row.FromInt(int64(t.Partition)) }
		f.stream = l.keyedRecords(in, f, true, len(f.columns)+1, in.keyRecords(partition))
		origin, f.columns = len(f.columns), append(slices.Clip(f.columns), row.Column{Type: row.Of(row.Int)})
		f = l.exchange(f, in.slots(in.keyFields()), name, f.partitions)
	}
	s, width := l.store(name, "the rows of "+syntax.QuoteName(in.Name), boundTables), len(f.columns)
	f.stream = l.storeRecords(in, f, moves, s, operator.Table{
		Width: width, Origin: origin, Tombstones: in.tombstones, Retimed: in.Timestamp != "",
	})
	if in.copied != nil {
		l.keepTable(in, s, width)
	}
	f.by, f.bound = f.by.through(sequence(0, width)), boundTables
	// A query that respells a key, from 1.0 to 1.00, writes two records that may lie in different partitions.
	if !in.Hashed || in.copied != nil || !slices.ContainsFunc(in.KeyTypes(), func(t row.Type) bool { return expr.Canonical(t) != nil }) {
		f.unique = setsOf(in.keyFields()).through(in.fields)
	}
	return f
}

// keyRecords returns the operator that gives a table's records their canonical key, and one more column if extra is not nil.
func (in *input) keyRecords(extra func(*operator.Task) row.Value) operator.Func {
	fields := in.keyFields()
	key, canonical := operator.NewKey(pick(in.Fields(), fields), sequence(0, len(fields))), in.Hashed && in.copied == nil || in.plainKey()
	slots := in.slots(fields)
	return func(t *operator.Task, c operator.Change) {
		var last row.Value
		if extra != nil {
			last = extra(t)
		}
		var values row.Row
		if !t.NullKey && (!canonical || in.tombstones && c.New == nil) {
			if values, t.Rejected = in.keyValues(t.Key); t.Rejected != nil {
				return
			}
			t.Key, t.NullKey = partitionKey(&key, values).Text, in.skipsNulls && key.HasNull(values)
		}
		if t.NullKey {
			t.Skip(operator.WhyNullKey)
			return
		}
		r := &c.New
		if c.New == nil {
			c.Old, r = make(row.Row, len(in.fields)), &c.Old
			for i, slot := range slots {
				if slot >= 0 && in.tombstones {
					c.Old[slot] = values[i]
				}
			}
		}
		if extra != nil {
			*r = append(slices.Clip(*r), last)
		}
		t.Emit(c)
	}
}

// keyValues decodes a record's key into a row that starts with the keyFields.
func (in *input) keyValues(key string) (row.Row, error) {
	raw := source.Key{Text: key, Set: true}
	_, values, startMs, err := in.decoder.SplitKey(raw)
	if err == nil && in.WindowMs > 0 {
		raw, _, _ = raw.CutWindow()
		_, endMs, _ := raw.CutWindow() // only the key of a session has it
		values = append(values, row.FromInt(startMs), row.FromInt(endMs))
	}
	return values, err
}

// values emits constant rows in a task of the query's first input, since a sub-topology needs a source.
func (l *lowering) values(n *rel.Node, op *rel.Values) (flow, error) {
	var computed []operator.Map
	for _, list := range op.Exprs {
		exprs, err := l.compiler.Exprs(list)
		if err != nil {
			return flow{}, err
		}
		computed = append(computed, operator.Project(exprs, true))
	}
	f, err := l.open(l.inputs[l.plan.Sources[0].Topic], n.Pos)
	if err != nil {
		return f, err
	}
	name := l.name("values")
	l.note(name, l.lineage(n))
	s := l.store(name, "whether the constant rows were emitted", boundConstant, topology.InMemory())
	f.by = nil
	f.stream = l.stateful(f, name, s, func() operator.Operator { return operator.Values{Rows: op.Rows, Computed: computed} })
	f.columns, f.appendOnly, f.bound = n.Columns, true, boundConstant
	return f, nil
}
