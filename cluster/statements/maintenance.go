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

// A statement only records in the catalog what takes long. The maintenance loop finishes it. Every node runs the loop,
// every step can be repeated, and the catalog's compare-and-set decides whose change applies, so nothing depends on the
// node that got the statement. Each round does this:
//
//  1. It pins the partition counts of views of release 0.3.0 (growth.go).
//  2. For each ended query, it deletes the state, fences the transactions, and then deletes the catalog entry.
//  3. For each query that catches up, it checks the progress. When the query has caught up, the catalog takes the next
//     step: a name moves, a view counts as filled, or a takeover begins its sweep (catalog.caughtUp).
//  4. It pauses the queries whose state is above the limit.
//
// For example, CREATE OR REPLACE has started sql-totals-2 beside sql-totals-1, and has returned:
//
//	rounds after 20, 40, 80 ms …, then each second   sql-totals-2 is behind
//	a later round                                    it has caught up: the name totals moves to its topic, and sql-totals-1 is ended
//	the rounds after that change                     the reset of sql-totals-1 fails while a node still runs it
//	a later round                                    its state and its entry are deleted; the interval grows to 30 s
//
// Special cases:
//   - The entry of an ended query goes last. It makes some node try again after a failure, and a successor that takes
//     over the topic waits until it is gone.
//   - Dead letters outlive their query, because they are a user's data. Only an empty topic is deleted, and that of a
//     view which was rebuilt automatically.
//   - Steps 1 to 3 are skipped while the catalog has a definition of a later build, since this node must not change
//     such a catalog.
//   - A node that was down has missed the reset of a query. It deletes its local state of such queries once, when it
//     starts.

// The intervals of the maintenance loop: the first after a catalog change, which then doubles; the longest while a query is
// terminating or catching up; and the longest otherwise.
const (
	firstRound   = 20 * time.Millisecond
	busyRound    = time.Second
	longestRound = 30 * time.Second
)

// maintain is the maintenance loop. It runs until Stop.
func (e *Engine) maintain() {
	e.wipeOrphanedState()
	trackers := map[string]*catchUpTracker{}
	var seen *catalog
	round := firstRound
	timer := time.NewTimer(firstRound)
	checkedAt := e.ports.Now()
	defer timer.Stop()
	for {
		c, changed := e.catalog()
		if c != seen { // changed also fires for other metadata, which must not postpone the round
			seen = c
			round = firstRound
			timer.Reset(round)
		}
		if len(c.queries) == 0 { // a node without queries does not wake up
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
		now := e.ports.Now()
		sinceCheck := now.Sub(checkedAt).Abs() // the clock may have been set back
		if sinceCheck >= time.Duration(len(c.queries))*stateCheckInterval {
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
		pending := q.Ended || q.catchingUp()
		var err error
		switch {
		case !pending || c.unreadable() != nil:
			continue
		case q.Ended:
			err = e.removeEnded(q)
		default:
			if trackers[name] == nil {
				trackers[name] = &catchUpTracker{}
			}
			err = e.advanceCatchUp(q, trackers[name])
		}
		busy = true
		if err != nil && e.ctx.Err() == nil {
			e.ports.Logger.Debug("query is looked at again", "query", q.ID, "app", q.App, "err", err)
		}
	}
	return busy
}

// removeEnded deletes a query's state, fences it, and deletes its catalog entry. That fails while any node still runs
// the query.
func (e *Engine) removeEnded(q *query) error {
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
	if !q.Superseded || e.partitionsOf(topic) == 0 {
		return nil
	}
	if c, _ := e.catalog(); c.over(topic) != nil { // a user has declared a source over the dead letters
		return nil
	}
	return e.deleteTopic(e.ctx, requester{who: engineCaller, port: e.ports.Port}, topic)
}

// deleteState resets an application, which deletes its state stores, internal topics and offsets. It then deletes what
// the reset leaves: the group, and a dead letter topic without records. An unknown application is no error, because
// another node or an earlier round may have reset it.
func (e *Engine) deleteState(name string) error {
	ctx, cancel := context.WithTimeout(e.ctx, requestTime)
	defer cancel()
	if _, err := e.ports.Port.ResetApp(ctx, engineCaller, name, true); err != nil && !errors.Is(err, fault.UnknownApp) {
		return err
	}
	return errors.Join(e.deleteGroup(ctx, name), e.deleteIfEmpty(ctx, name+"-dead-letter"))
}

// deleteGroup deletes the group of an application that was reset. If a node still has a build that cannot delete
// it, the empty group is left behind.
func (e *Engine) deleteGroup(ctx context.Context, name string) error {
	if hasEarlierBuild := e.ports.KnowRevisions() != nil; hasEarlierBuild {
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
		earliest := ends[0]
		latest := ends[1]
		err = cmp.Or(err, earliest.Err, latest.Err)
		if earliest.Offset != latest.Offset {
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
		hasChangelog := slices.ContainsFunc(topics, func(t broker.Topic) bool {
			return strings.HasPrefix(t.Name, name+"-") && strings.HasSuffix(t.Name, "-changelog")
		})
		wasRemoved := c.gave(name) && c.queries[name] == nil
		if wasRemoved && !hasChangelog {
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

// advanceCatchUp does step 3 for one query. A node that does not run the query leaves that to the others.
func (e *Engine) advanceCatchUp(q *query, c *catchUpTracker) error {
	// Goals say nothing about what an input has got since: in another phase, or while that input is itself incomplete.
	phase := catchUpPhase{takesOver: q.Takeover != nil, trails: q.Trails}
	if c.phase != phase || e.awaitsInputs(q) {
		*c = catchUpTracker{phase: phase}
		return nil
	}
	if d, ok := e.describe(q); !ok || !c.caughtUp(d) {
		return nil
	}
	return e.change(e.ctx, func(draft *catalog) error {
		// Another node may have been faster, or a takeover upstream may have ended since the query was described.
		now := draft.queries[q.App]
		stillApplies := now != nil && now.catchingUp() && now.Trails == q.Trails
		if stillApplies {
			draft.caughtUp(now, e.topicIDs(now))
			e.ports.Logger.Info("query has caught up", "query", q.ID, "app", q.App, "topic", q.Sink.Topic)
		}
		return nil
	})
}

// catchUpTracker detects when a query has caught up. Under load its lag is never 0, so it must reach the end offsets of a moment ago, once
// per sub-topology, because one sub-topology's output is the next one's input. With two of them:
//
//	position   end offset
//	      40          100   the first goal is 100
//	      90          110   behind
//	     105          120   reached once; the goals are now 120, and the end of the repartition topic with the output for those 100
//	     125          130   reached twice, if the second sub-topology is at its goal too: caught up
type catchUpTracker struct {
	goals   map[input]record.Offset
	reached int
	phase   catchUpPhase // in which the goals were set
}

type catchUpPhase struct{ takesOver, trails bool }

type input struct {
	topic     string
	partition record.Partition
}

func (c *catchUpTracker) caughtUp(d app.Description) bool {
	ends := map[input]record.Offset{}
	behind := false
	for _, t := range d.Tasks {
		for _, in := range t.Inputs {
			at := input{in.Topic, in.Partition}
			ends[at] = in.End
			endUnknown := in.End < 0
			position := in.End - record.Offset(in.LagRecords)
			behind = behind || endUnknown || position < c.goals[at]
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
		h := e.hosting(q)
		hasStores := h != nil && h.plan != nil && len(h.plan.Topology.Graph().Stores) > 0
		if !hasStores {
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
		now := draft.queries[q.App]
		runs := now != nil && !now.Ended && now.Paused == "" // an earlier pause keeps its reason
		if runs {
			draft.pause(now, why)
		}
		return nil
	})
}
