package statements

// Deleting a topic writes no tombstones, so a query keeps the rows of a table whose topic was deleted and created again. With offsets
// of release 0.3.0, it may also skip records of the new one. A view that has caught up stops then: see lostTopic. Any other query goes
// on, as in that release, and its readers are warned until RESUME accepts that.

import (
	"context"
	"maps"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// tableIDs returns the present ids of the topics of a query's tables.
func (e *Engine) tableIDs(q *query) map[string]record.TopicID {
	ids := map[string]record.TopicID{}
	for _, in := range q.Inputs {
		if !in.Table || !q.reads(in.Name) {
			continue
		}
		if t, err := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: in.Topic}); err == nil {
			ids[in.Topic] = t.ID
		}
	}
	return ids
}

// noteTables completes the TableIDs of a query before it runs. Its statement may have preceded a topic, or this release.
func (e *Engine) noteTables(ctx context.Context, app string) error {
	completed := func(c *catalog) map[string]record.TopicID {
		q := c.queries[app]
		if q == nil || q.TopicIDs != nil || c.unreadable() != nil {
			return nil
		}
		ids := e.tableIDs(q)
		if maps.Copy(ids, q.TableIDs); len(ids) == len(q.TableIDs) {
			return nil
		}
		return ids
	}
	if completed(e.lineage(nil).of) == nil {
		return nil
	}
	return e.change(ctx, func(draft *catalog) error {
		if ids := completed(draft); ids != nil {
			draft.update(draft.queries[app], func(q *query) { q.TableIDs = ids })
		}
		return nil
	})
}

// recreatedTable describes the tables of a query whose topics were created again, or returns "".
func (e *Engine) recreatedTable(q *query) string {
	var causes []string
	for _, in := range q.Inputs {
		if id, noted := q.TableIDs[in.Topic]; noted && !e.stillExists(uncapturedTopic{Topic: in.Topic, ID: id}) {
			causes = withNew(causes, "topic "+in.Topic+" was deleted or restored; ")
		}
	}
	if len(causes) == 0 {
		return ""
	}
	return strings.Join(causes, "") + "drop the query's result and create it again, or accept its rows with RESUME " + q.ID
}

const keepsDeletedRows = "may keep the rows of a table's earlier topic, and lack some of the new one"
