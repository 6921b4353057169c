package statements

// A table has its new key before its topic has the truncation, and a query that started in between would read the old rows with NULL
// in their keys. So a new query starts only when, for each table, the first rows that it would read have its key, or the connector has
// caught up. By then the connector has truncated the topic, or warns of the key.
//
// Any truncation is a valid start. So it is searched for only where it is likely, unless the key shows that it is needed.

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/debezium"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
)

const (
	// truncationWait is how long a new query waits for its connectors at first.
	truncationWait = 2 * time.Second
	// searchOffsets is how many of a partition's last offsets are searched for a truncation that no connector reports.
	searchOffsets = 1 << 17
)

var (
	startBackoff    = backoff.Policy{Min: 50 * time.Millisecond, Max: 2 * time.Second}
	errConnectorLag = errors.New("it starts when the connector has caught up; see SHOW CONNECTORS")
)

// skipSuperseded lets a query that has committed nothing start at the last truncation of each table. It returns only errors that last.
func (e *Engine) skipSuperseded(ctx context.Context, q *query, h *hosted) error {
	s := queryStart{engine: e, app: q.App, open: q.currentTables(), wait: truncationWait}
	if len(s.open) == 0 || q.Latest || e.ports.KnowDatabaseTypes() != nil {
		return nil
	}
	defer h.waits.Store(nil)
	return backoff.Retry(ctx, startBackoff, func() (bool, error) {
		if now := e.lineage(nil).of.queries[q.App]; now == nil || now.Materialized && !now.Filling {
			return false, nil
		}
		err := s.attempt(ctx)
		if err == nil {
			return false, nil
		}
		h.waits.Store(new(err.Error()))
		return errors.Is(err, errConnectorLag) || mayPass(ctx, err), err
	})
}

// queryStart is the search for the first offsets of a query.
type queryStart struct {
	engine *Engine
	app    string
	open   []sql.Source         // the tables that have none yet
	found  []client.GroupOffset // of the others
	wait   time.Duration        // it grows beyond any constant lag
}

func (s *queryStart) attempt(ctx context.Context) error {
	if begun, err := s.engine.hasOffsets(ctx, s.app); begun || err != nil {
		return err
	}
	flushed := s.flush(ctx)
	var failed error
	s.open = slices.DeleteFunc(s.open, func(table sql.Source) bool {
		starts, err := s.engine.startOf(ctx, table, flushed)
		if failed = errors.Join(failed, err); err != nil {
			return false
		}
		for p, start := range starts {
			if at := (client.TopicPartition{Topic: table.Topic, Partition: record.Partition(p)}); start > 0 {
				s.found = append(s.found, client.GroupOffset{TopicPartition: at, Offset: start, LeaderEpoch: record.NoEpoch})
			}
		}
		return true
	})
	if failed != nil || len(s.found) == 0 {
		return failed
	}
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	return s.engine.ports.Client.SetGroupOffsets(ctx, s.app, s.found...) // it cannot replace the offset of a task on a faster node
}

// flush reports whether the connectors of the open tables have caught up. The query's status has their problems.
func (s *queryStart) flush(ctx context.Context) bool {
	f := flushRun{requester: s.engine.requester(engineCaller), engine: s.engine, lineage: s.engine.lineage(nil), topics: []string{}}
	for _, table := range s.open {
		f.topics = append(f.topics, table.Topic)
	}
	if f.ports.Capture == nil {
		return f.needNoConnector() == nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.wait)
	defer cancel()
	err := f.ports.Capture.Flush(ctx, f.topics)
	if ctx.Err() != nil {
		s.wait *= 2
	}
	return err == nil
}

func (e *Engine) hasOffsets(ctx context.Context, app string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	all, err := e.ports.Client.GroupOffsets(ctx, app)
	return slices.ContainsFunc(all, func(o client.GroupOffset) bool { return o.Offset >= 0 }), err
}

// startOf returns the first offsets of a table, or nil for the oldest.
func (e *Engine) startOf(ctx context.Context, table sql.Source, flushed bool) ([]record.Offset, error) {
	t, err := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: table.Topic})
	if err != nil {
		return nil, err
	}
	s := &scan.Scanner{Port: e.ports.Port, Who: engineCaller, Formats: e.formats, Topics: map[string]broker.Topic{t.Name: t}}
	starts, err := s.Superseded(ctx, table, math.MaxInt64, searchOffsets)
	if starts == nil && err == nil {
		starts, err = e.reportedStart(ctx, s, table)
	}
	if err != nil {
		return nil, err
	}
	rows, misfits := 0, 0
	err = s.FirstRecords(ctx, table.Topic, starts, func(key, value []byte) bool {
		isRow, fits := e.hasKeyOf(table, sql.Record{Key: key, Value: value})
		if isRow {
			if rows++; !fits {
				misfits++
			}
		}
		return !isRow
	})
	switch {
	case err != nil || misfits == 0 && (rows > 0 || flushed || !e.delivers(ctx, table.Topic)):
		return starts, err
	case flushed:
		return s.Superseded(ctx, table, math.MaxInt64, math.MaxInt64)
	}
	return nil, fmt.Errorf("topic %s does not begin with rows that have the table's key yet, so %w", table.Topic, errConnectorLag)
}

// delivers reports whether an empty topic is worth waiting for. A query that meets old keys after all warns of them.
func (e *Engine) delivers(ctx context.Context, topic string) bool {
	return slices.ContainsFunc(e.captureStates(ctx, topic)[topic], func(t capturestate.Table) bool {
		return !t.Behind && (t.State == capturestate.Running || t.State == capturestate.Starting)
	})
}

// reportedStart searches backwards from the time at which a connector has last truncated a table.
func (e *Engine) reportedStart(ctx context.Context, s *scan.Scanner, table sql.Source) ([]record.Offset, error) {
	var ms int64
	for _, t := range e.captureStates(ctx, table.Topic)[table.Topic] {
		ms = max(ms, t.TruncatedMs)
	}
	if ms == 0 {
		return nil, nil
	}
	b := e.binder(e.requester(engineCaller), e.sampler(ctx), nil, Request{})
	_, after, err := b.offsets(table.Topic, ms+truncationWait.Milliseconds())
	if err != nil || len(after) == 0 {
		return nil, err
	}
	before := record.Offset(math.MaxInt64)
	if after[0] >= 0 {
		before = after[0] + searchOffsets
	}
	return s.Superseded(ctx, table, before, math.MaxInt64)
}

// hasKeyOf reports whether a record writes a row, and whether its key has the columns that a table declares.
func (e *Engine) hasKeyOf(table sql.Source, r sql.Record) (isRow, fits bool) {
	f, ok := e.formats[sqlsource.DebeziumFormat].(*debezium.Format)
	if !ok {
		return true, true
	}
	columns, _, err := f.Infer(table.Topic, []sql.Record{r})
	declared := keyNames(table)
	fits = err == nil && (declared == keyNames(sql.Source{Columns: columns}) || strings.EqualFold(declared, sqlsource.RowKey))
	return err != nil || len(columns) > 0, fits
}
