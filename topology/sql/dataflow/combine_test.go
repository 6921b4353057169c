package dataflow_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/topologytest"
)

// combinedQueries have aggregates that layout 2 combines.
var combinedQueries = []string{
	"SELECT count(*) AS n, agent, min(seconds), customer, avg(page) FILTER (WHERE seconds > 1) FROM visits GROUP BY customer, agent",
	"SELECT customer, max(agent), bool_and(page > 0), bool_or(seconds > 4), any_value(page), count(agent) FROM visits GROUP BY 1",
	`SELECT agent, sum((page - 5) * 10::float8 ^ (seconds * 9)) AS f, sum(round(page / 7.0, seconds::int)) AS n, sum(page::int) AS i,
		sum(9223372036854775807 - page) AS b, avg(page * interval '1 month 1.0001 seconds') FROM visits GROUP BY 1`,
	"SELECT count(*), sum(n) FROM (SELECT count(*) AS n FROM visits GROUP BY round(page::numeric, seconds::int), (seconds - 2) * 0::float8) g",
	"SELECT n, max(page) FROM visits, generate_series(1, seconds) n GROUP BY n HAVING count(*) > 2",
	"SELECT v.agent, count(*), sum(c.seconds) FROM visits v JOIN clicks c USING (page) GROUP BY 1",
	"SELECT page, count(*) FROM (SELECT page FROM visits UNION ALL SELECT seconds FROM clicks) u GROUP BY 1",
}

// Goal: rows are combined where that is exact and safe, and nowhere else. Method: the width of the records in the repartition topic.
func TestViewCombines(t *testing.T) {
	others := []string{
		"SELECT agent, count(DISTINCT page) FROM visits GROUP BY 1",
		"SELECT agent, count(*), array_agg(page) FROM visits GROUP BY 1",
		"SELECT page, max(repeat(agent, 9)) FROM visits GROUP BY 1",
		"SELECT note, count(*) FROM orders GROUP BY 1",
		"SELECT count(*) FROM visits UNION ALL SELECT page FROM visits",
		"SELECT count(*) FROM visits UNION ALL SELECT 1",
	}
	for i, query := range slices.Concat(combinedQueries, others) {
		var widths []int
		for _, layout := range layouts[:2] {
			s, random := newShop(t, 2), rand.New(rand.NewPCG(1, 1))
			s.layout = layout
			s.run(asView(query))
			for range 3 { // a task trims its topic after its first commit
				s.mutate(random, 20)
				s.driver.Advance(400 * time.Millisecond)
			}
			records := s.read("app-aggregate-1-repartition")
			widths = append(widths, len(row.FromText(string(records[len(records)-1].Value)).Parts()))
		}
		if combines := widths[0] != widths[1]; combines != (i < len(combinedQueries)) {
			t.Errorf("%s: records of %v values", query, widths)
		}
	}
}

// Goal: results and their times are those of layout 1 beyond each limit of a combiner. Method: more groups than it holds, keys that
// repeat and keys that do not, a record with many rows, and a large row.
func TestCombinerLimits(t *testing.T) {
	const query = "SELECT page, count(*), max(agent) FROM visits, generate_series(1, seconds) GROUP BY 1"
	var times []string
	for _, layout := range layouts {
		s, random := newShop(t, 2), rand.New(rand.NewPCG(1, 1))
		s.layout = layout
		s.run(asView(query), topologytest.MaxBatchBytes(32<<20)).driver.Stop()
		var records []record.Record
		for i := range int64(10_000) {
			r := shopRow(i%9001, 1, 1, strings.Repeat("x", 2000))
			if i%1000 < 2 {
				r = shopRow(i%3, 1, 1+1100*(i%2)*max(1-i/1000, 0), strings.Repeat("y", 3000*int(1-i%2)))
			}
			records = append(records, s.record("visits", r))
			records[i].TimestampMs -= random.Int64N(1000)
		}
		topologytest.SendRaw(s.driver, "visits", records...)
		s.driver.Restart()
		s.expect(s.selected(query)...)
		latest := map[string]int64{}
		for _, r := range s.written {
			latest[string(r.Key)] = r.TimestampMs
		}
		times = append(times, fmt.Sprint(latest))
	}
	if len(slices.Compact(times)) > 1 {
		t.Error("the results have other times")
	}
}

// Goal: a record that fails leaves none of its rows in a combiner or a local top. Method: its first rows are taken, and the others exceed
// what one record may write, on the same path or on another; the record is then skipped.
func TestCombinerForgetsFailedRecord(t *testing.T) {
	const rows = "(SELECT page, seconds, CASE WHEN n > 2 THEN agent END AS a FROM visits, generate_series(1, seconds) n) v"
	skipLargeRecord(t, "SELECT page, count(*), count(a) AS texts FROM "+rows+" GROUP BY 1").expect("1|3|0")
	skipLargeRecord(t, "SELECT count(*) FROM visits UNION ALL SELECT count(DISTINCT a) FROM "+rows).expect("0", "3")
	skipLargeRecord(t, "SELECT seconds, a FROM "+rows+" ORDER BY seconds DESC LIMIT 3").expect("1|NULL", "1|NULL", "1|NULL")
}

func skipLargeRecord(t *testing.T, query string) *shop {
	s := newShop(t, 2).run(asView(query))
	good := shopRow(1, 1, 1, "")
	s.send("visits", good, good, shopRow(1, 1, 300, strings.Repeat("x", 500_000)), good)
	s.driver.Advance(time.Minute)
	var failure *topology.RecordError
	if err := s.driver.Failed(); !errors.As(err, &failure) {
		t.Fatalf("error %v", err)
	}
	s.driver.Skip(failure.Topic, failure.Partition, failure.Offset)
	s.driver.Restart()
	return s
}

// combinedWindows are views over timedSchema that layout 3 combines.
var combinedWindows = []string{
	"SELECT k, window_start, count(*), sum(n), max(id)" + tumbled + "GROUP BY 1, 2",
	"SELECT window_end, k, count(n), avg(id), min(t)" + hopped + "GROUP BY 1, 2",
	"SELECT window_start, sum(id) FROM TUMBLE(a, t, INTERVAL '3' SECOND, INTERVAL '1' SECOND) GROUP BY 1",
	"SELECT n % 2 AS odd, window_end, max(t - window_start)" + hopped + "WHERE id > 3 GROUP BY 1, 2",
	"SELECT window_end, count(*)" + hopped + "GROUP BY 1 UNION ALL SELECT window_start, sum(k)" + tumbled + "GROUP BY 1",
}

// Goal: combining changes neither the rows of windows, nor their times, nor what is late. Method: the same seeded bursts in layouts 2
// and 3, with disorder beyond the grace, times beyond MaxAhead, and partitions that were idle while their windows closed.
func TestCombinedWindowsWithLateRows(t *testing.T) {
	for seed := *firstViewSeed; seed < *firstViewSeed+*viewSeeds; seed++ {
		for i, query := range combinedWindows {
			query += []string{"", " EMIT FINAL"}[(int(seed)+i)%2]
			want, plain := runBursts(t, query, 2, seed)
			if got, combined := runBursts(t, query, 3, seed); got != want || combined >= plain || !strings.Contains(got, "late") {
				t.Errorf("seed %d: %s\n%d records, %s\nwant fewer than %d, %s", seed, query, combined, got, plain, want)
			}
		}
	}
}

// runBursts returns the outcome as text, and about how many records were repartitioned.
func runBursts(t *testing.T, query string, layout int, seed uint64) (outcome string, repartitioned int) {
	s, random := newShop(t, 1).declare(timedSchema, 3), rand.New(rand.NewPCG(seed, 5))
	s.layout = layout
	s.run(asView(query))
	var results [][]string
	for burst := range int64(16) {
		var records []record.Record
		for id := range int64(40) {
			ms := 2000*burst - 9000*(burst%4/3) - 500*random.Int64N(4+20*(id%8/7))
			if id == 20 && burst == 5 {
				ms = 20 * 86_400_000
			}
			records = append(records, s.record("a", timedRow(random.Int64N(2), random.Int64N(3), id, ms)))
			records[id].Key = fmt.Append(nil, burst%4/3*burst) // every fourth burst is old, and often in another partition
		}
		topologytest.SendRaw(s.driver, "a", records...)
		s.driver.Advance(400 * time.Millisecond)
		repartitioned += len(s.read("app-window-1-repartition"))
		s.driver.Advance(5 * time.Second)
		results = append(results, s.rows())
	}
	latest := map[string]int64{}
	for _, r := range s.written {
		if s.plan.Table != nil { // generated keys depend on the order of arrival
			latest[string(r.Key)] = r.TimestampMs
		}
	}
	return fmt.Sprint(results, latest, s.driver.Passed()), repartitioned
}

// BenchmarkView runs views in each layout. One operation is 100,000 records.
func BenchmarkView(b *testing.B) {
	for _, query := range [][2]string{
		{"few", "SELECT agent, count(*), sum(seconds) FROM visits GROUP BY 1"},
		{"many", "SELECT page, customer, count(*), sum(seconds) FROM visits GROUP BY 1, 2"},
		{"unique", "SELECT seconds, count(*) FROM visits GROUP BY 1"},
		{"join", "SELECT c.customer, count(*), sum(v.seconds) FROM visits v JOIN clicks c USING (page) GROUP BY 1"},
		{"top", "SELECT page, seconds FROM (SELECT *, row_number() OVER (PARTITION BY page ORDER BY seconds) AS n FROM visits) v WHERE n <= 3"},
	} {
		for layout := dataflow.FirstLayout; layout <= dataflow.Layout; layout++ {
			b.Run(fmt.Sprintf("%s/layout=%d", query[0], layout), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					b.StopTimer()
					s := newShop(b, 2)
					s.layout = layout
					s.run(asView(query[1]), topologytest.MaxBatchBytes(32<<20)).driver.Stop()
					s.sendBacklog()
					b.StartTimer()
					s.driver.Restart()
					s.driver.Advance(time.Second)
				}
			})
		}
	}
}

// sendBacklog sends visits of which half go to a few hot pages, and a click for each page.
func (s *shop) sendBacklog() {
	random, records := rand.New(rand.NewPCG(1, 1)), map[string][]record.Record{}
	add := func(topic string, page int) {
		records[topic] = append(records[topic], record.Record{TimestampMs: s.driver.Now().UnixMilli(), Value: fmt.Appendf(nil,
			`{"page":%d,"customer":%d,"seconds":%d,"agent":"agent-%d"}`, page, random.IntN(20), random.IntN(1e8), random.IntN(1000))})
	}
	for i := range 100_000 {
		if add("visits", []int{i/16 + random.IntN(100), i / 1600 * 100}[random.IntN(2)]); i%16 == 0 {
			add("clicks", i/16)
		}
	}
	for _, in := range s.plan.Sources {
		topologytest.SendRaw(s.driver, in.Topic, records[in.Topic]...)
	}
}
