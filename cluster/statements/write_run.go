package statements

// A statement that changes rows is optimistic. It reads a snapshot, computes its records, and appends them unless one of its keys has
// been written since. Otherwise it starts again. So each attempt is a whole statement under snapshot isolation, and only the last has an
// effect. A node runs one such statement for each table at a time, unless that is slow, so that they seldom cause a repetition.
//
// The snapshot ends at the last stable offsets, which may hide committed rows behind an open transaction, or split one. The append
// notices that for the keys that it writes. A statement that depends on further rows looks for transactions after its snapshot. If there
// are any, it starts again carefully: it waits for those that are open, and pins ends that split no statement. Nothing guards
// the sources that it only reads, so it always waits for their hidden committed rows, and pins such ends.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements/internal/atomicwrite"
	"github.com/millstream-io/millstream/cluster/statements/internal/mutation"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	// conflictTimeout is how long a statement is repeated after its first conflict.
	conflictTimeout = time.Minute
	// shortTurn is how long a statement holds up the others of its table, until it has met a conflict.
	shortTurn = time.Second
	// A node far from a partition's leader would lose every race. So after one statement in yieldOdds, a node pauses for that table.
	yieldOdds = 32
	maxYield  = 50 * time.Millisecond
	// memoryStep is how much a statement takes from the node's budget at a time.
	memoryStep = 64 << 10
	// maxSkipNotes bounds the notes about unreadable records.
	maxSkipNotes = 5
)

var conflictBackoff = backoff.Policy{Min: 100 * time.Microsecond, Max: 2 * time.Millisecond}

// writeRun executes a statement that writeRows has bound.
type writeRun struct {
	*resolver
	parsed    syntax.Statement
	table     sql.Source
	statement *mutation.Statement

	written *writeTarget
	careful bool
	settled []string // the topics of other sources whose hidden rows it has waited for
}

func (w *writeRun) execute(ctx context.Context, result *Result) (err error) {
	if w.written, err = w.writeTarget(w.table); err != nil {
		return err
	}
	attempt := func() error { return w.attempt(ctx, result) }
	if w.statement.Kind == mutation.Insert {
		err = untilNoConflict(ctx, attempt)
	} else {
		err = w.inTurn(ctx, attempt)
	}
	if err != nil {
		return err
	}
	verb, _ := syntax.WritesRows(w.parsed)
	result.Message = wroteRows(verb, result.Rows, w.table)
	return nil
}

// inTurn is untilNoConflict within the table's queue. A slow attempt that was overtaken gets a longer turn, or it might never succeed.
func (w *writeRun) inTurn(ctx context.Context, attempt func() error) error {
	var began time.Time
	limit, leave := shortTurn, func() {}
	defer func() { w.yield(began, leave) }()
	return untilNoConflict(ctx, func() error {
		if spent := time.Since(began); began.IsZero() || spent >= limit {
			if leave(); !began.IsZero() {
				limit = min(2*spent, conflictTimeout)
			}
			next, err := w.engine.writer.Queue(ctx, w.table.Topic, limit)
			if err != nil {
				return err
			}
			began, leave = time.Now(), next
		}
		return attempt()
	})
}

// untilNoConflict repeats an attempt, and returns an error for the client.
func untilNoConflict(ctx context.Context, attempt func() error) error {
	var by time.Time
	err := backoff.Retry(ctx, conflictBackoff, func() (again bool, err error) {
		if err = attempt(); !errors.Is(err, atomicwrite.ErrConflict) {
			return false, err
		}
		by = cmp.Or(by, time.Now().Add(conflictTimeout))
		return time.Now().Before(by), err
	})
	return writeError(ctx, err)
}

func (w *writeRun) yield(began time.Time, leave func()) {
	if len(w.ports.Table().Members) > 1 && rand.IntN(yieldOdds) == 0 {
		time.AfterFunc(min(2*time.Since(began), maxYield), leave)
	} else {
		leave()
	}
}

// attempt changes the result only if it succeeds.
func (w *writeRun) attempt(ctx context.Context, result *Result) error {
	reader := &writeReader{run: w, ctx: ctx, memory: querymemory.FromContext(ctx).Sibling()}
	defer reader.memory.Release()
	o, err := reader.evaluate()
	if err != nil {
		return err
	}
	target, writer, reads := w.written, w.engine.writer, w.statement.Kind != mutation.Insert
	if reads && o.Unguarded && !w.careful {
		if err := writer.CheckRead(ctx, target.topic, reader.ends); err != nil {
			if w.careful = true; !errors.Is(err, atomicwrite.ErrConflict) {
				return err
			}
			reader.memory.Release()
			return w.attempt(ctx, result)
		}
	}
	if o.AddsKeys {
		if err := target.checkPartitioner(ctx); err != nil {
			return err
		}
	}
	var notes []string
	if reads {
		err = writer.AppendIf(ctx, target.topic, o.Records, atomicwrite.Condition{
			Read: reader.ends, Conflicts: o.Conflicts, Anywhere: o.HasSpellings(), Current: target.newest,
		})
	} else {
		reader.notes = append(reader.notes, target.warnOfPartitioner(ctx)...)
		notes, err = target.appendRecords(ctx, pointersTo(o.Records))
	}
	if err != nil {
		return err
	}
	result.Rows, result.Returned, result.Notes = o.Rows, o.Returned, withNew(result.Notes, slices.Concat(reader.notes, notes)...)
	for i := range o.Records {
		result.WrittenBytes += int64(len(o.Records[i].Key) + len(o.Records[i].Value))
	}
	return nil
}

// fenceIfGrown precedes the reading of the written table.
func (w *writeRun) fenceIfGrown(ctx context.Context, topic broker.Topic) error {
	declared := w.draft.sources[fold(w.table.Name)]
	grown := len(topic.GrownFrom) > 0 || declared != nil && declared.Partitions != len(topic.Partitions)
	if !grown || w.statement != nil && w.statement.Kind == mutation.Insert {
		return nil
	}
	return w.engine.writer.Fence(ctx, topic)
}

// writeReader reads for one attempt. It implements scan.Owner.
type writeReader struct {
	run    *writeRun
	ctx    context.Context
	memory *querymemory.Lease // of the changes
	held   int64
	pace   func()

	topics map[string]broker.Topic
	ends   []record.Offset // of the written table
	notes  []string
	skips  int
	missed error
}

func (r *writeReader) evaluate() (*mutation.Outcome, error) {
	w := r.run
	policy, err := r.begin()
	if err != nil {
		return nil, err
	}
	limit, state, buffers := w.sessionBytes(), r.memory.Sibling(), r.memory.Sibling()
	defer state.Release()
	defer buffers.Release()
	scanner := r.scanner(buffers)
	defer scanner.Close()
	if w.careful {
		if err := r.pinCarefully(scanner); err != nil {
			return nil, err
		}
	}
	env := mutation.Env{Reader: scanner, Topic: r.topics[w.table.Topic], NowMs: w.ports.Now().UnixMilli(), Grow: r.grow}
	env.BeforeScan = func(s sql.Source) error { return r.beforeScan(scanner, s) }
	env.Batch = batch.Env{Parameters: w.request.Parameters, MemoryBytes: limit, Scope: w.writeScope(), Pace: r.pace}
	env.Batch.Hold = func(bytes int64, operator string) error { return state.Grow(bytes-state.Held(), operator) }
	env.Batch.Scope.Inexact, env.Batch.Scope.QuotesTexts = misreadingWarner(r.Warn), true
	var failed error // the dialect ksql would go on with NULL
	env.Batch.Scope.Failed = func(at syntax.Pos, why string) {
		failed = cmp.Or(failed, error(syntax.Codef(expr.SQLState(why), at, "%s", expr.Message(why))))
	}
	o, err := w.statement.Evaluate(r.ctx, env)
	if full, ok := errors.AsType[*batch.MemoryError](err); ok {
		err = r.tooLarge(full.Operator)
	}
	r.ends = scanner.Ends(w.table.Topic)
	return o, cmp.Or(failed, err, r.missed, policy.reject(r.notes))
}

// beforeScan checks Read whatever name has led to a source. Binding checks only Write for one that it takes for the target.
func (r *writeReader) beforeScan(scanner *scan.Scanner, s sql.Source) error {
	w := r.run
	if err := w.need(access.Read, topicNamed(s.Topic)); err != nil {
		return err
	}
	if s.Topic == w.table.Topic && w.statement.Kind != mutation.Insert || r.HasNullKeys(s) { // see attempt; no statement writes a view
		return nil
	}
	if w.engine.hasTransactions() && !slices.Contains(w.settled, s.Topic) {
		if err := w.engine.writer.AwaitCommitted(r.ctx, r.topics[s.Topic]); err != nil {
			return err
		}
		w.settled = append(w.settled, s.Topic)
	}
	whole, err := scanner.PinWhole(r.ctx, s.Topic)
	if err != nil || whole {
		return err
	}
	return cmp.Or(w.engine.writer.Settle(r.ctx, r.topics[s.Topic]), atomicwrite.ErrConflict)
}

// pinCarefully pins the written table after all that is committed by now, at ends that split no statement.
func (r *writeReader) pinCarefully(scanner *scan.Scanner) error {
	topic := r.run.written.topic
	if err := r.run.engine.writer.Settle(r.ctx, topic); err != nil {
		return err
	}
	if whole, err := scanner.PinWhole(r.ctx, topic.Name); err != nil || whole {
		return err
	}
	return atomicwrite.ErrConflict
}

// scanner returns one that needs Close.
func (r *writeReader) scanner(buffers *querymemory.Lease) *scan.Scanner {
	w := r.run
	return &scan.Scanner{
		Port: w.port, Who: w.who, Topics: r.topics, Formats: w.formats, Owner: r, TableBytes: w.sessionBytes() / 4, Memory: buffers,
		Indexes: w.engine.indexes, Inputs: w.inputs, Cut: w.engine.cut,
	}
}

// begin looks up the topics, and notes the warnings about the sources.
func (r *writeReader) begin() (policy readPolicy, err error) {
	w := r.run
	r.topics, r.pace = map[string]broker.Topic{}, w.ports.Turns.Pacer(querymemory.ClientOf(w.who), r.ctx.Done())
	if err := w.written.refresh(); err != nil {
		return policy, err
	}
	for _, s := range w.inputs {
		if r.topics[s.Topic], err = w.ports.Port.Topic(engineCaller, broker.TopicRef{Name: s.Topic}); err != nil {
			return policy, err
		}
	}
	r.topics[w.table.Topic] = w.written.topic
	if err := w.fenceIfGrown(r.ctx, w.written.topic); err != nil {
		return policy, err
	}
	others := slices.DeleteFunc(slices.Clone(w.inputs), func(s sql.Source) bool { return s.Topic == w.table.Topic })
	policy = w.readPolicy(&planned{statement: w.parsed, Select: transient.Select{Sources: others}})
	if len(others) > 0 {
		policy.renew(r.ctx)
		r.notes, err = policy.check(r.ctx, nil)
	}
	return policy, err
}

func (b *binder) sessionBytes() int64 {
	return cmp.Or(b.config.Limits.SessionBytes, transient.DefaultSessionBytes)
}

func (r *writeReader) grow(bytes int64) error {
	if r.held += bytes; r.held > r.run.sessionBytes() {
		return r.tooLarge("the changed rows")
	}
	if lacking := r.held - r.memory.Held(); lacking > memoryStep {
		return r.memory.Grow(lacking, "the changed rows")
	}
	return nil
}

func (r *writeReader) tooLarge(what string) error {
	return fault.New(fault.PolicyViolation, "%s would take more than %d bytes, which is sql-session-bytes; nothing is written", what,
		r.run.sessionBytes()).WithHint("change the rows in parts with WHERE, or raise sql-session-bytes")
}

// Check implements scan.Owner.
func (r *writeReader) Check() error {
	r.pace()
	return context.Cause(r.ctx)
}

// HasNullKeys implements scan.Owner.
func (r *writeReader) HasNullKeys(table sql.Source) bool {
	s := r.run.draft.sources[fold(table.Name)]
	return s != nil && s.materialized()
}

// Unreadable implements scan.Owner.
func (r *writeReader) Unreadable(topic string, p record.Partition, at record.Offset, count int64, err error) {
	if r.skips++; r.skips <= maxSkipNotes {
		r.Warn(fmt.Sprintf("the statement has not seen %d unreadable record(s) of %s/%d, from offset %d: %v", count, topic, p, at, err))
	} else {
		r.Warn("further records are unreadable; a SELECT counts them")
	}
}

// Missed implements scan.Owner.
func (r *writeReader) Missed(string, record.Partition, record.Offset, record.Offset) {
	r.missed = atomicwrite.ErrConflict
}

// Warn implements scan.Owner.
func (r *writeReader) Warn(text string) {
	if note := warningPrefix + text; !slices.Contains(r.notes, note) {
		r.notes = append(r.notes, note)
	}
}
