package statements

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// engineWith returns an engine whose catalog is one query, which the caller may replace.
func engineWith(t *testing.T, q *query) (_ *Engine, replace func(*query)) {
	d := definition.Definition{Name: "query"}
	replace = func(q *query) { d.Body, d.Version = encode(&body{Version: bodyVersion, Query: q}), d.Version+1 }
	replace(q)
	e := &Engine{ctx: t.Context(), formats: format.BuiltIn()}
	addDebezium(e.formats)
	e.ports.Definitions = func(string) ([]definition.Definition, <-chan struct{}) { return []definition.Definition{d}, nil }
	e.ports.KnowDatabaseTypes = func() error { return nil }
	return e, replace
}

// Goal: a node with an old catalog neither confirms nor keeps running an ended query. Method: it learns of the end as it catches up,
// and has no reconciler.
func TestEndedQueryStops(t *testing.T) {
	r := recipe{App: "sql-v-1"}
	e, replace := engineWith(t, &query{recipe: r})
	run, cancel := context.WithCancel(t.Context())
	defer cancel()
	e.cancels.Store(&hosted{recipe: r}, cancel)
	for _, ended := range []bool{false, true} {
		e.ports.CatchUp = func(context.Context) error {
			replace(&query{recipe: r, Ended: ended})
			return nil
		}
		if err := e.confirmLive(r.App); (err != nil) != ended || ended && !fault.CodeOf(err).Retryable() {
			t.Errorf("ended %t: confirmed with %v", ended, err)
		}
		if _, err := e.stopEnded(); err != nil || (run.Err() != nil) != ended {
			t.Errorf("ended %t: its run has %v, %v", ended, run.Err(), err)
		}
	}
}

// Goal: a table that outgrows a definition is warned of, and fails no change of the catalog. Method: few and many new columns.
func TestDeclarationTooLarge(t *testing.T) {
	for _, added := range []int{2, 1500} {
		e, _ := engineWith(t, &query{})
		table := CapturedTable{Topic: "t", Columns: []sql.Column{{Column: row.Column{Name: "id", Type: row.Of(row.Int)}, Key: true}}}
		s := &source{Inferred: true, Source: sql.Source{
			Name: "t", Topic: "t", Table: true, KeyFormat: "DEBEZIUM", ValueFormat: "DEBEZIUM", Columns: table.Columns,
		}}
		for i := range added {
			table.Columns = append(table.Columns, sql.Column{Column: row.Column{Name: fmt.Sprintf("c%050d", i), Type: row.Of(row.Int)}})
		}
		c := readCatalog(nil)
		c.sources["T"] = s
		b := e.binder(requester{ports: &e.ports}, nil, c.draft(), Request{})
		b.followTable(s, table, "shape")
		next := b.draft.sources["T"]
		if _, err := b.draft.changes(c); err != nil || strings.Contains(next.Differs, "too large") != (added > 2) || next.Shape != "shape" {
			t.Errorf("%d columns: %q, %v", added, next.Differs, err)
		}
	}
}

type fixedTables struct {
	capturestate.Port
	tables []capturestate.Table
}

func (p fixedTables) Tables(context.Context, ...string) []capturestate.Table { return p.tables }

// Goal: no sweep begins while any table of a shared topic has a snapshot. Method: each table in turn; the last has another topic.
func TestSweepAwaitsSharedSnapshot(t *testing.T) {
	q := &query{recipe: recipe{Inputs: []sql.Source{{Name: "t", Topic: "shared"}}}, Reads: []string{"t"}, Takeover: &takeover{}}
	e, _ := engineWith(t, q)
	for i, want := range []bool{true, true, false} {
		tables := []capturestate.Table{{Topic: "shared"}, {Topic: "shared"}, {Topic: "other"}}
		tables[i].Snapshot, e.ports.Capture = true, fixedTables{tables: tables}
		if e.awaitsInputs(q) != want {
			t.Errorf("with a snapshot of table %d, it waits: %t", i, !want)
		}
	}
}

// Goal: a node leaves a sweep to another until that stops renewing its lease. Method: what node 1 sees over time.
func TestSweepLease(t *testing.T) {
	var w stepWatch
	for _, c := range []struct {
		second int64
		lease  takeover
		due    bool
	}{
		{0, takeover{}, true}, {1, takeover{Node: 2, Renewals: 1}, false}, {20, takeover{Node: 2, Renewals: 2}, false},
		{34, takeover{Node: 2, Renewals: 2}, false}, {35, takeover{Node: 2, Renewals: 2}, true},
		{36, takeover{Node: 3, Renewals: 3}, false}, {37, takeover{Node: 1, Renewals: 4}, true},
	} {
		if c.lease.Sweeping = true; w.due(&c.lease, 1, time.Unix(c.second, 0)) != c.due {
			t.Errorf("%+v", c)
		}
	}
}

// Goal: a full list forgets no topic that may have readers. Method: one of each kind, with a complete and a partial listing.
func TestUnreadLeftTopic(t *testing.T) {
	c := readCatalog(nil)
	c.sources["S"] = &source{Source: sql.Source{Name: "s", Topic: "declared"}}
	c.left = []leftTopic{{Name: "read"}, {Name: "automatic", Rebuilt: true}, {Name: "declared"}, {Name: "unread"}, {Name: "newest"}}
	for partial, want := range map[bool]int{false: 3, true: -1} {
		if got := c.unreadLeft(&topicReaders{byTopic: map[string][]topicReader{"read": {{}}}, partial: partial}); got != want {
			t.Errorf("partial %t: got %d", partial, got)
		}
	}
}
