package statements

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/expr"
)

// awaitFilled waits until a view has caught up, so that the next SELECT sees its rows, and otherwise returns a note.
func (e *Engine) awaitFilled(ctx context.Context, name string) (notes []string) {
	var tracker catchUpTracker
	poll(ctx, func() bool {
		c, _ := e.catalog()
		q := c.queries[name]
		if notes = nil; q == nil || !q.Filling {
			return true
		}
		h := e.hosting(q)
		if state, why := stateOf(q, h, e.recent(h)); state == Failing || state == Paused {
			notes = []string{fmt.Sprintf("%s has not caught up: %s", q.made().called(), why)}
			return true
		}
		_ = e.advanceCatchUp(q, &tracker) // the maintenance loop does the same, and reports errors
		if c, _ = e.catalog(); c.queries[name] == nil || !c.queries[name].Filling {
			return true
		}
		notes = []string{fmt.Sprintf("%s is still catching up; SHOW QUERIES tells when %s runs", q.made().called(), q.ID)}
		return false
	})
	return notes
}

// SELECTs share a report on a view's tasks, which takes a request to every node. After reportAge it is renewed in the background, and
// after maxReportAge a SELECT waits for a new one.
const (
	reportAge    = time.Second
	maxReportAge = 5 * time.Second
	// unsettledReportAge replaces maxReportAge while a task does not run, so that the warning ends with its cause.
	unsettledReportAge = 100 * time.Millisecond
)

type recentReport struct {
	app.Report
	number uint64 // of hosted.reports, when it was requested
	pauses uint64 // Ports.AppPauses at that time
	at     time.Time
	maxAge time.Duration
}

// recent returns the nodes' report on a query. h may be nil.
func (e *Engine) recent(h *hosted) app.Report {
	if h == nil {
		return app.Report{}
	}
	last := h.report.Load()
	if last == nil || e.ports.Now().Sub(last.at).Abs() >= last.maxAge || last.pauses != e.ports.AppPauses() {
		return e.renewReport(h)
	}
	if e.ports.Now().Sub(last.at) >= reportAge {
		select {
		case e.staleReports <- h:
		default:
		}
	}
	return last.Report
}

// renewReports runs until Stop.
func (e *Engine) renewReports() {
	for {
		select {
		case h := <-e.staleReports:
			e.renewReport(h)
		case <-e.ctx.Done():
			return
		}
	}
}

func (e *Engine) renewReport(h *hosted) app.Report {
	number, pauses, began := h.reports.Add(1), e.ports.AppPauses(), e.ports.Now()
	r, _ := e.ports.Report(engineCaller, h.App) // after an error it has no tasks
	next := &recentReport{r, number, pauses, e.ports.Now(), maxReportAge}
	unsettled := len(r.Tasks) == 0 || slices.ContainsFunc(r.Tasks, func(t app.Task) bool { return t.State != app.TaskRunning })
	if h.runs() && unsettled && next.at.Sub(began) < reportAge { // readers who are warned need not wait for a frozen node again
		next.maxAge = unsettledReportAge
	}
	e.checkDeadLetters(h)
	h.keepReport(next)
	return r
}

// keepReport stores a report, unless one that was requested later has overtaken it.
func (h *hosted) keepReport(r *recentReport) {
	for {
		last := h.report.Load()
		if last != nil && last.number > r.number || h.report.CompareAndSwap(last, r) {
			return
		}
	}
}

// checkDeadLetters finds what outlasts app.Degraded, which ends after an hour and with a restart while the rows are still missing.
func (e *Engine) checkDeadLetters(h *hosted) {
	topic := h.App + "-dead-letter"
	var ask []client.OffsetQuery
	for p := range record.Partition(e.partitionsOf(topic)) {
		ask = append(ask, client.OffsetQuery{Topic: topic, Partition: p, TimestampMs: client.TimestampLatest})
	}
	if len(ask) == 0 {
		h.deadLetters.Store(false)
		return
	}
	ctx, cancel := context.WithTimeout(e.ctx, reportAge)
	defer cancel()
	had := h.deadLetters.Load()
	if ends, err := e.ports.Client.Offsets(ctx, ask...); err == nil {
		has := slices.ContainsFunc(ends, func(end client.OffsetAnswer) bool { return end.Offset > 0 || end.Err != nil && had })
		h.deadLetters.CompareAndSwap(had, has) // a slow response must not undo a later one
	}
}

// deadLetterWarning describes a query's dead letters, or returns "". h may be nil.
func (e *Engine) deadLetterWarning(q *query, h *hosted) string {
	if h != nil {
		if e.checkDeadLetters(h); h.deadLetters.Load() && !e.recent(h).Degraded.Any() { // that is reported by itself
			return "it has skipped records: " + e.deadLetterRemedy(q, h)
		}
	}
	return ""
}

// forgetReport also discards a report that is being requested.
func (h *hosted) forgetReport() { h.keepReport(&recentReport{number: h.reports.Add(1)}) }

const hasFailed = "has failed"

// queryProblem returns one without a text for a healthy query. h and r are as for stateOf.
func (e *Engine) queryProblem(q *query, h *hosted, r app.Report) problem {
	state, why := stateOf(q, h, r)
	p := problem{topic: q.Sink.Topic, query: q, detail: why}
	failure := failureOf(q, h)
	switch {
	case e.lostTopic(q) != "":
		p.what, p.detail, p.stopped = "has a topic that was deleted; create the view again", "", true
	case state == Failing:
		p.what, p.stopped = hasFailed, q.Paused != ""
	case state == Paused:
		p.what, p.stopped = "is paused", true
	case q.Takeover != nil:
		p.what = "is being built again"
	case q.Trails:
		p.what = "is catching up with a view that was built again"
	case q.Filling:
		p.what = "is still reading the records that were there before it"
	case state == Starting:
		p.what = "is starting, or moving between nodes"
	case e.recreatedTable(q) != "" && failure == "": // its tasks are degraded too, which names no remedy
		p.what, p.detail = keepsDeletedRows, e.recreatedTable(q)
	case e.misreadStates(q) != "":
		p.what, p.detail = "misreads the states of actors", e.misreadStates(q)
	case q.Trimmed != nil:
		p.what, p.detail = lacksRecords, e.trimRemedy(q)
	case r.Degraded.Any():
		p.what, p.detail = fmt.Sprintf("is degraded (%s)", r.Degraded.Public()), cmp.Or(why, e.skippedRowsRemedy(q))
		if p.detail == "" && h.deadLetters.Load() {
			p.detail = e.deadLetterRemedy(q, h)
		}
	case h.deadLetters.Load() && e.partitionsOf(q.App+"-dead-letter") > 0:
		p.what, p.detail = "has skipped records", e.deadLetterRemedy(q, h)
	case failure != "":
		p.what, p.detail = "has written NULL for an expression that failed", failure+"; "+e.failureRemedy(q)
		if !strings.HasPrefix(p.detail, "the expression at") { // see onFailure
			p.what = mayHaveMisread
		}
	case e.unorderedTopic(q) != "":
		p.what = "cannot order the keys that added partitions have moved in topic " + e.unorderedTopic(q) + "; drop it, and create it again"
	case e.keysUnchecked(q, h):
		p.what = "may use an older row, since the check for keys in two partitions is behind; FLUSH waits for that check, or gives its error"
	case q.Inexact != "":
		p.what, p.detail = resumedInexactly, q.inexactRemedy()
	case q.Replayed:
		p.what, p.detail = joinedReplay, q.replayRemedy()
	case q.Caveat != "":
		p.what, p.detail = "was built again with a warning; run its CREATE OR REPLACE to accept that", q.Caveat
	case h != nil && h.plan != nil && h.plan.roundsLiteral:
		p.what, p.detail = "may be wrong at a boundary in time", expr.RoundedLiteral
	case h != nil && h.plan != nil && h.plan.misreading != "":
		p.what, p.detail = "has a constant that may be misread; correct it with CREATE OR REPLACE", h.plan.misreading
	}
	return e.withResumable(p, q, h)
}

// topicIDs identifies the topics of a materialized view, and returns nil for any other query.
func (e *Engine) topicIDs(q *query) map[string]record.TopicID {
	if !q.Materialized {
		return nil
	}
	ids := map[string]record.TopicID{}
	for _, name := range append(q.topics(), q.Sink.Topic) {
		t, _ := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: name}) // a missing topic differs from any later one
		ids[name] = t.ID
	}
	return ids
}

// lostTopic returns a topic of a view that was deleted, even if it was created again, or "". Nothing retracts the rows of such a topic.
func (e *Engine) lostTopic(q *query) (lost string) {
	for name, id := range q.TopicIDs {
		t, err := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: name})
		if err == nil && t.ID != id || errors.Is(err, fault.UnknownTopicOrPartition) {
			lost = max(lost, name)
		}
	}
	return lost
}
