//go:build integration

package node

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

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

// commutingWrite returns a statement whose effect does not depend on those of other sessions. Keys below 10 always exist, those from 100
// are new to several sessions at about the same time, and those from 10000 belong to one.
func commutingWrite(r *rand.Rand, session, step int) sessionWrite {
	const adding = " ON CONFLICT (id) DO UPDATE SET n = c.n + excluded.n"
	own, d := 10000*(session+1)+10*step, r.IntN(9)+1
	switch r.IntN(7) {
	case 0:
		return sessionWrite{text: fmt.Sprintf("UPDATE c SET n = n + %d WHERE id = %d", d, r.IntN(10))}
	case 1:
		return sessionWrite{text: fmt.Sprintf("UPDATE c SET n = n + CASE WHEN id < 5 THEN %d ELSE -%[1]d END WHERE id < 10", d)}
	case 2:
		return sessionWrite{text: fmt.Sprintf("INSERT INTO c VALUES (%d, %d), (%d, 1)%s", r.IntN(10), d, 100+step/4, adding)}
	case 3:
		return sessionWrite{"COPY c FROM STDIN", fmt.Sprintf("%d\t1\n%d\t2\n%d\t3\n", own, own+1, own+2)}
	case 4:
		return sessionWrite{text: fmt.Sprintf("DELETE FROM c WHERE id BETWEEN %d AND %d AND n = 2", 10000*(session+1), own)}
	}
	return sessionWrite{text: fmt.Sprintf("INSERT INTO c VALUES (%d.%s, %d)%s", 100+step/4, strings.Repeat("0", session+1), d, adding)}
}

// Goal: concurrent sessions on three nodes leave what PostgreSQL has after the same statements in turn, also if they spell a new key
// differently. Method: seeded statements that commute. The control is one that the cluster gets twice.
func TestConcurrentWritesAgree(t *testing.T) {
	const create = "CREATE TABLE c (id numeric PRIMARY KEY, n int)"
	const fill, all = "; INSERT INTO c SELECT g, 0 FROM generate_series(0, 9) g ON CONFLICT DO NOTHING", "SELECT id::int, n FROM c"
	c, db := startWritten(t), servers.Postgres(t)
	admin, truth := &session{writtenCluster: c}, db.Session(t)
	postgres, err := pgconn.Connect(t.Context(), db.URL())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = postgres.Conn().Close() }()
	admin.must(create + " WITH (PARTITIONS = 4)")
	truth.Rows(t, create)
	differs := func() string {
		got, err := (&node{t: t, conn: admin.conn}).try(all)
		if err != nil {
			t.Fatal(err)
		}
		return random.Difference(got, truth.Rows(t, all))
	}
	for seed := *firstSeed; seed < *firstSeed+3**seeds; seed++ {
		admin.must("TRUNCATE c" + fill)
		truth.Rows(t, "TRUNCATE c"+fill)
		var scripts [6][]sessionWrite
		for number := range scripts {
			r := rand.New(rand.NewPCG(uint64(seed), uint64(number)))
			for step := range 40 {
				scripts[number] = append(scripts[number], commutingWrite(r, number, step))
				if err := scripts[number][step].run(t, postgres); err != nil {
					t.Fatal(err)
				}
			}
		}
		c.runAtOnce(scripts[:])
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

// Goal: the transaction of a node that stays dead is aborted, and the others go on, also over HTTP. Method: a kill during a COPY that is
// large enough to have opened one.
func TestWriterStaysDead(t *testing.T) {
	c := startWritten(t)
	victim, other := &session{writtenCluster: c}, &session{writtenCluster: c, node: 1}
	victim.must("CREATE TABLE t (id int PRIMARY KEY, note text) WITH (PARTITIONS = 3); INSERT INTO t VALUES (0, 'old')")
	rows, sending := io.Pipe()
	var copying sync.WaitGroup
	copying.Go(func() {
		_, err := victim.conn.CopyFrom(t.Context(), rows, "COPY t FROM STDIN")
		_ = rows.CloseWithError(err)
	})
	for id := range 40000 { // more than the sockets and two waves hold
		if _, err := fmt.Fprintf(sending, "%d\t%01000d\n", id, id); err != nil {
			t.Fatal(err)
		}
	}
	c.Servers[victim.node%3].Kill()
	_ = sending.CloseWithError(io.ErrUnexpectedEOF)
	copying.Wait()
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
