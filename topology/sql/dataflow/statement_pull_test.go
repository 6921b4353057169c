package dataflow_test

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/query"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// replayedWindows is a replayedStore that applies the bounds of a scan of windows.
type replayedWindows struct{ replayedStore }

func (w replayedWindows) QueryPage(_ context.Context, s query.Scan) (query.Page, error) {
	return query.Page{Rows: slices.DeleteFunc(slices.Clone(w.replayedStore), func(r query.Row) bool {
		outside := string(r.Key) < string(s.Lo) || string(r.Key) >= string(s.Hi)
		return outside || s.Of != nil && (r.Partition != s.Partition || !slices.Equal(r.Key[8:], s.Of))
	})}, nil
}

// expectStatementPulled checks that a table is served from a store where the old planner did that, and that a scan and look-ups
// find the rows of its topic, in all windows for which the store claims to be complete.
func (s *shop) expectStatementPulled(text string) {
	p, has := s.plan, func(word string) bool { return strings.Contains(text, word) }
	if p.Table == nil && p.Windows == nil {
		if p.Sink.Table && !has("FINAL") && (has("GROUP BY") || !has("JOIN") && !has("windows")) {
			s.t.Error("pull queries have to read the topic")
		}
		return
	}
	s.driver.Advance(time.Second)
	var fromMs int64
	for _, clock := range s.driver.Clocks() {
		for p.Windows != nil && !p.Windows.Complete(fromMs, clock.StreamTime) {
			fromMs += 1000
		}
	}
	want, keys := s.tableRows(fromMs)
	store := s.replay("app-" + p.Stores[len(p.Stores)-1].Name + "-changelog")
	for _, keys := range [][]row.Row{{nil}, keys} {
		var got []string
		inWindow := func(r row.Row, startMs, timeMs int64) error {
			got = append(got, fmt.Sprint(r, startMs, timeMs))
			return nil
		}
		plain := func(r row.Row, timeMs int64) error { return inWindow(r, 0, timeMs) }
		for _, key := range keys {
			switch ctx := s.t.Context(); {
			case p.Windows != nil:
				s.check(p.Windows.Read(ctx, replayedWindows{store}, key, fromMs, math.MaxInt64, inWindow))
			case key == nil:
				s.check(p.Table.Scan(ctx, store, plain))
			default:
				s.check(p.Table.Get(ctx, store, key, plain))
			}
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			s.t.Fatalf("pulled:\n%v\nwant:\n%v", got, want)
		}
	}
}

// tableRows returns the rows of the sink in the windows from a time on, and all keys that it has had.
func (s *shop) tableRows(fromMs int64) ([]string, []row.Row) {
	sink, rows, keys := s.plan.Sink, map[string]string{}, map[string]row.Row{}
	reader, err := source.NewRecordReader(sink, s.env.Formats)
	s.check(err)
	for _, r := range s.written {
		values, err := reader.Read(r.Key, r.Value)
		s.check(err)
		key, startMs := source.Pick(values, sink.KeyColumns()), append(values, row.Value{})[len(sink.Columns)].Int()
		keys[fmt.Sprint(key)], rows[string(r.Key)] = key, fmt.Sprint(values[:len(sink.Columns)], startMs, r.TimestampMs)
		if r.Value == nil || startMs < fromMs {
			delete(rows, string(r.Key))
		}
	}
	return slices.Sorted(maps.Values(rows)), slices.Collect(maps.Values(keys))
}
