package statements

import (
	"context"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/sql"
)

// Goal: a query whose tasks end only after its column is back is not stopped, since the user may have replaced it already.
func TestColumnThatIsBackStopsNoQuery(t *testing.T) {
	tables := []CapturedTable{{Topic: "t", Columns: []sql.Column{{Name: "A"}}}}
	e := &Engine{ports: Ports{Captured: func(context.Context, time.Duration) ([]CapturedTable, bool) { return tables, true }}}
	c := topicColumn{"t", "a"}
	if e.stopForColumn(t.Context(), &query{}, goneError{topicColumn: c}) {
		t.Error("the query was stopped")
	}
	tables[0].Stale = true
	if has, isDescribed := describesColumn(t.Context(), tables, c); has || isDescribed {
		t.Errorf("an old description counts: %t, %t", has, isDescribed)
	}
}
