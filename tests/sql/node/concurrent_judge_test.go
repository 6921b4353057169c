//go:build integration

package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/sql/random"
)

// sessionWrite is a statement, with the rows for its COPY if it has any.
type sessionWrite struct{ text, copied string }

func (w sessionWrite) run(t *testing.T, conn *pgconn.PgConn) (err error) {
	if w.copied != "" {
		_, err = conn.CopyFrom(t.Context(), strings.NewReader(w.copied), w.text)
	} else {
		_, err = conn.Exec(t.Context(), w.text).ReadAll()
	}
	return err
}

const judgedSessions, judgedSteps = 6, 60

// commutingWrite returns a statement whose effect does not depend on those of other sessions. Keys below 10 always exist, those from 100
// are new to several sessions at about the same time, and those from 10000 belong to one. A row notes the last step of each session, so
// that a statement in doubt can be repeated. The balances always add up to 0.
func commutingWrite(seed uint64, session, step int, inDoubt bool) sessionWrite {
	r := rand.New(rand.NewPCG(seed, uint64(session*judgedSteps+step)))
	own, d, noted, once := 10000*(session+1)+10*step, r.IntN(9)+1, fmt.Sprintf("s%d = %d", session, step), "true"
	if inDoubt {
		once = fmt.Sprintf("c.s%d < %d", session, step)
	}
	upsert := func(rows ...string) sessionWrite {
		return sessionWrite{text: fmt.Sprintf("INSERT INTO c (s%d, id, n) VALUES (%d, %s) ON CONFLICT (id) DO UPDATE SET n = c.n + excluded.n, "+
			"%s WHERE %s", session, step, strings.Join(rows, fmt.Sprintf("), (%d, ", step)), noted, once)}
	}
	switch r.IntN(7) {
	case 0:
		return sessionWrite{text: fmt.Sprintf("UPDATE c SET n = n + %d, %s WHERE id = %d AND %s", d, noted, r.IntN(10), once)}
	case 1:
		return sessionWrite{text: fmt.Sprintf("UPDATE c SET balance = balance + (2 * id - 9) * %d, %s WHERE id < 10 AND %s", d, noted, once)}
	case 2:
		return upsert(fmt.Sprint(r.IntN(10), ", ", d), fmt.Sprint(100+step/4, ", 1"))
	case 3:
		return sessionWrite{"COPY c (id, n, balance) FROM STDIN", fmt.Sprintf("%d\t1\t1000\n%d\t2\t0\n%d\t3\t-1000\n", own, own+1, own+2)}
	case 4:
		return sessionWrite{text: fmt.Sprintf("DELETE FROM c WHERE id BETWEEN %d AND %d AND n = 2", 10000*(session+1), own)}
	}
	return upsert(fmt.Sprintf("%d.%s, %d", 100+step/4, strings.Repeat("0", session+1), d))
}

// readAndWrite checks that a reader sees no part of a statement without a warning, and then writes.
func (s *session) readAndWrite(w sessionWrite) error {
	s.warned = false
	if sum, err := s.try("SELECT sum(balance) FROM c"); err != nil {
		return err
	} else if sum != "0" && !s.warned {
		return fmt.Errorf("the balances add up to %s", sum)
	}
	return w.run(s.t, s.conn)
}

// Goal: concurrent sessions on three nodes, which are killed in turn, leave the table and the view that PostgreSQL has after the same
// statements one by one, also if they spell a new key differently. Method: seeded statements that commute. The control is a further one.
func TestConcurrentWritesAgree(t *testing.T) {
	const fill = "TRUNCATE c; INSERT INTO c (id, n) SELECT g, 0 FROM generate_series(0, 9) g ON CONFLICT DO NOTHING"
	const view = "VIEW totals AS SELECT id::int % 3 AS third, count(*) AS c, sum(n) AS n, sum(balance) AS balance FROM c GROUP BY 1"
	create := "CREATE TABLE c (id numeric PRIMARY KEY, n int, balance int DEFAULT 0"
	for number := range judgedSessions {
		create += fmt.Sprintf(", s%d int DEFAULT 0", number)
	}
	c, db := startWritten(t), servers.Postgres(t)
	admin, truth := &session{writtenCluster: c}, db.Session(t)
	postgres, err := pgconn.Connect(t.Context(), db.URL())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = postgres.Conn().Close() }()
	admin.must(create + ") WITH (PARTITIONS = 4); CREATE MATERIALIZED " + view)
	truth.Rows(t, create+"); CREATE "+view)
	differs := func() (d string) {
		admin.must("FLUSH")
		for _, query := range []string{"SELECT id::int, n, balance FROM c", "SELECT * FROM totals"} {
			got, err := (&node{t: t, conn: admin.conn}).try(query)
			if err != nil {
				t.Fatal(err)
			}
			d += random.Difference(got, truth.Rows(t, query))
		}
		return d
	}
	for seed := uint64(*firstSeed); seed < uint64(*firstSeed+*seeds); seed++ {
		admin.must(fill)
		truth.Rows(t, fill)
		for i := range judgedSessions * judgedSteps {
			if err := commutingWrite(seed, i/judgedSteps, i%judgedSteps+1, false).run(t, postgres); err != nil {
				t.Fatal(err)
			}
		}
		c.done.Store(0)
		c.repeat(judgedSessions, judgedSteps, func(s *session, number, step int, inDoubt bool) error {
			return s.readAndWrite(commutingWrite(seed, number, step, inDoubt))
		})
		admin = &session{writtenCluster: c}
		if d := differs(); d != "" {
			t.Fatalf("seed %d: %s", seed, d)
		}
	}
	if admin.must("UPDATE c SET n = n + 1 WHERE id = 1"); differs() == "" {
		t.Error("a further statement makes no difference")
	}
}

func (c *writtenCluster) runAtOnce(scripts [][]sessionWrite) {
	var running sync.WaitGroup
	defer running.Wait()
	for number, script := range scripts {
		s := &session{writtenCluster: c, node: number}
		s.must("SELECT 1")
		running.Go(func() {
			for _, w := range script {
				if err := w.run(c.t, s.conn); err != nil {
					c.t.Errorf("%s: %v", w.text, err)
					return
				}
			}
		})
	}
}

// Goal: of concurrent plain INSERTs of the same keys one wins in all partitions. Method: rounds of six, from three nodes.
func TestConcurrentInsertsHaveOneWinner(t *testing.T) {
	c := startWritten(t)
	admin := &session{writtenCluster: c}
	admin.must("CREATE TABLE t (round int, id int, n int, PRIMARY KEY (round, id)) WITH (PARTITIONS = 6)")
	var scripts [6][]sessionWrite
	for number := range scripts {
		for round := range 20 {
			var rows []string
			for id := range 12 {
				rows = append(rows, fmt.Sprintf("(%d, %d, %d)", round, id, number))
			}
			scripts[number] = append(scripts[number], sessionWrite{text: "INSERT INTO t VALUES " + strings.Join(rows, ", ")})
		}
	}
	c.runAtOnce(scripts[:])
	if winners := admin.must("SELECT count(DISTINCT (round, n)) FROM t"); winners != "20" {
		t.Errorf("20 rounds have %s winners", winners)
	}
}

// Goal: the transaction of a node that stays dead is aborted, and the others go on, also over HTTP. Method: a kill during a COPY that
// waits in its last partition for a transaction with the id of a statement.
func TestWriterStaysDead(t *testing.T) {
	c := startWritten(t)
	victim, other := &session{writtenCluster: c}, &session{writtenCluster: c, node: 1}
	victim.must("CREATE TABLE t (id int PRIMARY KEY, note text) WITH (PARTITIONS = 3); INSERT INTO t VALUES (0, 'old')")
	holder, err := kgo.NewClient(kgo.SeedBrokers(c.Servers[0].Kafka()), kgo.TransactionalID("sql-write/holder"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer holder.Close()
	held := &kgo.Record{Topic: "t", Partition: 2, Key: []byte("-1")}
	if err := errors.Join(holder.BeginTransaction(), holder.ProduceSync(t.Context(), held).FirstErr()); err != nil {
		t.Fatal(err)
	}
	var rows strings.Builder
	for id := range 6000 { // more than a wave, so the COPY locks one partition after the other
		fmt.Fprintf(&rows, "%d\t%01000d\n", id, id)
	}
	var copying sync.WaitGroup
	copying.Go(func() {
		_, _ = victim.conn.CopyFrom(t.Context(), strings.NewReader(rows.String()), "COPY t FROM STDIN")
	})
	awaitRecordOfTransaction(t, c.Servers[0].Kafka(), "t")
	c.Servers[victim.node%3].Kill()
	copying.Wait()
	if err := holder.EndTransaction(t.Context(), kgo.TryAbort); err != nil {
		t.Fatal(err)
	}
	update := strings.NewReader(`{"ksql": "UPDATE t SET note = note || '+' WHERE id = 0;"}`)
	response, err := http.Post("http://"+c.Servers[0].HTTP()+"/ksql", "application/json", update)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	if body, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s", response.Status, body)
	}
	if got := other.must("SELECT count(*) || max(note) FROM t"); got != "1old+" {
		t.Errorf("the table has %.40s", got)
	}
}

// awaitRecordOfTransaction reads the first partition of a topic, without regard to commits.
func awaitRecordOfTransaction(t *testing.T, broker, topic string) {
	first := map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}
	consumer, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ConsumePartitions(first))
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	for !slices.ContainsFunc(consumer.PollFetches(ctx).Records(), func(r *kgo.Record) bool { return r.Attrs.IsTransactional() }) {
		if ctx.Err() != nil {
			t.Fatal("no transaction has written to ", topic)
		}
	}
}
