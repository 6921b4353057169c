package dataflow_test

import (
	"context"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/topology/query"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// replayedStore answers queries from the records of a changelog.
type replayedStore []query.Row

func (s *shop) replay(changelog string) (rows replayedStore) {
	for _, r := range s.read(changelog) {
		rows = slices.DeleteFunc(rows, func(old query.Row) bool { return old.Partition == r.Partition && slices.Equal(old.Key, r.Key) })
		if !r.NullValue {
			rows = append(rows, query.Row{Partition: r.Partition, Key: r.Key, Value: r.Value})
		}
	}
	return rows
}

func (rows replayedStore) QueryRow(_ context.Context, g query.Get) (query.Got, error) {
	for _, r := range rows {
		if r.Partition == g.Partition && slices.Equal(r.Key, g.Row) {
			return query.Got{Found: true, Value: r.Value}, nil
		}
	}
	return query.Got{}, nil
}

func (rows replayedStore) QueryPage(context.Context, query.Scan) (query.Page, error) {
	return query.Page{Rows: rows}, nil
}

// expectPulled checks that a scan, and a look-up of each key, find the rows of the view's topic.
func (s *shop) expectPulled() {
	var found []row.Row
	collect := func(r row.Row, _ int64) error {
		found = append(found, r)
		return nil
	}
	store := s.replay("app-" + s.plan.Stores[len(s.plan.Stores)-1].Name + "-changelog")
	s.check(s.plan.Table.Scan(s.t.Context(), store, collect))
	s.expect(s.format(found)...)
	found = nil
	for _, r := range s.results {
		s.check(s.plan.Table.Get(s.t.Context(), store, source.Pick(r, s.plan.Sink.KeyColumns()), collect))
	}
	s.expect(s.format(found)...)
}

// Goal: a reader does not report an overflow as another failure of the view. Method: count the reports before and after reading.
func TestPullReportsNoFailure(t *testing.T) {
	s, failures := newShop(t, 2), 0
	s.env.Failed = func(syntax.Pos, string) { failures++ }
	s.run(asView("SELECT page, sum(seconds * 1e308::float8) FROM visits GROUP BY 1"))
	s.send("visits", shopRow(1, 1, 1, ""), shopRow(1, 1, 1, ""))
	s.expect("1|NULL")
	written := failures
	if s.expectPulled(); written == 0 || failures != written || len(s.plan.Stores) != 1 {
		t.Errorf("%d failures before reading and %d after, stores %v", written, failures, s.plan.Stores)
	}
}
