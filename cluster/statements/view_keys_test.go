//go:build node || integration

package statements_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
)

// Goal: a look-up returns the row that a scan does, and once. Method: a group whose key is -0, asked for by both zeros.
func TestLookUpOfNegativeZero(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(postgres + "CREATE STREAM s (d DOUBLE) WITH (PARTITIONS = 3); INSERT INTO s VALUES ('-0')")
		w.do("CREATE MATERIALIZED VIEW v AS SELECT d, count(*) AS n FROM s GROUP BY d")
		for _, condition := range []string{"true", "d = 0", "d IN ('0', '-0')"} {
			w.flushed(postgres+"SELECT d::text = '-0', n FROM v WHERE "+condition, "[true,1]")
		}
	})
}

// Goal: a NULL key, which matches nothing, causes no warning, and is still padded. Method: interval and lookup joins, inner and left.
func TestJoinsOfNullKeys(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do("CREATE TABLE t (k INT PRIMARY KEY, n INT) WITH (PARTITIONS = 2); INSERT INTO t VALUES (1, 1)")
		for _, name := range []string{"a", "b"} {
			w.do("CREATE STREAM " + name + " (k INT, ts TIMESTAMP, WATERMARK FOR ts AS ts - INTERVAL '5 seconds') WITH (PARTITIONS = 2)")
			w.do("INSERT INTO " + name + " VALUES (1, '1999-01-01 00:00:00'), (NULL, '1999-01-01 00:00:00')")
		}
		for name, join := range map[string]string{
			"near":   " JOIN b ON a.k = b.k AND b.ts BETWEEN a.ts AND a.ts + INTERVAL '1 second'",
			"lookup": " JOIN t FOR SYSTEM_TIME AS OF proctime() ON a.k = t.k",
		} {
			for kind, want := range map[string]string{"inner": "[1]", "left": "[2]"} {
				w.do("CREATE MATERIALIZED VIEW " + kind + name + " AS SELECT a.k FROM a " + kind + join)
				w.flushed("SELECT count(*) FROM "+kind+name, want)
			}
		}
	})
}

// Goal: the remedy for skipped records says that a combined one cannot be written again. Method: a view that drops rows before its
// repartition, and one that does not.
func TestRemedyForCombinedRecords(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do("CREATE STREAM s (n INT) WITH (PARTITIONS = 2)")
		w.produce(client.Record{Topic: "s", Value: []byte("no JSON")})
		w.do("CREATE MATERIALIZED VIEW best AS SELECT n FROM s ORDER BY n LIMIT 1; CREATE MATERIALIZED VIEW copied AS SELECT n FROM s; FLUSH")
		for view, want := range map[string]bool{"best": true, "copied": false} {
			notes := func() string { return fmt.Sprint(w.rows("SELECT * FROM "+view, "[]").header.Notes) }
			w.becomes(func() any { return strings.Contains(notes(), "write them again") }, "true")
			w.equal(strings.Contains(notes(), "may stand for several rows"), fmt.Sprint(want))
		}
	})
}

// Goal: readers of a view's topic see a key of -0 as the view does, and its deletion too. Method: keys of one and two columns.
func TestViewOverNegativeZero(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(postgres + "CREATE STREAM s (d DOUBLE, k INT) WITH (PARTITIONS = 3); INSERT INTO s VALUES ('-0', 1)")
		for view, key := range map[string]string{"one": "d", "two": "d, k"} {
			w.do("CREATE MATERIALIZED VIEW " + view + " AS SELECT " + key + ", count(*) AS n FROM s GROUP BY " + key + " HAVING count(*) < 2")
			w.do("CREATE MATERIALIZED VIEW over_" + view + " AS SELECT d, n FROM " + view)
		}
		allHave := func(want string) {
			for _, view := range []string{"one", "two", "over_one", "over_two"} {
				w.flushed(postgres+"SELECT count(*), count(*) FILTER (WHERE d::text = '-0') FROM "+view, want)
			}
		}
		allHave("[1,1]")
		w.do(postgres + "INSERT INTO s VALUES ('0', 1)")
		allHave("[0,0]")
	})
}
