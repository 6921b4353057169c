//go:build node || integration

package statements_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/statements"
)

// Goal: the dialect ksql truncates what it reads of a column with microseconds, except a table's key, and passes no stale header on.
// Method: a stream of the dialect postgres, and queries of both dialects over it.
func TestTimesInKSQL(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(`SET 'dialect' = 'postgres'; CREATE STREAM s (id int, at timestamptz);
			INSERT INTO s VALUES (1, '1970-01-01 00:00:00.9996'), (2, '1970-01-01 00:00:00.9997')`)
		w.do(`CREATE MATERIALIZED VIEW by_id AS SELECT id, max(at) AS at FROM s GROUP BY id;
			CREATE MATERIALIZED VIEW by_time AS SELECT at, max(id) AS id FROM s GROUP BY at;
			CREATE STREAM copy AS SELECT * FROM s; CREATE TABLE keyed WITH (KEY_FORMAT = 'JSON') AS SELECT * FROM by_time`)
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

func (w world) warns(text, warning string, want bool) {
	w.t.Helper()
	if notes := fmt.Sprint(w.do(postgres + text).Notes); strings.Contains(notes, warning) != want {
		w.t.Errorf("%s: notes %s, want %q: %v", text, notes, warning, want)
	}
}

// Goal: an equality of two precisions is warned of, and its remedy is not. Method: such conditions in each place.
func TestMixedPrecisionsWarn(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do("CREATE STREAM c (id INT, at TIMESTAMP) WITH (PARTITIONS = 1);" + postgres + "CREATE STREAM f (id int, z timestamptz, l timestamp)")
		for from, want := range map[string]bool{
			"c JOIN f ON at = z": true, "f JOIN c ON at = l": true, "c, f WHERE at = z OR c.id = f.id": true,
			"c WHERE at IN (SELECT z FROM f)": true, "c JOIN f ON at = date_trunc('milliseconds', z)": false,
			"c WHERE at = to_timestamp(id * 0.0001)": true, "c WHERE at = (id::text)::timestamptz + id * interval '1 microsecond'": true,
			"c WHERE at = ANY (ARRAY[to_timestamp(id::float8 / 7)])": true, "c WHERE at = to_timestamp(id) + interval '1 day'": false,
			"c WHERE at = to_timestamp(1.0001)": false, "c WHERE at = date_trunc('milliseconds', to_timestamp(id * 0.0001))": false,
			"c, f WHERE at = '2026-01-01' AND z = l": false, "c JOIN f ON at::date = z::date": false,
			"c JOIN f ON at = date_trunc('milliseconds', l)": false, "c JOIN f ON at = z + interval '1 day'": true,
			"c, f WHERE at + interval '1 day' <> z": true, "c WHERE at = (SELECT max(z - interval '1 day') FROM f)": true,
			"c JOIN f ON at = date_trunc('milliseconds', z + interval '1 day')": false, "c, f WHERE at = at + interval '0' AND z = l": false,
			"c JOIN f ON extract(year FROM at) = extract(year FROM z)": false,
		} {
			w.warns("EXPLAIN SELECT 1 FROM "+from, "one in microseconds", want)
			w.warns("EXPLAIN CREATE MATERIALIZED VIEW v AS SELECT 1 AS n FROM "+from, "one in microseconds", want)
		}
	})
}

// Goal: a key in the format KAFKA keeps its eight bytes, and a sink tells finer keys apart. Method: two times in one millisecond.
func TestKeysStayReadable(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const rows = " VALUES ('1970-01-01 00:00:00.9996', 1), ('1970-01-01 00:00:00.9997', 1);"
		w.warns("CREATE TABLE plain (at timestamptz PRIMARY KEY, n int)", "has milliseconds", true)
		w.warns("CREATE TABLE fine (at timestamptz PRIMARY KEY, n int) WITH (KEY_FORMAT = 'JSON')", "milliseconds", false)
		w.do(postgres + "CREATE STREAM s (at timestamptz, n int); INSERT INTO s" + rows + "INSERT INTO plain" + rows + "INSERT INTO fine" + rows)
		w.warns("CREATE TABLE sums AS SELECT at, sum(n) AS n FROM s GROUP BY at", "truncates times", true)
		w.warns("CREATE TABLE copy WITH (KEY_FORMAT = 'KAFKA') AS SELECT * FROM fine", "replace each other", true)
		w.flushed("SELECT n FROM sums", "[2]")
		w.flushed("SELECT n FROM copy WHERE at = '1970-01-01T00:00:00.9996'", "[1]")
		for _, topic := range []string{"plain", "sums", "copy"} {
			w.equal(w.records(topic)[0].Key, "[0 0 0 0 0 0 3 231]")
		}
		key, err := statements.OutputOf(w.m.SQL(), "fine").Reader.Read(w.records("fine")[0].Key, nil)
		w.ok(err)
		w.equal(key[0].Micros(), "999600")
	})
}
