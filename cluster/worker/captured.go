package worker

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/transform"
	"github.com/millstream-io/millstream/topology/sql/debezium"
)

const (
	// describeTime limits how long SQL waits for one connector's database.
	describeTime = 10 * time.Second
	// describeBackoff is the pause after a failure, in multiples of the time that the failure took.
	describeBackoff = 10
)

// description is what a connector has reported about its tables. It is immutable.
type description struct {
	generation  uint64
	at, retryAt time.Time
	tables      []statements.CapturedTable  // after a failure, those of the last success
	rows        map[string][]connect.Record // samples of the tables by topic, for transform.RowSchema
	err         error                       // of the last attempt
}

// CapturedTables implements statements.Ports.Captured. It is not a method, because Worker's methods are public API.
func CapturedTables(ctx context.Context, w *Worker, maxAge time.Duration) (all []statements.CapturedTable, complete bool) {
	current := w.describe(ctx, w.ports.Now().Add(-maxAge), func(*defined) bool { return true })
	complete = current != nil && ctx.Err() == nil
	for _, name := range slices.Sorted(maps.Keys(current)) {
		all, complete = slices.Concat(all, current[name].tables), complete && current[name].err == nil
	}
	return all, complete
}

// describe returns the descriptions of all connectors that capture changes, after renewing the wanted ones that are not newer than
// oldest. The result is read-only, and nil if ctx ends while another caller contacts the databases.
func (w *Worker) describe(ctx context.Context, oldest time.Time, wanted func(*defined) bool) map[string]description {
	var known map[string]description
	select {
	case known = <-w.descriptions:
	case <-ctx.Done():
		return nil
	}
	current := map[string]description{}
	defer func() {
		w.captures.described.Store(&current)
		w.captures.version.Add(1)
		w.descriptions <- current
	}()
	for _, d := range w.catalog().sorted() {
		if p, _ := w.plugin(d.Plugin); !p.Changes || p.Source == nil || d.Deleting {
			continue
		}
		found := known[d.name]
		if found.generation != d.Generation {
			found = description{generation: d.Generation}
		}
		if !found.at.After(oldest) && !found.retryAt.After(w.ports.Now()) && ctx.Err() == nil && wanted(d) {
			found = w.describeTables(ctx, d, found)
		}
		current[d.name] = found
	}
	return current
}

func (w *Worker) describeTables(request context.Context, d *defined, last description) description {
	ctx, cancel := w.request(request, describeTime)
	defer cancel()
	next := description{generation: d.Generation, at: w.ports.Now(), rows: map[string][]connect.Record{}}
	err := w.withAttempt(d, func(l runner.Attempt) error {
		samples, rows, err := runner.Describe(ctx, l)
		for _, r := range rows {
			if transform.RowSchema(r) != nil && l.Allow(runner.WriteTopic, r.Topic) == nil {
				next.rows[r.Topic] = append(next.rows[r.Topic], r)
			}
		}
		plugin, _ := w.plugin(d.Plugin)
		for _, s := range samples {
			t := statements.CapturedTable{Schema: s.Schema, Name: s.Table, Topic: s.Record.Topic, MySQL: plugin.Name == "mysql-cdc"}
			t.Columns, t.Err = debezium.Columns(s.Record.Key, s.Record.Value)
			t.CreateTopic = func(ctx context.Context) error {
				return w.withAttempt(d, func(l runner.Attempt) error { return runner.EnsureTopic(ctx, l, t.Topic) })
			}
			if l.Allow(runner.WriteTopic, t.Topic) == nil { // a connector cannot declare another user's topic
				next.tables = append(next.tables, t)
			}
		}
		return err
	})
	if request.Err() != nil {
		return last
	}
	if now := w.ports.Now(); err != nil {
		w.ports.Logger.Warn("connector cannot describe its tables", "connector", d.name, "err", err)
		next.tables, next.rows, next.err, next.retryAt = slices.Clone(last.tables), last.rows, err, now.Add(describeBackoff*now.Sub(next.at))
		for i := range next.tables {
			next.tables[i].Stale = true
		}
	}
	return next
}

// withAttempt runs do with a connector's settings and its owner's permissions. Its error has no secrets.
func (w *Worker) withAttempt(d *defined, do func(runner.Attempt) error) error {
	p := w.newACLCheck(d.owner, nil)
	s := p.prepare(d)
	err := guarded(func() error {
		if err := invalid(s.problems); err != nil {
			return err
		}
		if err := p.needKnown(); err != nil {
			return err
		}
		l := s.attempt(w.ports.Port, w.task(s, 0, 1))
		l.Allow, l.Task.Legacy = p.allow, d.Rules < currentRules
		return do(l)
	})
	if err != nil {
		return errors.New(s.scrub.told(err))
	}
	return nil
}
