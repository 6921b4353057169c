//go:build node || integration

package statements_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
)

// Goal: the dialect ksql truncates what it reads of a column with microseconds, except a table's key, and passes no stale header on.
// Method: a stream of the dialect postgres, and queries of both dialects over it.
func TestTimesInKSQL(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(`SET 'dialect' = 'postgres'; CREATE STREAM s (id int, at timestamptz);
			INSERT INTO s VALUES (1, '1970-01-01 00:00:00.9996'), (2, '1970-01-01 00:00:00.9997')`)
		w.do(`CREATE MATERIALIZED VIEW by_id AS SELECT id, max(at) AS at FROM s GROUP BY id;
			CREATE MATERIALIZED VIEW by_time AS SELECT at, max(id) AS id FROM s GROUP BY at;
			CREATE STREAM copy AS SELECT * FROM s; CREATE TABLE keyed AS SELECT * FROM by_time`)
		for _, name := range []string{"s", "by_id", "copy"} {
			w.gives("SELECT id, at FROM "+name+" WHERE at = '1970-01-01T00:00:00.9996'", `[1,"1970-01-01T00:00:00.999" 2,"1970-01-01T00:00:00.999"]`)
		}
		for _, name := range []string{"by_time", "keyed"} {
			w.gives("SELECT id FROM "+name, "[1 2]")
			w.gives("SELECT id FROM "+name+" WHERE at = '1970-01-01T00:00:00.9996'", "[1]")
		}
		w.holds("by_id", `{"id":1,"at":999}`, `{"id":2,"at":999}`)
		w.has(fmt.Sprintf("%s", w.records("by_id")[0].Headers), `ms-micros {"at":[999600]}`)
		if headers := fmt.Sprintf("%s", w.records("copy")[0].Headers); strings.Contains(headers, "ms-micros") {
			t.Errorf("the copy has the headers %s", headers)
		}
	})
}

// Goal: CREATE warns exactly where a view does not follow the clock. Method: now() in each clause.
func TestClockWarning(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do("CREATE STREAM bills (id INT, due TIMESTAMP) WITH (PARTITIONS = 1); CREATE VIEW aged AS SELECT id, age(due) FROM bills")
		for query, warns := range map[string]bool{
			"CASE WHEN due < now() THEN 'overdue' END AS state FROM bills": true, "* FROM aged": true, "id FROM aged": false,
			"count(*) FILTER (WHERE due < current_date) FROM bills":                         true,
			"id FROM bills WHERE id > 0 AND due BETWEEN now() - interval '1 day' AND now()": false,
		} {
			notes := fmt.Sprint(w.do("CREATE MATERIALIZED VIEW v AS SELECT " + query).Notes)
			if w.do("DROP MATERIALIZED VIEW v"); strings.Contains(notes, "warning: the view reads the clock") != warns {
				t.Errorf("%s: %s", query, notes)
			}
		}
	})
}
