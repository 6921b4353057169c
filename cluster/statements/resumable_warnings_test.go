//go:build node || integration

package statements_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/statements"
)

// Goal: RESUME accepts no warning that was hidden. Method: a query has all of them, and readers and SHOW QUERIES must name each once, also
// beside another status. So must the RESUME that accepts them.
func TestResumeEndsOnlyShownWarnings(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(inPostgres + "CREATE TABLE t (id int PRIMARY KEY, n int); CREATE MATERIALIZED VIEW v AS SELECT * FROM t; FLUSH")
		w.ok(statements.SetResumableWarnings(w.ctx, w.m.SQL(), "v", "t"))
		shown := func(want int) {
			t.Helper()
			for _, text := range []string{fmt.Sprint(w.allNotes("SELECT * FROM v")), w.do("SHOW QUERIES").Queries[0].Why} {
				for _, part := range []string{
					"a failure", "a doubtful date", "change the producer first", "an inexact start", "may have joined rows",
					"had lost its oldest records", "was deleted or restored",
				} {
					if got := strings.Count(text, part); got != want {
						t.Errorf("%q has %q %d times, want %d", text, part, got, want)
					}
				}
			}
		}
		shown(1)
		w.do("PAUSE v")
		shown(1)
		w.equal(w.do("RESUME v").Notes, "[]")
		shown(1)
		accepted := w.do("RESUME v").Notes
		w.equal(len(accepted), "6")
		w.has(accepted, "this accepts a warning", "a failure", "a doubtful date", "an inexact start", "may have joined rows",
			"had lost its oldest records", "was deleted or restored")
		shown(0)
		w.equal(w.do("RESUME v").Notes, "[]")
	})
}
