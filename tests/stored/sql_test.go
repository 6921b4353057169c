//go:build node || integration

package stored

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/statements"
)

// gives waits until a query has these rows, in any order.
func gives(ctx context.Context, t *testing.T, m *cluster.Member, text, want string) {
	t.Helper()
	await(t, ctx, func() error { return compareQuery(ctx, m, text, want) })
}

// Goal: statements that an earlier build stored compile to what they did then: a window continues counting, joins find what they
// have kept, a pause holds, and no number of a query is given again. Method: the archives of each revision; one more click and
// one more reply.
func TestStoredSQL(t *testing.T) {
	for _, archive := range []string{"c01b47b-sql", "c01b47b-sql-killed", "4555d588-sql", "4555d588-sql-killed"} {
		t.Run(archive, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			dir := filepath.Join(t.TempDir(), "data")
			if _, err := Unpack("testdata/"+archive+".tar.zst", dir); err != nil {
				t.Fatal(err)
			}
			m := clustertest.Start(t, cluster.Config{DataDir: dir, SQL: &statements.Config{}})
			sqlGoesOn(t, ctx, m, "CSAS_LATER_5")
		})
	}
}

// sqlGoesOn takes the id that the next query must get.
func sqlGoesOn(t *testing.T, ctx context.Context, m *cluster.Member, nextQuery string) {
	t.Helper()
	results, err := m.SQL().Execute(ctx, statements.Request{Text: `
		INSERT INTO clicks (visitor, page, cents, ROWTIME) VALUES ('a', '/', 4, '2024-01-01T10:02:00');
		INSERT INTO replies (visitor, word, ROWTIME) VALUES ('b', 'thanks', '2024-01-01T10:03:00');
		CREATE STREAM later AS SELECT page FROM clicks; EXPLAIN resting`})
	if err != nil || results[2].QueryID != nextQuery || results[3].Queries[0].State != statements.Paused {
		t.Fatalf("%+v: %v", results, err)
	}
	gives(ctx, t, m, "SELECT n, cents, visitors FROM hourly WHERE page = '/'", "[3;7.75;2;]")
	gives(ctx, t, m, "SELECT name, page FROM named", "[Ann;/; Ann;/;]")
	gives(ctx, t, m, "SELECT page, word FROM answered", "[/;thanks;]")
	gives(ctx, t, m, "SELECT page FROM resting", "[]")
}
