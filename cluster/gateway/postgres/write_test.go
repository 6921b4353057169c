//go:build node || integration

package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster"
	kafka "github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// written is a node with a session, and with a producer that names its partitions.
type written struct {
	*client
	node     *cluster.Member
	producer *kafka.Client
}

// withTable runs a test with the table t (id, n), whose key is text and whose topic has three partitions.
func withTable(t *testing.T, test func(*testing.T, written)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node := startNode(t, cluster.Config{})
		w := written{serve(t, node.SQL(), postgres.Options{}).connect(), node, node.NewClient(kafka.WithPartitioner(kafka.Explicit))}
		w.ask("CREATE TABLE t (id text PRIMARY KEY, n int NOT NULL DEFAULT 0 CHECK (n < 1000000)) WITH (PARTITIONS = 3)",
			"NOTICE | CREATE TABLE | I")
		test(t, w)
	})
}

func (w written) produce(p record.Partition, key, value string) {
	w.t.Helper()
	_, err := w.producer.Produce(w.t.Context(), kafka.Record{Topic: "t", Partition: p, Key: []byte(key), Value: []byte(value)})
	ok(w.t, err)
}

// recordAt waits for a record.
func (w written) recordAt(p record.Partition, offset record.Offset) string {
	w.t.Helper()
	consumer := w.node.Client().Consumer(kafka.ReadCommitted)
	defer consumer.Close()
	ok(w.t, consumer.Assign(w.t.Context(), "t", kafka.FromEarliest(), p))
	for {
		records, err := consumer.Poll(w.t.Context())
		ok(w.t, err)
		for _, r := range records {
			if r.Offset == offset {
				return fmt.Sprintf("%s=%s", r.Key, r.Value)
			}
		}
	}
}

func (w written) execute(text string) error {
	_, err := w.node.SQL().Execute(w.t.Context(), statements.Request{Text: text, Dialect: syntax.Postgres})
	return err
}

// Goal: a row of another producer keeps its partition and its undeclared fields, and an unreadable one is not replaced by its
// predecessor. Method: records in a partition that the key's hash does not choose.
func TestUpdateOfForeignRecords(t *testing.T) {
	withTable(t, func(t *testing.T, w written) {
		p := (record.PartitionFor([]byte("a"), 3) + 1) % 3
		w.produce(p, "a", `{ "N": 1, "more": {"x": [1.10]} }`)
		w.ask("UPDATE t SET n = n + 1", "UPDATE 1 | I")
		equal(t, w.recordAt(p, 1), `a={"more": {"x": [1.10]},"n":2}`)
		w.produce(p, "a", `{"n": "many"}`)
		w.ask("UPDATE t SET n = n + 1", "ERROR 22000@8 | I")
		w.ask("DELETE FROM t WHERE id = 'a'", "DELETE 1 | I")
		equal(t, w.recordAt(p, 3), "a=")
		w.ask("SELECT id FROM t", "(id:25) | SELECT 0 | I")
	})
}

// Goal: a statement waits for a Kafka transaction, and sees it only if it commits. Method: an UPDATE during each kind.
func TestUpdateWaitsForTransaction(t *testing.T) {
	withTable(t, func(t *testing.T, w written) {
		w.ask("INSERT INTO t VALUES ('a', 1)", "INSERT 0 1 | I")
		for _, c := range []struct {
			outcome error
			want    string
		}{{errors.New("abort"), "[2]"}, {nil, "[101]"}} {
			err := w.node.Client().Transact(t.Context(), "other", func(tx *kafka.Tx) error {
				_, err := tx.Produce(t.Context(), kafka.Record{Topic: "t", Key: []byte("a"), Value: []byte(`{"n":100}`)})
				ok(t, err)
				w.send(query("UPDATE t SET n = n + 1 WHERE id = 'a' RETURNING n"))
				synctest.Wait()
				return c.outcome
			})
			equal(t, err, fmt.Sprint(c.outcome))
			w.expect("(n:23) | " + c.want + " | UPDATE 1 | I")
		}
	})
}

// Goal: a statement that times out while it waits does not claim that it may have taken effect. Method: an open transaction holds it up.
func TestInterruptedWaitHasNoEffect(t *testing.T) {
	withTable(t, func(t *testing.T, w written) {
		ok(t, w.execute("INSERT INTO t VALUES ('a', 1); CREATE MATERIALIZED VIEW v AS SELECT * FROM t"))
		w.ask("SET statement_timeout = '3s'", "SET | I")
		ok(t, w.node.Client().Transact(t.Context(), "other", func(tx *kafka.Tx) error {
			_, err := tx.Produce(t.Context(), kafka.Record{Topic: "t", Key: []byte("a"), Value: []byte(`{"n":100}`)})
			ok(t, w.execute("INSERT INTO t VALUES ('a', 2)"))
			for _, text := range []string{
				"UPDATE t SET n = n + 1", "DELETE FROM t", "INSERT INTO t VALUES ('a', 3) ON CONFLICT (id) DO UPDATE SET n = 3",
				"REFRESH MATERIALIZED VIEW v",
			} {
				w.ask(text, "ERROR 57014 | I")
			}
			return err
		}))
		w.ask("UPDATE t SET n = n RETURNING n", "(n:23) | [2] | UPDATE 1 | I")
	})
}

// undecided is an engine whose statements last until they are interrupted, and then have an unknown outcome.
type undecided struct {
	*statements.Engine
	wrapsCause bool
}

func (u undecided) Execute(ctx context.Context, _ statements.Request) ([]statements.Result, error) {
	<-ctx.Done()
	err := syntax.Codef("40003", syntax.Pos{}, "the outcome is unknown")
	if u.wrapsCause {
		err = errors.Join(err, context.Cause(ctx))
	}
	return nil, err
}

// Goal: an interrupted statement with an unknown outcome warns of that. Method: an engine's error with and without the timeout in it.
func TestInterruptedCommitWarns(t *testing.T) {
	withTable(t, func(t *testing.T, w written) {
		for _, wrapsCause := range []bool{false, true} {
			c := serve(t, undecided{w.node.SQL(), wrapsCause}, postgres.Options{}).connect()
			c.ask("SET statement_timeout = '3s'", "SET | I")
			for _, text := range []string{"UPDATE t SET n = 1", "DELETE FROM t", "INSERT INTO t VALUES ('a', 3) ON CONFLICT DO NOTHING"} {
				c.ask(text, "WARNING | ERROR 57014 | I")
			}
		}
	})
}

// Goal: a producer that never pauses starves no statement, and loses no record to one. Method: it writes other keys of all partitions.
func TestUpdateBesideProducer(t *testing.T) {
	t.Parallel()
	node := startNode(t, cluster.Config{})
	w := written{serve(t, node.SQL(), postgres.Options{}).connect(), node, nil}
	ok(t, w.execute("CREATE TABLE t (id text PRIMARY KEY, n int) WITH (PARTITIONS = 2); INSERT INTO t VALUES ('a', 0), ('b', 0), ('d', 0)"))
	ctx, stop := context.WithCancel(t.Context())
	var producing sync.WaitGroup
	for i := range 8 {
		producing.Go(func() {
			for producer := node.NewClient(); ctx.Err() == nil; {
				_, _ = producer.Produce(ctx, kafka.Record{Topic: "t", Key: fmt.Append(nil, i), Value: []byte(`{"n":0}`)})
			}
		})
	}
	defer producing.Wait()
	defer stop()
	for range 10 {
		w.ask("UPDATE t SET n = n + 1 WHERE id = 'a'; UPDATE t SET n = n + 1 WHERE id IN ('a', 'b', 'd')", "UPDATE 1 | UPDATE 3 | I")
	}
	stop()
	producing.Wait()
	w.ask("SELECT sum(n) FROM t", "(sum:20) | [40] | SELECT 1 | I")
}

// Goal: RETURNING works with a description first and a row limit, and runs once. Method: the extended protocol.
func TestReturningPortal(t *testing.T) {
	withTable(t, func(t *testing.T, w written) {
		w.ask("INSERT INTO t (id) VALUES ('a'), ('b')", "INSERT 0 2 | I")
		w.send(messages{
			&pgproto3.Parse{Query: "UPDATE t SET n = n + $1 RETURNING n"}, &pgproto3.Describe{ObjectType: 'S'},
			&pgproto3.Bind{Parameters: [][]byte{[]byte("4")}}, &pgproto3.Execute{MaxRows: 1}, &pgproto3.Execute{}, &pgproto3.Execute{},
			&pgproto3.Sync{},
		})
		w.expect("Parse | $[23] | (n:23) | Bind | [4] | PortalSuspended | [4] | UPDATE 1 | UPDATE 0 | I")
		w.ask("SELECT sum(n) FROM t", "(sum:20) | [8] | SELECT 1 | I")
		w.ask("BEGIN READ ONLY; DELETE FROM t RETURNING n", "BEGIN | (n:23) | ERROR 25006 | E")
	})
}

// Goal: what something else keeps is refused, and so is a constraint that could not hold. Method: one statement for each.
func TestRefusedWrites(t *testing.T) {
	withTable(t, func(t *testing.T, w written) {
		ok(t, w.execute(`CREATE TABLE s (n int NOT NULL); CREATE TABLE o (n int);
			CREATE VIEW v AS TABLE t; CREATE MATERIALIZED VIEW m AS TABLE t;
			SET dialect = 'ksql'; CREATE TABLE k AS SELECT n, count(*) c FROM s GROUP BY n`))
		for text, want := range map[string]string{
			"DELETE FROM s": "42809@13", "DELETE FROM v": "42809@13", "DELETE FROM m": "42809@13", "DELETE FROM k": "42809@13",
			"INSERT INTO s VALUES (1) ON CONFLICT DO NOTHING": "42809@13", "INSERT INTO s VALUES (NULL)": "23502@13",
			"INSERT INTO s SELECT n FROM o": "0A000@13", "CREATE TABLE u (n int DEFAULT 'x')": "22P02@14",
			"CREATE TABLE u (n int CHECK (m > 0))": "42703@14", "CREATE TABLE u (n int CHECK (n > (SELECT 1)))": "0A000@14",
		} {
			w.ask(text, "ERROR "+want+" | I")
		}
		w.ask("CREATE TABLE u (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), at timestamptz DEFAULT CURRENT_TIMESTAMP, n int UNIQUE)",
			"NOTICE | NOTICE | CREATE TABLE | I")
		w.ask("INSERT INTO u (n) VALUES (1), (1) RETURNING at = now() AS fresh", "(fresh:16) | [t] | [t] | INSERT 0 2 | I")
		w.ask("TRUNCATE u; SELECT n FROM u", "TRUNCATE TABLE | (n:23) | SELECT 0 | I")
	})
}

// Goal: a load of several waves is whole or absent, and a statement can change all of it. Method: a bad row at the end, then none.
func TestLoadIsAtomic(t *testing.T) {
	withTable(t, func(t *testing.T, w written) {
		const rows = 12_000
		load := func(last int64) (statements.Result, error) {
			l := statements.Load{Into: syntax.Name{Text: "t"}, Rows: func([]row.Column) iter.Seq2[row.Row, error] {
				return func(yield func(row.Row, error) bool) {
					for i, more := int64(1), true; i <= rows && more; i++ {
						more = yield(row.Row{row.FromText(fmt.Sprint(i, strings.Repeat("k", 400))), row.FromInt(last * (i / rows))}, nil)
					}
				}
			}}
			return w.node.SQL().Load(t.Context(), statements.Request{Text: "COPY t FROM STDIN", Dialect: syntax.Postgres}, l)
		}
		if _, err := load(1e6); err == nil || syntax.Errors(err)[0].Code != "23514" {
			t.Fatal(err)
		}
		w.ask("SELECT count(*) FROM t", "(count:20) | [0] | SELECT 1 | I")
		result, err := load(7)
		ok(t, err)
		equal(t, result.Rows, "12000")
		w.ask("UPDATE t SET n = n + 999999", "ERROR 23514@8 | I")
		w.ask("UPDATE t SET n = n + 1; SELECT sum(n) FROM t", "UPDATE 12000 | (sum:20) | [12007] | SELECT 1 | I")
	})
}
