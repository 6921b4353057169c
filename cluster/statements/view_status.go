package statements

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/syntax"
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
		_ = e.follow(q, &tracker) // the maintenance loop does the same, and reports errors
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
)

type recentReport struct {
	app.Report
	at time.Time
}

// recent returns the nodes' report on a query. h may be nil.
func (e *Engine) recent(h *hosted) app.Report {
	if h == nil {
		return app.Report{}
	}
	last := h.report.Load()
	if last == nil || e.ports.Now().Sub(last.at).Abs() >= maxReportAge {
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
		case <-e.life.Done():
			return
		}
	}
}

func (e *Engine) renewReport(h *hosted) app.Report {
	r, _ := e.ports.Port.App(engineCaller, h.App) // after an error it has no tasks
	h.report.Store(&recentReport{r, e.ports.Now()})
	return r
}

// viewNotes says which of the named materialized views may not equal their SELECT, because of their own query or one that feeds it.
func (b *binder) viewNotes(names []string) (notes []string) {
	for _, name := range names {
		for upstream, i := []string{name}, 0; i < len(upstream); i++ {
			s, q := b.draft.sources[fold(upstream[i])], b.draft.producerOf(upstream[i])
			if s == nil || q == nil && !s.materialized() {
				continue
			}
			if trouble := b.trouble(q); trouble != "" {
				subject := "its query"
				if i > 0 {
					subject = "it depends on " + b.shown(s) + ", whose query"
				}
				notes = append(notes, fmt.Sprintf("warning: materialized view %s may not equal its SELECT: %s %s",
					syntax.QuoteName(name), subject, trouble))
				break
			}
			for _, read := range q.Reads {
				if !slices.Contains(upstream, read) {
					upstream = append(upstream, read)
				}
			}
		}
	}
	return notes
}

// trouble returns "" for a healthy query. q is nil if it was terminated.
func (b *binder) trouble(q *query) string {
	if q == nil {
		return "was terminated"
	}
	h := b.engine.hosting(q)
	r := b.engine.recent(h)
	state, why := stateOf(q, h, r)
	if why = " (" + why + ")"; !b.seesQuery(q) {
		why = ""
	}
	switch {
	case b.engine.lostTopic(q) != "":
		return "has a topic that was deleted; create the view again"
	case state == Failing:
		return "has failed" + why
	case state == Paused:
		return "is paused" + why
	case q.Filling:
		return "is still reading the records that were there before it"
	case state == Starting:
		return "is starting, or moving between nodes"
	case r.Degraded.Any():
		return fmt.Sprintf("is degraded (%s)", r.Degraded.Public())
	case q.Materialized && h.failures.summary() != "":
		return "has written NULL for an expression that failed; see EXPLAIN"
	}
	return ""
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
