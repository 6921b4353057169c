//go:build node || integration

package remote_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Goal: sessions and sliding windows can be asked for by every way, and show none of the operators' own rows; a handle of another
// kind is rejected. Method: two sessions of one user and one of a user whose name begins alike, a row a page.
func TestQuerySessions(t *testing.T) {
	t.Parallel()
	stays, recent := topology.SessionKV("stays", serde.String, serde.Int64), topology.WindowKV("recent", serde.String, serde.Int64)
	b := topology.NewBuilder("shop")
	byUser := topology.From(b, visits, topology.FromEarliest()).GroupByKey()
	topology.CountSessions(byUser, topology.Sessions(time.Minute), stays).Suppress("held", topology.UntilWindowsClose()).
		ToStream().ForEach(func(topology.Session[string], int64) {})
	topology.CountWindowed(byUser, topology.Sliding(time.Second), recent)
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	s := openShop(t, topo)
	noon, none := time.Date(2024, 3, 29, 12, 0, 0, 0, time.UTC), time.Time{}
	one := noon.Add(time.Hour)
	s.visit("u", "p", noon)
	s.visit("u", "p", noon.Add(time.Minute))
	s.visit("u", "p", one)
	s.visit("u2", "p", one)
	row := func(user string, start, end time.Time, n int) string {
		session := topology.Session[string]{Key: user, Start: start, End: end}
		return fmt.Sprintf("%d %v=%d@%d", record.PartitionFor([]byte(user), 3), session, n, end.UnixMilli())
	}
	first, second, other := row("u", noon, noon.Add(time.Minute), 2), row("u", one, one, 1), row("u2", one, one, 1)
	eventually(t, "all tasks run, and the visits are counted", func() bool {
		rows, err := all(topology.SessionScan(within(t), s.member, "shop", stays, none, none))
		return len(rows) == 3 && err == nil
	})
	for way, q := range s.ways {
		ctx, page := within(t), topology.PageBytes(1)
		expect := func(want ...string) func([]string, error) {
			return func(got []string, err error) {
				t.Helper()
				if err != nil || !slices.Equal(got, want) {
					t.Errorf("%s: %v, %v, want %v", way, got, err, want)
				}
			}
		}
		expect(first, second)(all(topology.SessionRange(ctx, q, "shop", stays, "u", none, none, page)))
		expect(second, first)(all(topology.SessionRange(ctx, q, "shop", stays, "u", none, none, page, topology.Backwards())))
		expect(first)(all(topology.SessionRange(ctx, q, "shop", stays, "u", noon, one)))
		expect(other)(all(topology.SessionRange(ctx, q, "shop", stays, "u2", one, none)))
		expect(first)(all(topology.SessionScan(ctx, q, "shop", stays, none, one, page)))
		if rows, err := all(topology.WindowScan(ctx, q, "shop", recent, none, none)); len(rows) != 4 || err != nil {
			t.Errorf("%s: sliding windows: %v, %v", way, rows, err)
		}
		_, asWindows := all(topology.WindowScan(ctx, q, "shop", topology.WindowKV("stays", serde.String, serde.Int64), none, none))
		_, asSessions := all(topology.SessionScan(ctx, q, "shop", topology.SessionKV("recent", serde.String, serde.Int64), none, none))
		_, held := all(topology.Scan(ctx, q, "shop", topology.KV("held", serde.String, serde.Int64)))
		for want, err := range map[string]error{"not a window store": asWindows, "not a session store": asSessions, "Suppress": held} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", way, err, want)
			}
		}
	}
}
