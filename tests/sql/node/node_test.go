//go:build integration

package node

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/sql/random"
)

var (
	seeds     = flag.Int("seeds", 1, "how many seeds to run; each has its own changes and 12 queries")
	firstSeed = flag.Int("first-seed", 1, "the first of those seeds")
)

const (
	casesPerSeed = 12
	limit        = time.Minute
)

func TestMain(m *testing.M) {
	code := m.Run()
	harness.Remove()
	servers.StopAll()
	os.Exit(code)
}

// partitioner spreads a stream's records in turn, and hashes a table's keys differently from the node.
var partitioner = kgo.BasicConsistentPartitioner(func(string) func(*kgo.Record, int) int {
	turn := 0
	return func(r *kgo.Record, partitions int) int {
		if turn++; r.Key == nil {
			return turn % partitions
		}
		return int(crc32.ChecksumIEEE(r.Key) % uint32(partitions))
	}
})

// node is a server with its clients.
type node struct {
	t            *testing.T
	dir, address string
	server       *harness.Server
	conn         *pgconn.PgConn
	producer     *kgo.Client
}

func newNode(t *testing.T) *node {
	n := &node{t: t, dir: t.TempDir(), address: harness.FreeAddress(t)}
	n.start()
	return n
}

func (n *node) start() {
	n.server = harness.StartServer(n.t, n.dir, "--postgres-listen", n.address)
	n.connect()
}

func (n *node) connect() {
	conn, err := pgconn.Connect(n.t.Context(), "postgres://test@"+n.address+"/millstream?sslmode=disable")
	if err != nil {
		n.t.Fatal(err)
	}
	n.conn = conn
	n.t.Cleanup(func() { _ = conn.Close(context.Background()) })
	n.producer, err = kgo.NewClient(kgo.SeedBrokers(n.server.Kafka()), kgo.ProducerLinger(0), kgo.RecordPartitioner(partitioner))
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(n.producer.Close)
}

// restart ends the server with its Kill or Stop, and starts it again.
func (n *node) restart(end func()) {
	n.producer.Close()
	end()
	n.start()
}

func (n *node) try(statements string) (rows [][]string, err error) {
	ctx, cancel := context.WithTimeout(n.t.Context(), limit)
	defer cancel()
	results, err := n.conn.Exec(ctx, statements).ReadAll()
	for _, result := range results {
		for _, values := range result.Rows {
			texts := slices.Repeat([]string{servers.Null}, len(values))
			for i, v := range values {
				if v != nil {
					texts[i] = string(v)
				}
			}
			rows = append(rows, texts)
		}
	}
	return rows, err
}

func (n *node) run(statements string) [][]string {
	n.t.Helper()
	rows, err := n.try(statements)
	if err != nil {
		n.t.Fatalf("%s\n%v", statements, err)
	}
	return rows
}

// difference is "" if a query has the wanted rows.
func (n *node) difference(query string, want [][]string) string {
	got, err := n.try(query)
	if err != nil {
		return err.Error()
	}
	return random.Difference(got, want)
}

// pair is a node and a PostgreSQL with the same relations.
type pair struct {
	*node
	postgres *servers.Session
}

func newPair(t *testing.T, partitions int) pair {
	p := pair{postgres: servers.Postgres(t).Session(t), node: newNode(t)}
	p.postgres.Rows(t, "SET jit = off; SET TIME ZONE 'UTC'")
	for _, r := range random.Relations {
		p.run(r.Declaration(partitions))
		p.postgres.Rows(t, r.Postgres())
	}
	p.run(random.EventsView)
	p.postgres.Rows(t, random.EventsView)
	return p
}

func (p pair) write(changes []random.Change) {
	for _, c := range changes {
		p.postgres.Rows(p.t, c.Postgres())
		key, value := c.Record()
		if err := p.producer.ProduceSync(p.t.Context(), &kgo.Record{Topic: c.Name, Key: key, Value: value}).FirstErr(); err != nil {
			p.t.Fatal(err)
		}
	}
}

// differences compares a view, which may take some time to catch up, and then its SELECT with PostgreSQL.
func (p pair) differences(c random.Case, patience time.Duration) (view, query string) {
	want := p.postgres.Rows(p.t, c.Query().Postgres())
	for end := time.Now().Add(patience); ; <-time.After(100 * time.Millisecond) {
		if view = p.difference("SELECT * FROM "+c.Name(), want); view == "" || time.Now().After(end) {
			return view, p.difference(c.Query().Text(), want)
		}
	}
}

func (p pair) agree(when string, cases []random.Case) {
	p.t.Helper()
	for _, c := range cases {
		if view, query := p.differences(c, limit); view != "" || query != "" {
			queries, _ := p.try("SHOW QUERIES")
			p.t.Fatalf("%s:\n%sthe view: %s\nits SELECT: %s\n%.80q", when, c, cmp.Or(view, "right"), cmp.Or(query, "right"), queries)
		}
	}
}

// Goal: a materialized view, its SELECT and PostgreSQL agree, over stored and live records, with 1 and 6 partitions, and after a kill and
// a restart. Method: random queries and changes. The node ends right after a write, while its views are at work.
func TestAgree(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		for _, partitions := range []int{1, random.MaxPartitions} {
			if name := fmt.Sprint(seed, "-", partitions); !t.Run(name, func(t *testing.T) { runSeed(newPair(t, partitions), seed) }) {
				t.Logf("again: go test -tags integration ./tests/sql/node -run TestAgree/%s -args -first-seed %d", name, seed)
			}
		}
	}
}

func runSeed(p pair, seed int) {
	var cases []random.Case
	create := func(count int) {
		for range count {
			c := random.NewCase(seed, len(cases))
			p.run(c.String())
			cases = append(cases, c)
		}
	}
	rounds := random.Changes(seed)
	create(casesPerSeed / 2)
	p.agree("without records", cases)
	p.write(rounds[0])
	create(casesPerSeed / 2)
	p.agree("with live and stored records", cases)

	half := len(rounds[1]) / 2
	p.write(rounds[1][:half])
	p.restart(p.server.Kill)
	p.write(rounds[1][half:])
	p.agree("after a kill", cases)

	p.write(rounds[2])
	p.restart(p.server.Stop)
	p.agree("after a restart", cases)
}

// Goal: the comparison finds a lost change. Method: the negative control, a row that only PostgreSQL gets.
func TestFindsFaults(t *testing.T) {
	p, c := newPair(t, 1), random.Case{Views: []random.View{{Name: "m", Query: "SELECT a FROM f"}}}
	p.write(random.Changes(1)[0])
	p.run(c.String())
	p.agree("before the fault", []random.Case{c})
	p.postgres.Rows(t, "INSERT INTO f SELECT * FROM f LIMIT 1")
	if view, query := p.differences(c, 0); view == "" || query == "" {
		t.Errorf("the view: %q; its SELECT: %q", view, query)
	}
}

// Goal: in the dialect postgres NULL is a group, and an aggregate of no rows has one row. Method: each as a query and as a view.
func TestStandardAggregates(t *testing.T) {
	n := newNode(t)
	n.run("CREATE STREAM pets (kind VARCHAR, age INT) WITH (PARTITIONS = 1)")
	n.run("INSERT INTO pets VALUES ('cat', 3), (NULL, 5)")
	for query, want := range map[string][][]string{
		"SELECT kind, count(*) FROM pets GROUP BY kind": {{"cat", "1"}, {servers.Null, "1"}},
		"SELECT count(*) FROM pets WHERE age > 100":     {{"0"}},
	} {
		if difference := n.difference(query, want); difference != "" {
			t.Errorf("%s: %s", query, difference)
		}
		n.run("CREATE MATERIALIZED VIEW m AS " + query)
		harness.Await(t, limit, func() bool { return n.difference("SELECT * FROM m", want) == "" }, "the view of %s", query)
		n.run("DROP MATERIALIZED VIEW m")
	}
}
