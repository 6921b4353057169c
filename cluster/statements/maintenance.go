package statements

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The intervals of the maintenance loop: the first after a catalog change, which then doubles; the longest while a query is
// terminating or catching up; and the longest otherwise.
const (
	firstRound   = 20 * time.Millisecond
	busyRound    = time.Second
	longestRound = 30 * time.Second
)

// maintain is the maintenance loop. Until Stop, it finishes the pending work of statements and enforces the state limit. Every
// node runs it, and the catalog's compare-and-set decides whose change applies.
func (e *Engine) maintain() {
	e.wipeOrphanedState()
	trackers := map[string]*catchUpTracker{}
	var seen *catalog
	round, timer, checkedAt := firstRound, time.NewTimer(firstRound), e.ports.Now()
	defer timer.Stop()
	for {
		c, changed := e.catalog()
		if c != seen {
			seen, round = c, firstRound
			timer.Reset(round)
		}
		if len(c.queries) == 0 {
			timer.Stop()
		}
		select {
		case <-e.ctx.Done():
			return
		case <-changed:
			continue
		case <-timer.C:
		}
		e.pinEarlierViews(c)
		longest := longestRound
		if e.advancePending(c, trackers) {
			longest = busyRound
		}
		if now := e.ports.Now(); now.Sub(checkedAt).Abs() >= time.Duration(len(c.queries))*stateCheckInterval {
			e.enforceStateLimit(c)
			checkedAt = now
		}
		round = backoff.Policy{Min: firstRound, Max: longest}.Next(round)
		timer.Reset(round)
	}
}

// stateCheckInterval, times the number of queries, is the minimum interval between two checks of their state size.
const stateCheckInterval = 100 * time.Millisecond

// advancePending advances each query that is terminating or catching up, and reports whether there is one.
func (e *Engine) advancePending(c *catalog, trackers map[string]*catchUpTracker) (busy bool) {
	maps.DeleteFunc(trackers, func(name string, _ *catchUpTracker) bool {
		return c.queries[name] == nil || !c.queries[name].catchingUp()
	})
	for _, name := range slices.Sorted(maps.Keys(c.queries)) {
		q := c.queries[name]
		var err error
		switch {
		case c.unreadable() != nil || !q.Ended && !q.catchingUp():
			continue
		case q.Ended:
			err = e.forget(q)
		default:
			if trackers[name] == nil {
				trackers[name] = &catchUpTracker{}
			}
			err = e.follow(q, trackers[name])
		}
		if busy = true; err != nil && e.ctx.Err() == nil {
			e.ports.Logger.Debug("query is looked at again", "query", q.ID, "app", q.App, "err", err)
		}
	}
	return busy
}

// forget deletes a query's state, fences it, and deletes its catalog entry. That fails while any node still runs the query.
func (e *Engine) forget(q *query) error {
	if err := e.deleteState(q.App); err != nil {
		return err
	}
	if err := e.fence(e.ctx, q.App); err != nil {
		return err
	}
	if err := e.deleteRepeatedLetters(q); err != nil {
		return err
	}
	return e.change(e.ctx, func(draft *catalog) error {
		delete(draft.queries, q.App)
		return nil
	})
}

// deleteRepeatedLetters deletes the dead letters of a view that was rebuilt automatically. Its successor reads all the records that
// still count, and has its own.
func (e *Engine) deleteRepeatedLetters(q *query) error {
	topic := q.App + "-dead-letter"
	if c, _ := e.catalog(); !q.Superseded || e.partitionsOf(topic) == 0 || c.over(topic) != nil {
		return nil
	}
	return e.deleteTopic(e.ctx, requester{who: engineCaller, port: e.ports.Port}, topic)
}

func (e *Engine) deleteState(name string) error {
	ctx, cancel := context.WithTimeout(e.ctx, requestTime)
	defer cancel()
	if _, err := e.ports.Port.ResetApp(ctx, engineCaller, name, true); err != nil && !errors.Is(err, fault.UnknownApp) {
		return err
	}
	return errors.Join(e.deleteGroup(ctx, name), e.deleteIfEmpty(ctx, name+"-dead-letter"))
}

// deleteGroup deletes the group of an application that was reset. It stays while a node has a build that cannot delete it.
func (e *Engine) deleteGroup(ctx context.Context, name string) error {
	if e.ports.KnowRevisions() != nil {
		return nil
	}
	by, _ := ctx.Deadline()
	refused, err := broker.Await(ctx, func(done func([]error)) { e.ports.Port.DeleteGroups(engineCaller, []string{name}, by, done) })
	if err == nil && !errors.Is(refused[0], fault.GroupIDNotFound) {
		err = refused[0]
	}
	if err != nil {
		return fmt.Errorf("delete its group: %w", err)
	}
	return nil
}

// deleteIfEmpty deletes a topic that has no records.
func (e *Engine) deleteIfEmpty(ctx context.Context, topic string) error {
	t, _ := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: topic})
	var ask []client.OffsetQuery
	for p := range record.Partition(len(t.Partitions)) {
		for _, at := range []int64{client.TimestampEarliest, client.TimestampLatest} {
			ask = append(ask, client.OffsetQuery{Topic: topic, Partition: p, TimestampMs: at})
		}
	}
	if len(ask) == 0 {
		return nil
	}
	offsets, err := e.ports.Client.Offsets(ctx, ask...)
	for ends := range slices.Chunk(offsets, 2) {
		if err = cmp.Or(err, ends[0].Err, ends[1].Err); ends[0].Offset != ends[1].Offset {
			return err
		}
	}
	if err != nil {
		return err
	}
	return e.deleteTopic(ctx, requester{who: engineCaller, port: e.ports.Port}, topic)
}

// wipeOrphanedState deletes the local state of queries that were removed while this node was down.
func (e *Engine) wipeOrphanedState() {
	c, _ := e.catalog()
	if c.given == 0 || c.unreadable() != nil {
		return
	}
	apps, err := e.ports.AppsWithRows()
	topics := e.ports.Port.Topics(engineCaller)
	for _, name := range apps {
		// A user's topology may be named like a query. Such a topology still has its changelogs.
		logged := slices.ContainsFunc(topics, func(t broker.Topic) bool {
			return strings.HasPrefix(t.Name, name+"-") && strings.HasSuffix(t.Name, "-changelog")
		})
		if c.gave(name) && c.queries[name] == nil && !logged {
			_, failed := e.ports.Port.WipeRows(engineCaller, name, true)
			err = errors.Join(err, failed)
		}
	}
	if err != nil {
		e.ports.Logger.Warn("rows of former queries not deleted", "err", err)
	}
}

// describe describes a query that runs here and has all its tasks; ok is false for any other.
func (e *Engine) describe(q *query) (d app.Description, ok bool) {
	h := e.hosting(q)
	if h == nil || !h.runs() {
		return d, false
	}
	ctx, cancel := context.WithTimeout(e.ctx, requestTime)
	defer cancel()
	d, err := e.ports.Port.DescribeApp(ctx, engineCaller, q.App, false)
	return d, err == nil && settled(d, h.plan.Topology.Graph())
}

// follow moves a source's name to a replacing query, or marks a new view as filled, once the query has caught up.
func (e *Engine) follow(q *query, c *catchUpTracker) error {
	if phase := [2]bool{q.Takeover != nil, q.Trails}; c.phase != phase || e.awaitsInputs(q) {
		*c = catchUpTracker{phase: phase}
		return nil
	}
	if d, ok := e.describe(q); !ok || !c.caughtUp(d) {
		return nil
	}
	return e.change(e.ctx, func(draft *catalog) error {
		if now := draft.queries[q.App]; now != nil && now.catchingUp() && now.Trails == q.Trails {
			draft.caughtUp(now, e.topicIDs(now))
			e.ports.Logger.Info("query has caught up", "query", q.ID, "app", q.App, "topic", q.Sink.Topic)
		}
		return nil
	})
}

// catchUpTracker detects when a query has caught up. Under load its lag is never 0, so it must reach the end offsets of a moment ago, once
// per sub-topology, because one sub-topology's output is the next one's input.
type catchUpTracker struct {
	goals   map[input]record.Offset
	reached int
	phase   [2]bool // whether the goals are those of a takeover, and of a view that trails
}

type input struct {
	topic     string
	partition record.Partition
}

func (c *catchUpTracker) caughtUp(d app.Description) bool {
	ends, behind := map[input]record.Offset{}, false
	for _, t := range d.Tasks {
		for _, in := range t.Inputs {
			at := input{in.Topic, in.Partition}
			ends[at] = in.End
			behind = behind || in.End < 0 || in.End-record.Offset(in.LagRecords) < c.goals[at]
		}
	}
	if behind {
		return false
	}
	if c.goals != nil {
		c.reached++
	}
	c.goals = ends
	return c.reached >= len(d.Subs)
}

// enforceStateLimit pauses the queries whose state is above the limit.
func (e *Engine) enforceStateLimit(c *catalog) {
	for _, q := range c.live(anyQuery) {
		if h := e.hosting(q); h == nil || h.plan == nil || len(h.plan.Topology.Graph().Stores) == 0 {
			continue
		}
		d, _ := e.describe(q) // a partial description is enough
		var bytes int64
		for _, t := range d.Tasks {
			bytes += t.StateBytes
		}
		if bytes <= e.config.Limits.StateBytes {
			continue
		}
		why := fmt.Sprintf("its state takes %d bytes, and sql-query-state-bytes is %d; raise that and RESUME it, or replace it by one that "+
			"keeps less", bytes, e.config.Limits.StateBytes)
		err := e.pauseQuery(q, why)
		e.ports.Logger.Warn("query paused: its state is above sql-query-state-bytes", "query", q.ID, "app", q.App, "bytes", bytes, "err", err)
	}
}

// pauseQuery pauses a query on all nodes, until RESUME.
func (e *Engine) pauseQuery(q *query, why string) error {
	return e.change(e.ctx, func(draft *catalog) error {
		if now := draft.queries[q.App]; now != nil && !now.Ended && now.Paused == "" {
			draft.pause(now, why)
		}
		return nil
	})
}
