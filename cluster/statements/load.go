package statements

import (
	"context"
	"errors"
	"iter"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/statements/internal/atomicwrite"
	"github.com/millstream-io/millstream/cluster/statements/internal/mutation"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Load describes rows to insert.
//
// Unstable: it is for the engine's gateways.
type Load struct {
	Into    syntax.Name
	Columns []syntax.Name // nil: all
	// Receive may be nil. It is called before Rows, unless the statement is refused, and may block for long: no transaction is open yet.
	// Then the target and the permissions are checked again, and the columns must still be these.
	Receive func(columns []row.Column) error
	// Rows is called once, unless the statement is refused. Its rows have a value of the type of each of these columns, and may be reused.
	// A row is checked before the next is asked for, so an error about a row concerns the last one.
	Rows func(columns []row.Column) iter.Seq2[row.Row, error]
	// Defaulted lists the values of the last row that stand for their column's default. It may be nil.
	Defaulted func() []int
	// Where is "", or the text of a condition on the target's columns. It sees the defaults. Only rows for which it is true are checked
	// against the constraints, and inserted.
	Where string
}

// ErrRowRejected is wrapped by an error of Load that is about the last row, such as a violated constraint.
//
// Unstable: it is for the engine's gateways.
var ErrRowRejected = errors.New("the row is rejected")

// Load inserts all rows or none, as a plain INSERT does and with its permissions, defaults and constraints. Its memory does not depend on
// their number. r.Text is the statement that the positions of l refer to. It blocks. An error of the iterator is wrapped; others are as
// for Execute.
//
// Unstable: it is for the engine's gateways.
func (e *Engine) Load(ctx context.Context, r Request, l Load) (_ Result, err error) {
	defer e.contain(&err)
	ctx, end, err := e.chargedRequest(ctx, r)
	if err != nil {
		return Result{}, err
	}
	defer end()
	run := &loadRun{Load: l}
	if err = run.bind(ctx, e, r); err == nil {
		err = run.receive(ctx, e, r)
	}
	if err == nil {
		err = expr.Interruptible(func() error { return run.write(ctx) })
	}
	if err = orFull(ctx, err); err != nil && run.binder != nil {
		err = marked(r.Text, run.causing(run.refuse(l.Into.Pos, err)))
	}
	if err != nil {
		return Result{}, e.asFault(err)
	}
	return run.step.result, nil
}

// loadRun is one call of Load.
type loadRun struct {
	Load
	*binder
	into   sql.Source
	places []int
	target *mutation.Target
	passes func(row.Row) (bool, error) // nil: all rows do
	last   sql.Record                  // its bytes are used again for the next record
}

func (l *loadRun) bind(ctx context.Context, e *Engine, r Request) (err error) {
	a, sampler := e.requester(r.Who), e.sampler(ctx)
	if err := a.checkCredentials(); err != nil {
		return err
	}
	e.tryCatchUp(ctx)
	err = e.change(ctx, func(draft *catalog) (err error) {
		l.binder = e.binder(a, sampler, draft, r)
		l.dialect, l.step.result = dialectOf(r.Dialect, r.Properties), Result{Statement: r.Text, Kind: Done}
		resolver := &resolver{binder: l.binder, mode: declareIfPermitted, adHoc: true}
		if l.into, l.places, err = bind.LoadedColumns(l.Into, l.Columns, resolver.bindEnv()); err != nil {
			return err
		}
		l.register(l.into)
		if l.target, err = resolver.target(l.into, l.Into.Pos); err == nil && l.Where != "" {
			l.passes, err = l.target.Filter(l.Where, l.dialect)
		}
		return err
	})
	if err != nil {
		return err
	}
	return e.prepare(ctx, a, l.step, false)
}

func (l *loadRun) write(ctx context.Context) error {
	t, err := l.writeTarget(l.into)
	if err == nil {
		err = t.checkPartitioner(ctx)
	}
	if err != nil {
		return writeError(ctx, err)
	}
	notes, err := t.appendRecords(ctx, l.records(ctx, t.topic))
	result := &l.step.result
	result.Message, result.Notes = wroteRows("INSERT", result.Rows, l.into), append(result.Notes, notes...)
	return writeError(ctx, err)
}

// recordTooLarge is the SQLSTATE program_limit_exceeded.
const recordTooLarge = "54000"

// clockRows is how many rows share a look at the clock and at the request's end.
const clockRows = 256

func (l *loadRun) records(ctx context.Context, topic broker.Topic) iter.Seq2[*atomicwrite.Record, error] {
	return func(yield func(*atomicwrite.Record, error) bool) {
		whole, omitted, result := make(row.Row, len(l.into.Columns)), l.target.Omitted(l.places), &l.step.result
		var nowMs, seen int64
		var out atomicwrite.Record
		for values, err := range l.Rows(l.columns()) {
			if err == nil && seen%clockRows == 0 {
				nowMs, err = l.ports.Now().UnixMilli(), context.Cause(ctx)
			}
			if seen++; err != nil {
				yield(nil, err)
				return
			}
			encoded, passes, err := l.encode(values, whole, omitted, topic.Config.MaxMessageBytes)
			if err != nil {
				yield(nil, caused{err, ErrRowRejected})
				return
			}
			if !passes {
				continue
			}
			if out = mutation.RecordOf(encoded, len(topic.Partitions), nowMs); !yield(&out, nil) {
				return
			}
			result.Rows, result.WrittenBytes = result.Rows+1, result.WrittenBytes+int64(len(out.Key)+len(out.Value))
		}
	}
}

// encode returns the record of a row, unless Where leaves it out. whole is its buffer. The record is valid until the next call.
func (l *loadRun) encode(values, whole row.Row, omitted []int, maxBytes int) (encoded sql.Record, passes bool, err error) {
	if err := l.fill(whole, values, omitted); err != nil {
		return encoded, false, err
	}
	if l.passes != nil {
		if passes, err := l.passes(whole); !passes {
			return encoded, false, err
		}
	}
	if err := l.target.Complete(whole, nil); err != nil {
		return encoded, false, err
	}
	encoded, err = l.target.EncodeOver(l.last, whole)
	l.last = encoded
	if bytes := len(encoded.Key) + len(encoded.Value); err == nil && bytes > maxBytes { // the broker's error would not name the row
		err = syntax.Codef(recordTooLarge, l.Into.Pos, "the row's record has %d bytes, and the topic %s takes %d; raise its "+
			"max.message.bytes", bytes, l.into.Topic, maxBytes)
	}
	return encoded, true, err
}

// fill gives each column of a row its value or its default.
func (l *loadRun) fill(whole, values row.Row, omitted []int) (err error) {
	for n, at := range l.places {
		if whole[at], err = l.target.Convert(at, l.into.Columns[at].Type, values[n]); err != nil {
			return err
		}
	}
	if l.Defaulted != nil {
		for _, n := range l.Defaulted() {
			if whole[l.places[n]], err = l.target.Default(l.places[n]); err != nil {
				return err
			}
		}
	}
	for _, at := range omitted {
		if whole[at], err = l.target.Default(at); err != nil {
			return err
		}
	}
	return nil
}
