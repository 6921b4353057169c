//go:build node || integration

package postgres_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster"
	clients "github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/proto/record"
)

const beginRepeatable = "BEGIN TRANSACTION ISOLATION LEVEL REPEATABLE READ"

// Goal: the isolation level is set, shown and reset as in PostgreSQL. Method: compare all messages with those of a real server.
func TestIsolationWithPostgres(t *testing.T) {
	const show = "; SHOW transaction_isolation"
	compareWithPostgres(t, "CREATE TABLE isolated (id int PRIMARY KEY)", []messages{
		query(beginRepeatable + show + "; RESET ALL" + show + "; SELECT id FROM isolated; COMMIT" + show),
		query("BEGIN; SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY; LOCK isolated IN ACCESS SHARE MODE" + show),
		query("INSERT INTO isolated VALUES (1)"),
		query("ROLLBACK; BEGIN; SELECT 1; SET TRANSACTION ISOLATION LEVEL REPEATABLE READ"),
		query("ROLLBACK; BEGIN; SAVEPOINT a; SET TRANSACTION ISOLATION LEVEL REPEATABLE READ"),
		query("ROLLBACK; " + beginRepeatable + "; SELECT 1; SET TRANSACTION ISOLATION LEVEL REPEATABLE READ"),
		query("SET transaction_isolation = 'read committed'"),
		query("ROLLBACK; SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL REPEATABLE READ" + show),
		query("BEGIN" + show + "; END; BEGIN ISOLATION LEVEL READ COMMITTED; INSERT INTO isolated VALUES (1); END" + show),
		query("DISCARD ALL"),
		query(show),
	})
}

// shop has a source of each kind on three partitions, a client that changes them, and one that reads.
type shop struct {
	*testing.T
	node           *smallNode
	admin          *clients.Client
	writer, reader *client
	round          int
}

var shopSources = []string{"sales", "stock", "orders", "totals", "large"}

func inShop(t *testing.T, test func(*shop)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := startNode(t, cluster.Config{})
		s := &shop{T: t, node: serveSmall(t, m.SQL()), admin: m.Client()}
		s.writer, s.reader = s.node.connect(), s.node.connect()
		_, err := s.admin.CreateTopic(t.Context(), clients.NewTopic{Name: "eu.public.orders", Partitions: 3})
		ok(t, err)
		s.do(s.reader, "SET client_min_messages = error")
		s.do(s.writer, `CREATE STREAM sales (id int KEY, n int) WITH (PARTITIONS = 3);
			CREATE TABLE stock (id int PRIMARY KEY, n int) WITH (PARTITIONS = 3);
			CREATE MATERIALIZED VIEW totals AS SELECT id, sum(n) AS n FROM sales GROUP BY id;
			CREATE VIEW large AS SELECT stock.id, stock.n + totals.n AS n FROM stock JOIN totals USING (id)`)
		s.write()
		test(s)
	})
}

// do returns the response, which must have no error.
func (s *shop) do(c *client, text string) string {
	s.Helper()
	got := c.respond(query(text))
	if strings.Contains(got, "ERROR") {
		s.Fatalf("%s: %s", text, got)
	}
	return got
}

// write changes all rows of all sources, and adds some.
func (s *shop) write() {
	s.round++
	for id := range 6 + s.round {
		s.do(s.writer, fmt.Sprintf("INSERT INTO sales VALUES (%d, %d); INSERT INTO stock VALUES (%[1]d, %[2]d)", id, s.round))
		value := fmt.Appendf(nil, `{"op":"u","after":{"id":%d,"n":%d}}`, id, s.round)
		_, err := s.admin.Produce(s.Context(), clients.Record{Topic: "eu.public.orders", Key: fmt.Appendf(nil, `{"id":%d}`, id), Value: value})
		ok(s, err)
	}
	s.do(s.writer, "FLUSH")
}

// read reads a source by a query, by key, by a cursor and by COPY.
func (s *shop) read(source string) string {
	s.Helper()
	return s.do(s.reader, fmt.Sprintf(`SELECT * FROM %s ORDER BY 1, 2; SELECT n FROM %[1]s WHERE id IN (1, 7) ORDER BY 1;
		DECLARE c CURSOR FOR SELECT * FROM %[1]s; FETCH 2 c; FETCH ALL c; CLOSE c; COPY %[1]s TO STDOUT`, source))
}

// readAll begins a transaction, and reads all sources.
func (s *shop) readAll() map[string]string {
	s.do(s.reader, beginRepeatable)
	first := map[string]string{}
	for _, source := range shopSources {
		first[source] = s.read(source)
	}
	return first
}

// fails checks the error of a query that gives no row before it, and goes on with the transaction.
func (s *shop) fails(text, code string) {
	s.Helper()
	s.do(s.reader, "SAVEPOINT a")
	if got := s.reader.respond(query(text)); !strings.Contains(got, "ERROR "+code) || strings.Contains(got, "[") {
		s.Errorf("%s: %s, want %s", text, got, code)
	}
	s.do(s.reader, "ROLLBACK TO a")
}

var shopTopics = []string{"sales", "stock", "eu.public.orders", "totals"}

func (s *shop) countRecords(topic string) (count int) {
	k := s.admin.Consumer()
	defer k.Close()
	ok(s, k.Assign(s.Context(), topic, clients.FromEarliest()))
	ends, err := k.Ends(s.Context())
	ok(s, err)
	for !k.Reached(ends) {
		records, err := k.Poll(s.Context())
		ok(s, err)
		count += len(records)
	}
	return count
}

// Goal: each kind of source stays as it was, and the next transaction sees the changes. Method: write and grow between the reads.
func TestRepeatableReadIgnoresWrites(t *testing.T) {
	inShop(t, func(s *shop) {
		const catalog = "SELECT relname, now() FROM pg_class WHERE relnamespace = 2200 ORDER BY 1"
		first, listed := s.readAll(), s.do(s.reader, catalog)
		s.do(s.reader, "PREPARE p AS SELECT sum(n) FROM stock; DECLARE held CURSOR WITH HOLD FOR SELECT n FROM stock")
		s.write()
		ok(s, s.admin.AddPartitions(s.Context(), "eu.public.orders", 5))
		s.write()
		s.do(s.writer, "CREATE STREAM later (n int)")
		for _, source := range shopSources {
			s.do(s.writer, "SELECT count(*) FROM "+source) // which moves its index on
			equal(s, s.read(source), first[source])
		}
		equal(s, s.do(s.reader, catalog), listed)
		s.reader.ask("EXECUTE p; COMMIT", "(sum:20) | [7] | SELECT 1 | COMMIT | I")
		s.reader.ask("FETCH ALL held", "(n:23) | "+strings.Repeat("[1] | ", 7)+"FETCH 7 | I")
		for source, rows := range s.readAll() {
			if rows == first[source] {
				s.Errorf("the next transaction has the old rows of %s", source)
			}
		}
		equal(s, strings.Contains(s.do(s.reader, catalog), "later"), "true")
	})
}

// Goal: tables and views outlast compaction and trims, and a stream fails. Method: remove the records that were read, in both ways.
func TestRepeatableReadAfterRemovals(t *testing.T) {
	for name, remove := range map[string]func(s *shop, topic string){
		"compaction": func(s *shop, topic string) {
			settings := map[string]string{"cleanup.policy": "compact", "max.compaction.lag.ms": "1000"}
			ok(s, s.admin.AlterConfigs(s.Context(), clients.ConfigChange{Topic: topic, Set: settings}))
			for s.countRecords(topic) > 8 {
				<-time.After(5 * time.Second) // the clock is fake
			}
		},
		"trim": func(s *shop, topic string) {
			settings := map[string]string{"cleanup.policy": "delete"}
			ok(s, s.admin.AlterConfigs(s.Context(), clients.ConfigChange{Topic: topic, Set: settings}))
			for p := range record.Partition(3) {
				_, err := s.admin.DeleteRecords(s.Context(), topic, p, -1)
				ok(s, err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inShop(t, func(s *shop) {
				first := s.readAll()
				s.write()
				for _, topic := range shopTopics {
					remove(s, topic)
				}
				s.fails("SELECT * FROM sales", "72000")
				s.fails("SELECT * FROM sales WHERE rowtime > 1", "72000")
				for _, source := range shopSources[1:] {
					equal(s, s.read(source), first[source])
				}
			})
		})
	}
}

// Goal: a name that has got another meaning fails. Method: drop, replace and make again what the transaction has read.
func TestRepeatableReadAfterDrops(t *testing.T) {
	inShop(t, func(s *shop) {
		first := s.readAll()
		s.do(s.writer, "CREATE OR REPLACE VIEW large AS SELECT id, n::int8 AS n FROM stock")
		s.fails("SELECT * FROM large", "40001")
		s.do(s.writer, "DROP VIEW large; CREATE OR REPLACE MATERIALIZED VIEW totals AS SELECT id, sum(n + 1) AS n FROM sales GROUP BY id; FLUSH")
		s.fails("SELECT * FROM large", "40001")
		s.fails("SELECT * FROM totals", "40001")
		equal(s, s.read("stock"), first["stock"])
		s.do(s.writer, "DROP MATERIALIZED VIEW totals; DROP TABLE stock; DROP STREAM sales DELETE TOPIC")
		ok(s, s.admin.DeleteTopic(s.Context(), "eu.public.orders"))
		for _, source := range shopSources {
			s.fails("COPY "+source+" TO STDOUT", "40001")
		}
		s.do(s.writer, `CREATE STREAM sales (id int KEY, n int) WITH (PARTITIONS = 3);
			CREATE TABLE stock (id int PRIMARY KEY, n int) WITH (PARTITIONS = 3)`)
		s.fails("SELECT * FROM sales", "40001")
		s.fails("SELECT * FROM stock", "40001")
	})
}

// Goal: a name that RENAME has given to another source fails, and a view that has only followed does not. Method: swap two tables.
func TestRepeatableReadAfterRenames(t *testing.T) {
	inShop(t, func(s *shop) {
		first := s.readAll()
		s.do(s.writer, "CREATE TABLE fresh (id int PRIMARY KEY, n int); ALTER TABLE stock RENAME TO old")
		s.fails("SELECT * FROM stock", "40001")
		s.do(s.writer, "ALTER TABLE fresh RENAME TO stock")
		s.fails("SELECT * FROM stock", "40001")
		equal(s, s.read("large"), first["large"])
		equal(s, s.read("old"), first["stock"])
	})
}

// Goal: the catalog of a transaction keeps its schemas, and is charged with its comments. Method: add both around its first read.
func TestRepeatableReadOfCatalog(t *testing.T) {
	inShop(t, func(s *shop) {
		const schemas = "SELECT nspname FROM pg_namespace ORDER BY 1"
		cost := func() int64 {
			s.do(s.reader, "ROLLBACK; "+beginRepeatable)
			synctest.Wait()
			before := s.node.Queries.Usage(0).Used
			s.do(s.reader, schemas)
			synctest.Wait()
			return s.node.Queries.Usage(0).Used - before
		}
		plain, first := cost(), s.do(s.reader, schemas)
		s.do(s.writer, "CREATE SCHEMA later; COMMENT ON TABLE stock IS '"+strings.Repeat("x", 50_000)+"'")
		equal(s, s.do(s.reader, schemas), first)
		equal(s, cost() >= plain+50_000, "true")
	})
}

// Goal: a session whose default is REPEATABLE READ is told how to write. Method: follow the advice.
func TestWriteAtDefaultRepeatableRead(t *testing.T) {
	inShop(t, func(s *shop) {
		const insert, advice = "INSERT INTO stock VALUES (1, 1)", "SET default_transaction_isolation = 'read committed'"
		s.do(s.writer, "SET default_transaction_isolation = 'repeatable read'")
		s.writer.send(query(insert))
		message, err := s.writer.Frontend.Receive()
		ok(s, err)
		equal(s, strings.Contains(fmt.Sprint(message), advice), "true")
		s.writer.expect("I")
		s.do(s.writer, advice)
		s.do(s.writer, insert)
	})
}

// Goal: the transaction says what it does not promise, and refuses what it cannot do. Method: a second source, writes, a push query.
func TestRepeatableReadOnlyReads(t *testing.T) {
	inShop(t, func(s *shop) {
		s.do(s.reader, "RESET client_min_messages; "+beginRepeatable)
		for i, source := range []string{"stock", "stock", "sales", "totals"} {
			equal(s, strings.Contains(s.do(s.reader, "SELECT n FROM "+source), "NOTICE"), fmt.Sprint(i == 2))
		}
		s.do(s.reader, "PREPARE put AS INSERT INTO stock VALUES (1, 100)")
		for _, text := range []string{
			"INSERT INTO stock VALUES (1, 100)", "EXECUTE put", "DROP VIEW large", "CREATE STREAM x (n int)", "TRUNCATE stock",
			"UPDATE stock SET n = 100", "UPDATE stock SET n = 100 RETURNING n", "INSERT INTO stock VALUES (1, 100) RETURNING n",
		} {
			s.fails(text, "25006")
		}
		s.fails("SELECT * FROM sales EMIT CHANGES", "0A000")
		s.fails("SET TRANSACTION SNAPSHOT '1'", "0A000")
		s.reader.ask("END; BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY", "COMMIT | ERROR 22023 | I")
		s.reader.ask("SELECT max(n) FROM stock", "(max:23) | [1] | SELECT 1 | I")
	})
}

// Goal: a snapshot is charged to the node, and only reads keep it. Method: read now and then, also by a cursor, and later only ping.
// The end of each shop also checks that a connection which closes in a transaction gives all back.
func TestSnapshotExpires(t *testing.T) {
	inShop(t, func(s *shop) {
		used := func() int64 { synctest.Wait(); return s.node.Queries.Usage(0).Used }
		before, first := used(), s.readAll()
		for range 3 {
			<-time.After(postgres.DefaultCursorTimeout - time.Second) // the clock is fake
			equal(s, s.read("stock"), first["stock"])
		}
		s.do(s.reader, "DECLARE slow CURSOR FOR SELECT * FROM stock")
		for range 2 {
			<-time.After(postgres.DefaultCursorTimeout - time.Second)
			s.do(s.reader, "FETCH slow")
		}
		s.do(s.reader, "CLOSE slow")
		<-time.After(postgres.DefaultCursorTimeout - time.Second)
		s.do(s.reader, "SELECT 1")
		equal(s, used() > before+10_000, "true")
		<-time.After(2 * time.Second)
		equal(s, used(), fmt.Sprint(before))
		s.fails("SELECT * FROM stock", "72000")
		s.do(s.reader, "COMMIT")
		equal(s, s.readAll()["stock"], first["stock"])
	})
}

// Goal: a snapshot that does not fit the node's memory fails only its query. Method: another connection of the client takes the
// memory, and gives it back.
func TestSnapshotNeedsMemory(t *testing.T) {
	inShop(t, func(s *shop) {
		columns := make([]string, 500)
		for i := range columns {
			columns[i] = fmt.Sprintf("c%d int", i)
		}
		for i := range 20 {
			s.do(s.writer, fmt.Sprintf("CREATE STREAM wide%d (%s) WITH (KAFKA_TOPIC = 'sales')", i, strings.Join(columns, ", ")))
		}
		const count = "SELECT count(*) FROM pg_class"
		other := s.node.Queries.Account("pipe")
		other.Force(s.node.Queries.ClientLimit() - 1<<20)
		s.do(s.reader, count)
		s.do(s.reader, beginRepeatable)
		s.fails(count, "53200")
		other.Release()
		s.do(s.reader, count)
	})
}
