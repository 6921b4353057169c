package statements

import (
	"strings"

	"github.com/millstream-io/millstream/cluster/app"
)

// pausedByUser begins query.Paused after a PAUSE statement.
const pausedByUser = "by PAUSE"

// FailingQueries lists the ids of the queries that are in the state Failing on this node, given its applications. e may be nil. It
// does not block, and checks no permission.
func FailingQueries(e *Engine, here []app.Report) (ids []string) {
	if e == nil {
		return nil
	}
	apps := map[string]app.Report{}
	for _, r := range here {
		apps[r.Name] = r
	}
	c, _ := e.catalog()
	for _, q := range c.live(anyQuery) {
		if state, _ := stateOf(q, e.hosting(q), apps[q.App]); state == Failing || e.lostTopic(q) != "" {
			ids = append(ids, q.ID)
		}
	}
	return ids
}

// PausedQueries lists the ids of the queries that have paused on this node without a user's request. e may be nil.
func PausedQueries(e *Engine, here []app.Report) (ids []string) {
	if e == nil {
		return nil
	}
	apps := map[string]app.Report{}
	for _, r := range here {
		r.Paused = r.PauseReason != ""
		apps[r.Name] = r
	}
	c, _ := e.catalog()
	for _, q := range c.live(anyQuery) {
		isIntended := strings.HasPrefix(q.Paused, pausedByUser) || q.Takeover.holds()
		if state, _ := stateOf(q, e.hosting(q), apps[q.App]); state == Paused && !isIntended {
			ids = append(ids, q.ID)
		}
	}
	return ids
}
