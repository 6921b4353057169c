package dataflow_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/topologytest"
)

const timedSchema = `
	CREATE STREAM a (k BIGINT, n BIGINT, id BIGINT, t TIMESTAMP, u TIMESTAMP, WATERMARK FOR t AS t - INTERVAL '2' SECOND);
	CREATE STREAM b (k BIGINT, n BIGINT, id BIGINT, t TIMESTAMP, u TIMESTAMP, WATERMARK FOR t AS t - INTERVAL '2' SECOND);
	CREATE TABLE rates (k BIGINT PRIMARY KEY, n BIGINT, id BIGINT, t TIMESTAMP, u TIMESTAMP, WATERMARK FOR t AS t - INTERVAL '2' SECOND);
	CREATE TABLE prices (k BIGINT PRIMARY KEY, n BIGINT, id BIGINT, t TIMESTAMP, u TIMESTAMP) WITH (TIMESTAMP = 't');
	CREATE TABLE fixed (k BIGINT PRIMARY KEY, n BIGINT, id BIGINT, t TIMESTAMP, u TIMESTAMP);`

const (
	tumbled  = " FROM TUMBLE(a, t, INTERVAL '3' SECOND) "
	hopped   = " FROM HOP(a, t, INTERVAL '2' SECOND, INTERVAL '5' SECOND) "
	sessions = " FROM TABLE(SESSION(TABLE a PARTITION BY k, DESCRIPTOR(t), INTERVAL '1' SECOND)) "
	allCalls = " count(*), avg(n), min(id), count(DISTINCT n) AS d, sum(DISTINCT n), array_agg(id ORDER BY t, id) "
	counted  = " (SELECT k, window_start AS w, count(*) AS c" + tumbled + "GROUP BY 1, 2) "
	nearby   = " a.k = b.k AND b.t BETWEEN a.t - INTERVAL '1' SECOND AND a.t + INTERVAL '2' SECOND "
	bothIDs  = "SELECT a.id, b.id AS other FROM a "
)

// timedCase is a view over timedSchema.
type timedCase struct {
	query   string
	bounded bool // all stores but that of the result are
	waits   bool // results come only when the watermark has passed them
}

func timedCases() (all []timedCase) {
	for _, q := range []string{
		"SELECT id, window_start, window_end" + hopped,
		"SELECT window_start, count(*) FROM TUMBLE(a, t, INTERVAL '3' SECOND, INTERVAL '1' SECOND) GROUP BY 1",
		"SELECT DISTINCT k, window_end" + hopped,
		"WITH x AS (SELECT * FROM a UNION ALL SELECT * FROM b) SELECT window_end, sum(n) FROM TUMBLE(x, t, INTERVAL '3' SECOND) GROUP BY 1",
		"WITH x AS (SELECT a.t FROM a JOIN b ON" + nearby + ") SELECT window_end, count(*) FROM TUMBLE(x, t, INTERVAL '1' SECOND) GROUP BY 1",
		bothIDs + "JOIN b ON" + nearby + "JOIN b c ON c.k = a.k AND c.t BETWEEN a.t AND a.t + INTERVAL '1' SECOND",
		bothIDs + "JOIN a b ON b.t > a.t AND b.t < a.t + INTERVAL '1' SECOND",
		"SELECT id FROM a WHERE EXISTS (SELECT FROM b WHERE" + nearby + ")",
		"SELECT x.id, y.id AS other" + tumbled + "x JOIN TUMBLE(b, t, INTERVAL '3' SECOND) y USING (k, window_start)",
		bothIDs + "JOIN fixed FOR SYSTEM_TIME AS OF proctime() b ON a.k = b.k AND a.n <> b.n",
		bothIDs + "LEFT JOIN fixed FOR SYSTEM_TIME AS OF proctime() b ON a.k = b.k AND a.n <> b.n",
		bothIDs + "LEFT JOIN fixed FOR SYSTEM_TIME AS OF proctime() b ON a.n = b.n",
		"SELECT window_end, sum(b.n)" + tumbled + "JOIN fixed FOR SYSTEM_TIME AS OF proctime() b ON a.n = b.n GROUP BY 1",
	} {
		all = append(all, timedCase{q, true, false})
	}
	for _, q := range []string{
		"SELECT k, window_start, window_end," + allCalls + tumbled + "GROUP BY 1, 2, 3",
		"SELECT window_end, k," + allCalls + ", max(t - window_start)" + hopped + "GROUP BY 1, 2 HAVING count(*) <> 2",
		"SELECT n % 2 AS odd, window_start, count(*)" + hopped + "WHERE t > window_start GROUP BY 1, 2",
		"SELECT k, window_start, window_end," + allCalls + sessions + "GROUP BY 1, 2, 3",
		"SELECT k, window_start, count(*)" + sessions + "GROUP BY 1, 2",
		bothIDs + "LEFT JOIN b ON" + nearby + "AND a.n <> b.n",
		bothIDs + "RIGHT JOIN b ON" + nearby + "AND a.n < b.n",
		bothIDs + "FULL JOIN b ON" + nearby + "AND a.n <> b.n",
		"SELECT id FROM a WHERE NOT EXISTS (SELECT FROM b WHERE" + nearby + "AND a.n < b.n)",
	} {
		all = append(all, timedCase{q, true, false}, timedCase{q + " EMIT FINAL", true, true})
	}
	for _, q := range []string{
		"WITH x AS" + counted + "SELECT k, window_start, sum(c) FROM TUMBLE(x, w, INTERVAL '6' SECOND) GROUP BY 1, 2 EMIT FINAL",
		"SELECT w, max(c) FROM" + counted + "x GROUP BY w EMIT FINAL",
		"SELECT k, w, c - lag(c) OVER (PARTITION BY k ORDER BY w) AS growth FROM" + counted + "x EMIT FINAL",
		"SELECT id, lag(n, 2, id) OVER w, row_number() OVER w, max(n) OVER (w ROWS 2 PRECEDING) FROM a " +
			"WINDOW w AS (PARTITION BY k ORDER BY t, id)",
		"SELECT id, sum(n) OVER (ORDER BY t), min(id) OVER (ORDER BY t RANGE INTERVAL '2' SECOND PRECEDING) FROM a",
		bothIDs + "JOIN rates FOR SYSTEM_TIME AS OF a.t b ON a.k = b.k",
		bothIDs + "LEFT JOIN rates FOR SYSTEM_TIME AS OF a.t b ON a.k = b.k AND a.n <> b.n",
	} {
		all = append(all, timedCase{q, true, true})
	}
	all = append(all, unboundedCases()...)
	for _, q := range combinedWindows {
		all = append(all, timedCase{q, true, false}, timedCase{q + " EMIT FINAL", true, true})
	}
	return append(all, appendingCases()...)
}

// appendingCases are joins that store a side as a log, with rows that fill its pages or repeat.
func appendingCases() (all []timedCase) {
	const wide, repeating = " (SELECT k, n, t, repeat(id::text, 150) AS pad FROM a) x ", " (SELECT k / 2 AS k, t FROM b) y "
	for _, kind := range []string{"INNER", "LEFT", "RIGHT", "FULL"} {
		from := "SELECT x.t, y.t AS other, md5(pad || y.k) FROM" + wide + kind + " JOIN"
		all = append(all, timedCase{query: from + repeating + "ON x.k = y.k"}, timedCase{query: from + repeating + "ON x.k = y.k AND x.t > y.t"},
			timedCase{query: from + " prices y ON x.k = y.n AND x.n <> y.k"})
	}
	return append(all, timedCase{query: "SELECT * FROM" + wide + "WHERE NOT EXISTS (SELECT FROM prices p WHERE p.n = x.k)"},
		timedCase{query: "SELECT * FROM" + repeating + "WHERE EXISTS (SELECT FROM a WHERE a.k = y.k AND a.t > y.t)"})
}

func unboundedCases() (all []timedCase) {
	for _, q := range []string{
		"SELECT k, window_start, count(*) FROM TUMBLE(a, u, INTERVAL '3' SECOND) GROUP BY 1, 2",
		"SELECT window_start, max(n) FROM HOP(prices, t, INTERVAL '2' SECOND, INTERVAL '4' SECOND) GROUP BY 1",
		"SELECT id, window_start, window_end" + sessions,
		"SELECT window_end, count(*) FROM TABLE(SESSION(TABLE prices, DESCRIPTOR(u), INTERVAL '4' SECOND)) GROUP BY 1",
		"SELECT * FROM (SELECT *, rank() OVER (PARTITION BY w ORDER BY c DESC) AS place FROM" + counted + "x) y WHERE place <= 2",
		"SELECT x.*, f.id FROM" + counted + "x JOIN fixed f USING (k)",
		"SELECT x.*, f.id FROM (SELECT DISTINCT k, window_start" + tumbled + ") x JOIN fixed f USING (k)",
		"SELECT a.k, f.id FROM a JOIN fixed f USING (k) UNION ALL SELECT k, c FROM" + counted + "x",
		"SELECT k, c FROM" + counted + "x UNION ALL SELECT k, id FROM fixed",
		bothIDs + "JOIN b ON" + nearby + "JOIN fixed f ON f.k = a.k",
		bothIDs + "LEFT JOIN b ON a.k = b.k AND b.u BETWEEN a.t AND a.t + INTERVAL '2' SECOND",
		bothIDs + "LEFT JOIN prices FOR SYSTEM_TIME AS OF a.t b ON a.k = b.k",
		bothIDs + "JOIN rates FOR SYSTEM_TIME AS OF a.u b ON a.n = b.n",
		"SELECT id, lead(n) OVER (PARTITION BY k ORDER BY t, id) FROM a",
	} {
		all = append(all, timedCase{query: q})
	}
	return all
}

// timedStartMs is ten days before the driver's clock.
const timedStartMs = 1_700_000_000_000 - 10*86_400_000

// sendAt sends a row of timedSchema, or deletes it. Records of fixed have the time of the clock, far ahead of the others.
func (s *shop) sendAt(name string, r row.Row, deleted bool) {
	out := s.record(name, r)
	if deleted {
		out.Value, out.TimestampMs = nil, r[3].Int()
		s.db.Delete(name, r)
	}
	topologytest.SendRaw(s.driver, name, out)
}

func timedRow(k, n, id, ms int64) row.Row {
	return row.Row{row.FromInt(k), row.FromInt(n), row.FromInt(id), row.FromInt(timedStartMs + ms), {}}
}

// sendTimed sends rows whose times are out of order by up to disorderMs. They lie on a grid, so ties and exact bounds are common.
func (s *shop) sendTimed(random *rand.Rand, from, to, disorderMs int64) {
	for id := from; id < to; id++ {
		in := s.plan.Sources[random.IntN(len(s.plan.Sources))]
		r := timedRow(random.Int64N(4), random.Int64N(3), id, (id/2-random.Int64N(1+disorderMs/500))*500)
		r[4] = row.FromInt(timedStartMs + 500*random.Int64N(40))
		if at := random.IntN(12); at == 0 && !in.Table || at == 1 || at == 4 {
			r[at] = row.Value{}
		}
		if in.Name != "fixed" {
			s.sendAt(in.Name, r, in.Table && random.IntN(4) == 0)
		}
	}
}

// runTimed returns the rows of a view and those of its SELECT. The bits of mode select stored records, 6 partitions, and a crash.
func runTimed(t *testing.T, c timedCase, seed uint64, mode int, disorderMs int64) (s *shop, got, want []string) {
	random, stored, crashes := rand.New(rand.NewPCG(seed, 3)), mode&1 != 0, mode&4 != 0
	s = newShop(t, 1).declare(timedSchema, 1+5*(mode>>1&1)).run(asView(c.query), topologytest.Shuffle(seed))
	if stored {
		s.driver.Stop()
	}
	for k := range int64(3) {
		s.sendAt("fixed", timedRow(k, k%2, k, 0), false)
	}
	s.sendTimed(random, 0, 30, disorderMs)
	s.driver.Advance(5 * time.Second) // all inputs become idle
	if crashes && !stored {
		s.driver.LoseState()
	}
	if crashes {
		s.driver.CrashAfter(1 + random.IntN(30*len(s.driver.Clocks())+1))
	}
	s.sendTimed(random, 30, 60, disorderMs)
	s.driver.Restart()
	if got, want = s.rows(), s.selected(strings.TrimSuffix(c.query, " EMIT FINAL")); !c.bounded {
		return s, got, want
	}
	for i, in := range s.plan.Sources { // rows that match nothing advance the watermark by days
		s.sendAt(in.Name, timedRow(int64(100+i), 0, 0, 3*86_400_000), false)
	}
	if c.waits {
		got = s.rows()
	} else if after := s.rows(); slices.Equal(got, want) && !strings.Contains(c.query, "fixed") { // deleting state retracts nothing
		got, want = after, s.selected(c.query)
	}
	return s, got, want
}

func compareTimed(t *testing.T, c timedCase, seed uint64, mode int) {
	s, got, want := runTimed(t, c, seed, mode, 2000)
	if !slices.Equal(got, want) || len(want) == 0 && c.bounded {
		t.Fatalf("%s\nrows:\n%q\nwant:\n%q\n%v", c.query, got, want, s.driver.Passed())
	}
	for _, store := range s.plan.Stores {
		if !c.bounded || store.Name == "result" {
			continue
		}
		most := 15 // what the last rows need
		if strings.HasPrefix(store.Name, "over") {
			most = 30 // and a frame for each key
		}
		rows := len(s.replay("app-" + store.Name + "-changelog"))
		if store.Bound == "" || rows > most && mode&2 == 0 { // idle tasks delete nothing
			t.Errorf("%s\n%s has %d rows", c.query, store, rows)
		}
	}
}

// Goal: each time operator gives the rows of the batch evaluator, and deletes its state. Method: rows with disorder within the grace.
func TestTimedViewEqualsSelect(t *testing.T) {
	for i, c := range timedCases() {
		t.Run(fmt.Sprint(i), func(t *testing.T) { compareTimed(t, c, uint64(i), []int{0, 3, 5}[i%3]) })
	}
}

// Goal: the same over stored and live records, with 1 and 6 partitions, with and without a crash. Method: all combinations.
func TestManyTimedViewsEqualSelect(t *testing.T) {
	integration.Only(t)
	for i, c := range timedCases() {
		for mode := range 16 {
			t.Run(fmt.Sprint(i, "-", mode), func(t *testing.T) { compareTimed(t, c, uint64(1000+2*i+mode/8), mode) })
		}
	}
}

// Goal: late rows are counted, and the comparison notices them. Method: disorder far beyond the grace.
func TestLateRowsAreCounted(t *testing.T) {
	for _, c := range []timedCase{
		{"SELECT window_end, count(*)" + hopped + "GROUP BY 1", true, false},
		{"SELECT k, window_end, count(*)" + sessions + "GROUP BY 1, 2", true, false},
		{bothIDs + "FULL JOIN b ON" + nearby, true, false},
		{"SELECT id, sum(n) OVER (ORDER BY t) FROM a", true, true},
	} {
		if s, got, want := runTimed(t, c, 1, 0, 20_000); slices.Equal(got, want) || !strings.Contains(fmt.Sprint(s.driver.Passed()), "late") {
			t.Errorf("%s: skipped %v, and has %q", c.query, s.driver.Passed(), got)
		}
	}
}

// Goal: a view follows the clock. Method: rows around the present; compare with the SELECT at that time, also after a loss of state.
func TestViewFollowsClock(t *testing.T) {
	for i, query := range []string{
		"SELECT k, count(*) FROM a WHERE u > now() - INTERVAL '4' SECOND AND n > 0 GROUP BY k",
		"SELECT id FROM a WHERE now() >= u + INTERVAL '1' SECOND",
		"SELECT k, id FROM fixed WHERE u BETWEEN now() - INTERVAL '5' SECOND AND now()",
		"SELECT id FROM fixed WHERE date_bin('5 seconds', u, '2020-01-01') = date_bin('5 seconds', now(), '2020-01-01')",
		"SELECT id FROM a WHERE extract(epoch FROM u) * 1000 > extract(epoch FROM now()) * 1000 - 3000",
	} {
		random, s, seen := rand.New(rand.NewPCG(uint64(i), 4)), newShop(t, 1).declare(timedSchema, 1+5*(i%2)).run(asView(query)), 0
		s.driver.Advance(300 * time.Millisecond) // so that each tick is committed before rows are read
		for id := range int64(60) {
			in, r := s.plan.Sources[0], timedRow(random.Int64N(8), random.Int64N(3), id, 0)
			if id%7 > 0 {
				r[4] = row.FromInt(s.driver.Now().UnixMilli()/1000*1000 + 1000*random.Int64N(16) - 8100)
			}
			if s.sendAt(in.Name, r, in.Table && id%5 == 0); id%6 < 5 {
				continue
			}
			if id == 29 {
				s.driver.Advance(700 * time.Millisecond)
				s.driver.LoseState()
				s.driver.Advance(300 * time.Millisecond)
			}
			got := s.rows()
			want := s.selected(strings.ReplaceAll(query, "now()", "TIMESTAMPTZ '"+s.driver.Now().Format(time.RFC3339Nano)+"'"))
			if seen += len(want); !slices.Equal(got, want) {
				t.Fatalf("%s: after row %d:\n%q\nwant:\n%q", query, id, got, want)
			}
		}
		if seen == 0 {
			t.Errorf("%s has never had a row", query)
		}
	}
}

// Goal: what time cannot decide is refused. Method: EMIT FINAL without event time, and limits that do not grow with the clock.
func TestTimedViewRefusals(t *testing.T) {
	for query, want := range map[string]string{
		"SELECT window_end, count(*) FROM TUMBLE(a, u, INTERVAL '1' SECOND) GROUP BY 1 EMIT FINAL": "WATERMARK FOR",
		"SELECT k, count(*) FROM a GROUP BY 1 EMIT FINAL":                                          "EMIT FINAL needs",
		"SELECT id FROM a WHERE n > extract(hour FROM now())":                                      "clock",
		"SELECT id FROM a WHERE n > extract(epoch FROM now()) * -1":                                "clock",
		"SELECT id FROM a WHERE t > now() OR n = 1":                                                "clock",
	} {
		if err := newShop(t, 1).declare(timedSchema, 1).compile(asView(query)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", query, err)
		}
	}
}
