package statements

// TRUNCATE empties its tables one after the other, once all are checked. A table with a primary key gets a tombstone for each row, in one
// transaction. One without is a stream, whose records no later record can retract. So its partitions are trimmed, and its views start anew:
//
//  1. One change of the catalog replaces each view by a paused one without state.
//  2. The partitions are trimmed, at offsets that split no transaction.
//  3. Another change lets those views run, and replaces any that was created meanwhile.
//
// A node that ends in between leaves paused views, whose readers are warned. After RESUME they are built from whatever the topic has.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements/internal/atomicwrite"
	"github.com/millstream-io/millstream/cluster/statements/internal/mutation"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func (b *binder) truncate(m *syntax.Modify) error {
	var runs []*writeRun
	for _, name := range m.Truncated() {
		run, err := b.bindTruncation(m, name)
		if err != nil {
			return b.refuse(name.Pos, err)
		}
		runs = append(runs, run)
	}
	keyless := func(run *writeRun) bool { return !run.table.Table }
	keyed := func(run *writeRun) bool { return run.table.Table }
	runs = slices.Concat(slices.DeleteFunc(slices.Clone(runs), keyless), slices.DeleteFunc(runs, keyed)) // a trim cannot be aborted
	b.step.fill = func(ctx context.Context, result *Result) (err error) {
		for _, run := range runs {
			if run.written, err = b.writeTarget(run.table); err != nil {
				return err
			}
		}
		var done []string
		for _, run := range runs {
			if err := run.truncate(ctx, result); err != nil && done != nil {
				return fmt.Errorf("%s, but not %s: %w", strings.Join(done, ", "), called(run.table), err)
			} else if err != nil {
				return err
			}
			done = append(done, called(run.table)+" is emptied")
		}
		result.Message = strings.Join(done, ", ")
		return nil
	}
	return nil
}

func (b *binder) bindTruncation(m *syntax.Modify, name syntax.Name) (_ *writeRun, err error) {
	run := &writeRun{resolver: &resolver{binder: b, mode: declareTemporarily, adHoc: true}, parsed: m}
	if run.table, err = run.resolveTarget(name); err != nil {
		return nil, err
	}
	if run.table.Table {
		return run, b.mayChange(run.table)
	}
	if declared := b.draft.sources[fold(run.table.Name)]; declared == nil || !declared.OwnsTopic {
		return nil, unchangeable(run.table, "it has no primary key, and PostgreSQL's CREATE TABLE has not created its topic",
			"delete the records with millstream topic trim, or DROP it with DELETE TOPIC")
	}
	if err := cmp.Or(b.need(access.Delete, topicNamed(run.table.Topic)), b.unmaintained(run.table)); err != nil {
		return nil, err
	}
	return run, run.restartViews(b.sampler.ctx, b.draft.draft(), nil, true)
}

func (w *writeRun) truncate(ctx context.Context, result *Result) (err error) {
	defer func() { w.note(change{operation: "truncate table", resource: "table", name: w.table.Name}, err) }()
	if w.table.Table {
		return w.inTurn(ctx, func() error { return w.deleteAll(ctx, result) })
	}
	leave, err := w.engine.writer.Queue(ctx, w.table.Topic, conflictTimeout)
	if err != nil {
		return err
	}
	defer leave()
	return w.trimStream(ctx, result)
}

// deleteAll writes the tombstones while it reads the keys.
func (w *writeRun) deleteAll(ctx context.Context, result *Result) error {
	reader := &writeReader{run: w, ctx: ctx, memory: querymemory.FromContext(ctx).Sibling()}
	defer reader.memory.Release()
	if _, err := reader.begin(); err != nil {
		return err
	}
	scanner, topic := reader.scanner(reader.memory), reader.topics[w.table.Topic]
	defer scanner.Close()
	if err := reader.pinCarefully(scanner); err != nil {
		return err
	}
	var rows, bytes int64
	tombstones := func(yield func(*atomicwrite.Record, error) bool) {
		env, stopped := mutation.Env{Reader: scanner, Topic: topic, NowMs: w.ports.Now().UnixMilli()}, errors.New("the writer has stopped")
		err := mutation.Tombstones(ctx, w.table, env, func(r *atomicwrite.Record) error {
			if rows, bytes = rows+1, bytes+int64(len(r.Key)); !yield(r, nil) {
				return stopped
			}
			return nil
		})
		if err = cmp.Or(err, reader.missed); err != nil && !errors.Is(err, stopped) {
			yield(nil, err)
		}
	}
	guard := atomicwrite.Guard{Keyed: true, Current: w.written.newest, Sweep: &atomicwrite.Sweep{
		Read: func() atomicwrite.Ends { return scanner.Ends(topic.Name) },
		Split: func() {
			reader.Warn(fmt.Sprintf("another producer is writing to %s, and only some rows of its batch or transaction may be deleted; "+
				"run TRUNCATE again when it has ended", called(w.table)))
		},
	}}
	if _, err := w.engine.writer.Append(ctx, topic, tombstones, guard); err != nil {
		return err
	}
	result.Rows, result.WrittenBytes = result.Rows+rows, result.WrittenBytes+bytes
	result.Notes = slices.Concat(result.Notes, reader.notes)
	return nil
}

func (w *writeRun) trimStream(ctx context.Context, result *Result) error {
	e, paused := w.engine, []string{}
	if err := e.catchUp(ctx); err != nil {
		return err
	}
	if err := w.written.refresh(); err != nil {
		return err
	}
	err := e.change(ctx, func(draft *catalog) error {
		paused = paused[:0]
		err := w.restartViews(ctx, draft, nil, false)
		for _, q := range w.newestReaders(draft) {
			if paused = append(paused, q.App); q.Paused == "" {
				draft.pause(q, w.pauseReason())
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	trimmed := w.trimPartitions(ctx)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTime)
	defer cancel()
	err = e.change(ctx, func(draft *catalog) error {
		for _, q := range w.newestReaders(draft) {
			if q.Paused == w.pauseReason() {
				draft.update(q, func(q *query) { q.Paused = "" })
			} else if q.Paused == "" { // another session has let it run, perhaps before the trim
				paused = slices.DeleteFunc(paused, func(app string) bool { return app == q.App })
			}
		}
		return w.restartViews(ctx, draft, paused, false)
	})
	if err != nil {
		err = fmt.Errorf("the views of %s may have its former rows, or be paused; run TRUNCATE again: %w", called(w.table), err)
	} else if len(paused) > 0 {
		result.Notes = append(result.Notes, fmt.Sprintf("the materialized views of %s are built again; FLUSH waits for that", called(w.table)))
	}
	result.Notes = append(result.Notes, fmt.Sprintf("%s has no primary key, so its records are deleted, and consumers of "+
		"topic %s are not told", called(w.table), w.table.Topic))
	return errors.Join(trimmed, err)
}

func (w *writeRun) pauseReason() string {
	return "TRUNCATE of " + called(w.table) + " is running; if it has failed, run it again"
}

func (w *writeRun) trimPartitions(ctx context.Context) error {
	var ends atomicwrite.Ends
	err := untilNoConflict(ctx, func() (err error) {
		if ends, err = w.engine.writer.SettledCut(ctx, w.written.topic); err != nil {
			return err
		}
		return w.written.current(ctx)
	})
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTime) // a client that cancels must not keep some partitions
	defer cancel()
	for p := 0; p < len(ends) && err == nil; p++ {
		if _, err = w.ports.Client.DeleteRecords(ctx, w.table.Topic, record.Partition(p), ends[p]); err != nil {
			return withState(completionUnknown, fmt.Errorf("%s may have lost only some of its rows; run TRUNCATE again: %w", called(w.table), err))
		}
	}
	return err
}

// newestReaders lists the queries that read the table's topic, without those that are about to be replaced.
func (w *writeRun) newestReaders(c *catalog) []*query {
	return c.live(func(q *query) bool {
		replaced := q.Named != "" && !q.Beside && len(c.producersOf(q.Sink.Name)) > 1
		return slices.Contains(q.topics(), w.table.Topic) && !replaced
	})
}

// restartViews replaces the readers of the table, other than some applications, by queries without state.
func (w *writeRun) restartViews(ctx context.Context, draft *catalog, except []string, onlyAsk bool) error {
	for _, q := range w.newestReaders(draft) {
		if slices.Contains(except, q.App) {
			continue
		}
		err := w.restartView(ctx, draft, q, onlyAsk)
		switch {
		case err == nil:
		case mayPass(ctx, err):
			return err
		case !w.seesQuery(q): // the error must not reveal the query
			return withState(hasDependents, fault.New(fault.PolicyViolation, "a query of another user would keep the rows of %s", called(w.table)))
		default:
			return withState(hasDependents, fault.New(fault.PolicyViolation, "query %s would keep the rows of %s: %v", q.ID, called(w.table), err).
				WithHint("DROP or TERMINATE it first, or give the table a PRIMARY KEY"))
		}
	}
	return nil
}

func (w *writeRun) restartView(ctx context.Context, draft *catalog, q *query, onlyAsk bool) error {
	if !w.engine.rebuildsViews() {
		return errors.New("nothing is built again on a headless node, or during an upgrade")
	}
	b := w.engine.rebuilder(w.engine.sampler(ctx), draft.draft(), q)
	b.dropsState, b.properties[partialReplace] = true, "true"
	s, err := b.bindAgain()
	if err != nil {
		return err
	}
	for _, input := range q.Inputs { // instead of needHistory, which only warns in the dialect ksql
		if !q.reads(input.Name) || b.keepsAllRows(input) {
			continue
		}
		if lost, err := b.truncated(input, false); err != nil || lost {
			return cmp.Or(err, fmt.Errorf("topic %s %w", input.Topic, errLostHistory))
		}
	}
	if err := w.engine.prepare(ctx, b.requester, s, onlyAsk); err != nil {
		return err
	}
	*draft = *b.draft
	draft.update(draft.queries[s.started[0]], func(next *query) {
		if next.Caveat = q.Caveat; q.awaitsResume() {
			next.Paused = q.Paused
		}
	})
	return nil
}

// keepsAllRows reports whether a source is a table without a primary key whose records are deleted only on request.
func (b *binder) keepsAllRows(s sql.Source) bool {
	declared := b.draft.sources[fold(s.Name)]
	topic, _ := b.ports.Port.Topic(engineCaller, broker.TopicRef{Name: s.Topic})
	return !s.Table && declared != nil && declared.OwnsTopic && topic.Config != nil && topic.Config.RetentionMs < 0 &&
		topic.Config.RetentionBytes < 0
}
