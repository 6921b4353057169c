package statements

// A statement that changes rows is optimistic. It reads a snapshot, computes its records, and appends them unless one of its keys has
// been written since. Otherwise it starts again. So each attempt is a whole statement under snapshot isolation, and only the last has an
// effect. A node runs one such statement for each table at a time, so only those of other nodes and other producers cause a repetition.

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
}

func (w *writeRun) execute(ctx context.Context, result *Result) error {
	verb, _ := syntax.WritesRows(w.parsed)
	if w.statement.Kind != mutation.Insert {
		leave, err := w.engine.writer.Queue(ctx, w.table.Topic)
		if err != nil {
			return err
		}
		defer w.yield(time.Now(), leave)
	}
	if err := untilNoConflict(ctx, func() error { return w.attempt(ctx, result) }); err != nil {
		return err
	}
	result.Message = wroteRows(verb, result.Rows, w.table)
	return nil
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
	topic, writer := reader.topics[w.table.Topic], w.engine.writer
	if o.Scanned && len(topic.Partitions) > 1 {
		if err := writer.CheckRead(ctx, topic, reader.ends); err != nil {
			return err
		}
	}
	if err := w.checkPartitioner(ctx, o, topic, reader.ends); err != nil {
		return err
	}
	var notes []string
	if w.statement.Kind == mutation.Insert {
		notes, err = w.engine.appendRecords(ctx, w.table, topic, pointersTo(o.Records))
	} else {
		err = writer.AppendIf(ctx, topic, o.Records, atomicwrite.Condition{
			Read: reader.ends, Conflicts: o.Conflicts, Anywhere: o.HasSpellings(), Current: w.unlessGrown(topic),
		})
	}
	if err != nil {
		return err
	}
	result.Rows, result.Returned, result.Notes = o.Rows, o.Returned, slices.Concat(result.Notes, reader.notes, notes)
	for i := range o.Records {
		result.WrittenBytes += int64(len(o.Records[i].Key) + len(o.Records[i].Value))
	}
	return nil
}

// checkPartitioner refuses to give a new key a partition if another producer would give it a different one.
func (w *writeRun) checkPartitioner(ctx context.Context, o *mutation.Outcome, topic broker.Topic, ends atomicwrite.Ends) error {
	declared := w.draft.sources[fold(w.table.Name)]
	if !o.AddsKeys || len(topic.Partitions) == 1 || declared != nil && declared.OwnsTopic {
		return nil
	}
	err := w.engine.writer.CheckPartitioner(ctx, topic, ends)
	if errors.Is(err, atomicwrite.ErrOtherPartitioner) {
		return withState(notSupported, fault.New(fault.PolicyViolation, "%s cannot get a new key: %w, so the key could end up in two partitions",
			called(w.table), err).WithHint("add the row with that producer; UPDATE and DELETE of existing rows work"))
	}
	return err
}

// unlessGrown returns a check that a topic still has its partitions, also in metadata that this node has not got yet.
func (w *writeRun) unlessGrown(topic broker.Topic) func(context.Context) error {
	return func(ctx context.Context) error {
		if len(w.ports.Table().Members) > 1 {
			if err := w.engine.catchUp(ctx); err != nil {
				return err
			}
		}
		if w.partitions(topic.Name) != len(topic.Partitions) {
			return atomicwrite.ErrConflict
		}
		return nil
	}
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
	env := mutation.Env{Reader: scanner, Topic: r.topics[w.table.Topic], NowMs: w.ports.Now().UnixMilli(), Grow: r.grow}
	env.Batch = batch.Env{Parameters: w.request.Parameters, MemoryBytes: limit, Scope: w.writeScope(), Pace: r.pace}
	env.Batch.Hold = func(bytes int64, operator string) error { return state.Grow(bytes-state.Held(), operator) }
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

// scanner returns one that needs Close.
func (r *writeReader) scanner(buffers *querymemory.Lease) *scan.Scanner {
	w := r.run
	return &scan.Scanner{
		Port: w.port, Who: w.who, Topics: r.topics, Formats: w.formats, Owner: r, TableBytes: w.sessionBytes() / 4, Memory: buffers,
		Indexes: w.engine.indexes, Inputs: w.inputs,
	}
}

// begin looks up the topics, and notes the warnings about the sources.
func (r *writeReader) begin() (policy readPolicy, err error) {
	w := r.run
	r.topics, r.pace = map[string]broker.Topic{}, w.ports.Turns.Pacer(querymemory.ClientOf(w.who), r.ctx.Done())
	if err := w.checkCredentials(); err != nil {
		return policy, err
	}
	for _, s := range w.inputs {
		if r.topics[s.Topic], err = w.ports.Port.Topic(engineCaller, broker.TopicRef{Name: s.Topic}); err != nil {
			return policy, err
		}
	}
	if err := w.fenceIfGrown(r.ctx, r.topics[w.table.Topic]); err != nil {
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
