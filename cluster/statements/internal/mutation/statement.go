package mutation

// A statement is evaluated in three steps, all on one snapshot of its table:
//
//  1. Its plan, or its VALUES, gives keys and new values.
//  2. Those keys are looked up, which gives whole rows and their records. So a statement reads the other columns only of its own rows.
//  3. Each row becomes a change: an old row, a new one, or both. outcome.go makes records of those.
//
// Example: with the rows (1, 'a') and (2, 'b'), UPDATE t SET id = id + 1 has the changes 1 → 2 and 2 → 3. Its records are a tombstone for
// 1, (2, 'a') and (3, 'b'). Keys need only be unique at the end, as with a DEFERRABLE key in PostgreSQL.

import (
	"context"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/rewrite"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// changeBytes is the memory of a change beside its rows and records.
const changeBytes = 512

// Kind says what a statement does with the rows that it finds.
type Kind int

// The kinds of statements.
const (
	Insert Kind = iota // it replaces them, and so need not read them
	Upsert             // INSERT with ON CONFLICT
	Update
	Delete
)

// Statement is ready to be evaluated, any number of times but by one goroutine.
type Statement struct {
	Kind   Kind
	Values []Inserted // of INSERT … VALUES

	target *Target
	plans  *bind.Write
	// findsUnreadable lets the plan of a DELETE see keys whose value is unreadable. Only the scan for the rows to delete may: in a
	// subquery or USING, such a key would change which other rows are deleted.
	findsUnreadable bool
}

// Inserted is a complete row with its record.
type Inserted struct {
	Row    row.Row
	Record source.Record
}

// Reader reads a snapshot of streams and tables.
type Reader interface {
	batch.Scanner
	ScanRecords(ctx context.Context, r batch.Request, emit func(row.Row, record.Partition, *record.Record) error) error
	ScanKeys(ctx context.Context, r batch.Request, emit func(row.Row, record.Partition, *record.Record) error) error
}

// Env is what a statement is evaluated with.
type Env struct {
	Reader Reader
	Batch  batch.Env // without its Scanner
	Topic  broker.Topic
	NowMs  int64
	// BeforeScan is called for each source that a plan reads. Its error ends the statement.
	BeforeScan func(source.Source) error
	// Grow is told the bytes that the statement has added to what it holds until it is written. Its error ends the statement.
	Grow func(bytes int64) error
}

// NewStatement rewrites the plans, and checks that the columns take the types of their values.
func NewStatement(kind Kind, t *Target, w *bind.Write) (s *Statement, err error) {
	columns, plan, first := w.Assigned, w.Rows, len(t.keyTypes)
	if kind == Upsert {
		if plan, first = w.Conflicts, 1; w.Rows != nil {
			err = t.takes(w.Inserted, w.Rows.Root.Columns)
		}
	}
	if err == nil && plan != nil {
		err = t.takes(columns, plan.Root.Columns[first:])
	}
	for _, p := range []**rel.Plan{&w.Rows, &w.Conflicts, &w.Returning} {
		if err == nil && *p != nil {
			*p, err = rewrite.ForBatch(*p, t.scope)
		}
	}
	s = &Statement{Kind: kind, target: t, plans: w}
	s.findsUnreadable = err == nil && kind == Delete && w.Returning == nil && t.scansIn(w.Rows.Root, map[*rel.Node]int{}) == 1
	return s, err
}

// scansIn counts the scans of the table in a node and its subplans, up to 2. Unlike with rel.Walk, each use of a shared node counts.
func (t *Target) scansIn(n *rel.Node, known map[*rel.Node]int) int {
	count, ok := known[n]
	if ok {
		return count
	}
	if s, is := n.Op.(*rel.Scan); is && s.Source.Name == t.Name {
		count++
	}
	for _, s := range rel.Subplans(n) {
		count += t.scansIn(s.Root, known)
	}
	for _, input := range n.Inputs {
		count += t.scansIn(input, known)
	}
	known[n] = min(count, 2)
	return known[n]
}

func (t *Target) takes(columns []int, values []row.Column) error {
	return expr.Interruptible(func() error {
		for n, at := range columns {
			if err := t.Assignable(at, values[n].Type); err != nil {
				return err
			}
		}
		return nil
	})
}

// stored is a current row.
type stored struct {
	row       row.Row // for a DELETE that returns nothing, only the key
	partition record.Partition
	record    source.Record
}

// change has at least one of old and new.
type change struct {
	old   *stored
	oldID string

	new    *Inserted
	newKey row.Row
	newID  string

	carried row.Row // the columns of FROM, for RETURNING
}

// evaluation is one call of Evaluate.
type evaluation struct {
	*Statement
	Env
	current map[string]*stored // by id; nil for a key that was looked up and has no row
	changes []change

	// What the plans have read of the table.
	scanned bool // other rows than those with the ids in named
	named   []string
	judged  []int // the declared columns that are no keys
}

// Evaluate blocks while it reads. Errors: *syntax.Error, and those of batch.Run and of env.
func (s *Statement) Evaluate(ctx context.Context, env Env) (o *Outcome, err error) {
	v := &evaluation{Statement: s, Env: env, current: map[string]*stored{}}
	err = expr.Interruptible(func() (err error) {
		switch s.Kind {
		case Insert:
			for i := range s.Values {
				v.changes = append(v.changes, change{new: &s.Values[i]})
			}
		case Upsert:
			err = v.upsert(ctx)
		default:
			err = v.modify(ctx)
		}
		if err == nil {
			o, err = v.outcome(ctx)
		}
		return err
	})
	return o, err
}

// run evaluates a plan, whose source without a topic has the given rows.
func (v *evaluation) run(ctx context.Context, p *rel.Plan, given []row.Row, emit func(row.Row) error) error {
	env := v.Batch
	env.Scanner = planScanner{v, given}
	return batch.Run(ctx, p, env, func(r row.Row) error {
		if err := v.Grow(batch.Size(r)); err != nil {
			return err
		}
		return emit(r)
	})
}

type planScanner struct {
	*evaluation
	given []row.Row
}

// Scan implements batch.Scanner.
func (s planScanner) Scan(ctx context.Context, r batch.Request, emit func(row.Row) error) error {
	if r.Source.Topic != "" {
		if err := s.BeforeScan(r.Source); err != nil {
			return err
		}
		if s.noteRead(r); s.findsUnreadable && s.deletesByKey(r) {
			return s.Reader.ScanKeys(ctx, r, func(key row.Row, _ record.Partition, _ *record.Record) error { return emit(key) })
		}
		return s.Reader.Scan(ctx, r, emit)
	}
	picked := make(row.Row, len(r.Fields))
	for _, all := range s.given {
		for i, field := range r.Fields {
			picked[i] = s.Batch.Scope.Times.Fit(r.Source.Columns[field].Type, all[field])
		}
		if err := emit(picked); err != nil {
			return err
		}
	}
	return nil
}

// deletesByKey reports whether a DELETE needs only keys of its table from a scan, which then includes rows with an unreadable value.
func (v *evaluation) deletesByKey(r batch.Request) bool {
	isNoKey := func(field int) bool { return !slices.Contains(v.target.encoder.Keys, field) }
	return v.Kind == Delete && r.Source.Name == v.target.Name && !r.History && !slices.ContainsFunc(r.Fields, isNoKey)
}

func (v *evaluation) noteRead(r batch.Request) {
	t := v.target
	if r.Source.Name != t.Name {
		v.scanned = v.scanned || r.Source.Topic == t.Topic
		return
	}
	v.scanned = v.scanned || r.Keys == nil
	for _, key := range r.Keys {
		v.named = append(v.named, t.id(key))
	}
	for _, field := range r.Fields {
		if field < len(t.Columns) && !slices.Contains(t.encoder.Keys, field) && !slices.Contains(v.judged, field) {
			v.judged = append(v.judged, field)
		}
	}
}

// lookUp adds keys to current. With onlyKeys it keeps no other column, and a record need only be readable in the columns of needed.
func (v *evaluation) lookUp(ctx context.Context, keys []row.Row, onlyKeys bool, needed ...int) error {
	t := v.target
	if len(keys) == 0 {
		return nil
	}
	for _, key := range keys {
		v.current[t.id(key)] = nil
	}
	request, keySlots := batch.Request{Source: t.Source, Fields: format.AllSlots(len(t.Columns)), Keys: keys}, t.encoder.Keys
	if onlyKeys {
		request.Fields, keySlots = slices.Concat(t.encoder.Keys, needed), format.AllSlots(len(keySlots))
	}
	scanRecords := v.Reader.ScanRecords
	if onlyKeys && v.deletesByKey(request) {
		scanRecords = v.Reader.ScanKeys
	}
	err := scanRecords(ctx, request, func(r row.Row, p record.Partition, from *record.Record) error {
		if onlyKeys {
			r = r[:len(keySlots)]
		}
		s := &stored{row: slices.Clone(r), partition: p, record: source.Record{Key: append([]byte{}, from.Key...)}}
		if !onlyKeys {
			s.record.Value = slices.Clone(from.Value)
			for _, h := range from.Headers {
				s.record.Headers = append(s.record.Headers, record.Header{Key: h.Key, Value: slices.Clone(h.Value)})
			}
		}
		v.current[t.id(source.Pick(r, keySlots))] = s
		return v.Grow(changeBytes + batch.Size(r) + recordBytes(s.record))
	})
	if unreadable, is := errors.AsType[*scan.UnreadableError](err); is && onlyKeys && len(needed) == 0 {
		return nil
	} else if is {
		return syntax.Codef(dataException, t.at, "a row of %s cannot be changed, because %v; replace it with a plain INSERT, or correct "+
			"the declaration", syntax.QuoteName(t.Name), unreadable)
	}
	return err
}

func recordBytes(r source.Record) int64 {
	bytes := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		bytes += len(h.Key) + len(h.Value)
	}
	return int64(bytes)
}

// modify finds the changes of UPDATE or DELETE. Of several rows of FROM for one row of the table the first counts.
func (v *evaluation) modify(ctx context.Context) error {
	t, width, assigned := v.target, len(v.target.keyTypes), len(v.plans.Assigned)
	var keys, values []row.Row
	seen := map[string]bool{}
	err := v.run(ctx, v.plans.Rows, nil, func(r row.Row) error {
		if id := t.id(r[:width]); !seen[id] {
			seen[id], keys, values = true, append(keys, r[:width]), append(values, r[width:])
			v.changes = append(v.changes, change{oldID: id, carried: r[width+assigned:]})
		}
		return nil
	})
	if err == nil {
		err = v.lookUp(ctx, keys, v.Kind == Delete && v.plans.Returning == nil, v.judged...)
	}
	for i := 0; i < len(v.changes) && err == nil; i++ {
		c := &v.changes[i]
		if c.old = v.current[c.oldID]; c.old == nil {
			return syntax.Codef(dataException, t.at, "a row of %s has disappeared while it was read; run the statement again",
				syntax.QuoteName(t.Name))
		}
		if v.Kind == Update {
			err = v.assign(c, values[i], v.plans.Rows.Root.Columns[width:])
		}
	}
	return err
}

// assign applies SET to the old row of a change.
func (v *evaluation) assign(c *change, values row.Row, types []row.Column) (err error) {
	t, r := v.target, slices.Clone(c.old.row)
	for n, at := range v.plans.Assigned {
		if r[at], err = t.Convert(at, types[n].Type, values[n]); err != nil {
			return err
		}
	}
	if err := t.Complete(r, v.plans.Defaulted); err != nil {
		return err
	}
	encoded, err := t.reencode(c.old, r, slices.Concat(v.plans.Assigned, v.plans.Defaulted))
	if err != nil {
		return err
	}
	return v.setNew(c, &Inserted{r, encoded})
}

func (v *evaluation) setNew(c *change, r *Inserted) (err error) {
	t := v.target
	if c.newKey, err = t.keyOf(r.Record.Key, r.Record.Headers); err != nil {
		return syntax.Codef(dataException, t.at, "the key of a new row could not be read again: %v", err)
	}
	c.new, c.newID = r, t.id(c.newKey)
	return v.Grow(changeBytes + batch.Size(r.Row) + recordBytes(r.Record))
}
