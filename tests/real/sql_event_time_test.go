//go:build integration

package real

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: on three real nodes, with default settings, SQL gives the results of a batch computation over stored and live records, and after
// kills. Method: fixed cases, each with its own topics. The producer spreads records round-robin, whatever their keys are.
func TestSQLEventTime(t *testing.T) {
	c := harness.StartCluster(t)
	defer c.Stop()
	producer := connect(t, c.Brokers(), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerLinger(0))
	defer producer.Close()
	for _, test := range []struct {
		name string
		run  func(eventTimeCase)
	}{
		{"stored records by hour", eventTimeCase.storedByHour}, {"stored table", eventTimeCase.storedTable},
		{"live table", eventTimeCase.liveTable}, {"query over a query under kills", eventTimeCase.chainUnderKills},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(eventTimeCase{sqlUser{c.Servers[0], t}, c, producer}) })
	}
}

type eventTimeCase struct {
	sqlUser
	cluster  *harness.Cluster
	producer *kgo.Client
}

// write writes n records, and waits until they are acknowledged.
func (c eventTimeCase) write(topic string, n int, record func(i int) (key, value string, at time.Time)) {
	c.t.Helper()
	records := make([]*kgo.Record, n)
	for i := range records {
		key, value, at := record(i)
		records[i] = &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value), Timestamp: at}
	}
	if err := c.producer.ProduceSync(c.t.Context(), records...).FirstErr(); err != nil {
		c.t.Fatal(err)
	}
}

// gives waits until a query has these rows, and then checks that no query has dropped a record.
func (c eventTimeCase) gives(query string, want []string) {
	c.t.Helper()
	slices.Sort(want)
	var got []string
	for end := time.Now().Add(limit); !slices.Equal(got, want); <-time.After(200 * time.Millisecond) {
		if time.Now().After(end) {
			c.t.Fatalf("%s gives %d rows for %d, the first ones %v\n%s", query, len(got), len(want), got[:min(len(got), 8)], c.sql("SHOW QUERIES"))
		}
		out, _ := c.command("sql", "--output", "json", "-e", query).Output() // none while tasks move
		got = slices.Sorted(strings.FieldsSeq(string(out)))
	}
	if queries := c.sql("SHOW QUERIES"); strings.Contains(queries, "degraded") {
		c.t.Error(queries)
	}
}

func (c eventTimeCase) storedByHour() {
	const records = 30_000
	c.sql("CREATE STREAM visits (page INT) WITH (PARTITIONS = 3)")
	begin, counts := time.Now().Add(-6*24*time.Hour), map[string]int{}
	c.write("visits", records, func(i int) (string, string, time.Time) {
		at := begin.Add(6 * 24 * time.Hour / records * time.Duration(i))
		counts[fmt.Sprintf(`{"page":%d,"hour":%d`, i%7, at.Truncate(time.Hour).UnixMilli())]++
		return "", fmt.Sprintf(`{"page":%d}`, i%7), at
	})
	var want []string
	for row, n := range counts {
		want = append(want, fmt.Sprintf(`%s,"n":%d}`, row, n))
	}
	c.sql("CREATE TABLE hourly AS SELECT page, count(*) AS n FROM visits WINDOW TUMBLING (SIZE 1 HOUR, GRACE PERIOD 1 MINUTE) GROUP BY page")
	c.gives("SELECT page, WINDOWSTART AS hour, n FROM hourly", want)
}

// storedTable has keys as change capture writes them, and rows that are newer than the records of the stream.
func (c eventTimeCase) storedTable() {
	c.sql(`CREATE TABLE items (id BIGINT PRIMARY KEY, price BIGINT) WITH (PARTITIONS = 6);
		CREATE STREAM sold (item BIGINT) WITH (PARTITIONS = 6)`)
	c.write("items", 30_000, func(i int) (string, string, time.Time) {
		return fmt.Sprintf(`{"id":%d}`, i), fmt.Sprintf(`{"price":%d}`, 2*i), time.Now()
	})
	var want []string
	c.write("sold", 60, func(i int) (string, string, time.Time) {
		want = append(want, fmt.Sprintf(`{"item":%d,"price":%d}`, 500*i, 1000*i))
		return "", fmt.Sprintf(`{"item":%d}`, 500*i), time.Now().Add(-time.Hour)
	})
	c.sql("CREATE STREAM priced AS SELECT s.item, i.price FROM sold s JOIN items i ON s.item = i.id")
	c.gives("SELECT item, price FROM priced", want)
}

func (c eventTimeCase) liveTable() {
	c.sql(`CREATE TABLE customers (id VARCHAR PRIMARY KEY, n INT) WITH (PARTITIONS = 3);
		CREATE STREAM orders (customer VARCHAR) WITH (PARTITIONS = 3);
		CREATE STREAM named AS SELECT c.n FROM orders o JOIN customers c ON o.customer = c.id`)
	var want []string
	for n := range 100 {
		want = append(want, fmt.Sprintf(`{"n":%d}`, n))
		c.write("customers", 1, func(int) (string, string, time.Time) { return fmt.Sprint("c", n), want[n], time.Now() })
		c.write("orders", 1, func(int) (string, string, time.Time) { return "", fmt.Sprintf(`{"customer":"c%d"}`, n), time.Now() })
	}
	c.gives("SELECT n FROM named", want)
}

func (c eventTimeCase) chainUnderKills() {
	c.sql(`TERMINATE ALL; CREATE STREAM s (k INT, v INT) WITH (PARTITIONS = 3); CREATE STREAM f AS SELECT * FROM s WHERE v >= 0;
		CREATE TABLE counted AS SELECT k, count(*) AS n FROM f GROUP BY k`)
	for round := range 4 {
		c.write("s", 8000, func(i int) (string, string, time.Time) { return "", fmt.Sprintf(`{"k":%d,"v":1}`, i%2), time.Now() })
		c.cluster.Servers[1+round%2].Kill()
		c.cluster.Start(1 + round%2)
	}
	harness.Await(c.t, limit, func() bool { return !strings.Contains(c.sql("SHOW QUERIES EXTENDED"), "lagRecords") }, "all to be read")
	c.gives("SELECT k, n FROM counted", []string{`{"k":0,"n":16000}`, `{"k":1,"n":16000}`})
}
