package postgres

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/capturing"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	os.Exit(code)
}

func settings(db *servers.Database, more connect.Config) connect.Config {
	c := connect.Config{
		"database.hostname": "127.0.0.1", "database.port": db.Port, "database.user": db.User, "database.password": servers.DatabasePassword,
		"database.dbname": db.Name, "topic.prefix": "shop", "slot.name": db.Name,
	}
	maps.Copy(c, more)
	return c
}

// captured runs statements in a new database, and has a connector for it that has not begun.
func captured(t *testing.T, sql string, more connect.Config) (*servers.Database, *capturing.Topics) {
	t.Helper()
	db := servers.Postgres(t)
	db.Exec(t, sql)
	task := connecttest.Task(t, Source(), settings(db, more))
	t.Cleanup(func() {
		db.Exec(t, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active AND NOT temporary")
	})
	return db, capturing.NewTopics(t, Source(), task)
}

const orders = "CREATE TABLE orders (id int PRIMARY KEY, note text); INSERT INTO orders VALUES (1, 'a');"

const firstOrder = `orders {"id":1} r {"id":1,"note":"a"}`

// Goal: a table becomes Debezium's records, in the order of commits, and a new column is a new schema.
// Method: each kind of change, two transactions that end in the other order than they began, and a restart between.
func TestChanges(t *testing.T) {
	t.Setenv("PGOPTIONS", "-c no_such_setting=1")
	t.Setenv("PGSSLMODE", "verify-full")
	db, k := captured(t, orders, nil)
	k.Expect(firstOrder)
	early := db.Session(t)
	early.Rows(t, "BEGIN; INSERT INTO orders VALUES (2, '')")
	db.Exec(t, "UPDATE orders SET note = NULL")
	k.Expect(`orders {"id":1} u {"id":1,"note":null}`)
	k.Stop()
	early.Rows(t, "COMMIT; UPDATE orders SET id = 3 WHERE id = 1; ALTER TABLE orders ADD n int; UPDATE orders SET n = 7 WHERE id = 2")
	db.Exec(t, "TRUNCATE orders")
	k.Expect(`orders {"id":2} c {"id":2,"note":""}`, `orders {"id":1} d null`, `orders {"id":1} null`,
		`orders {"id":3} c {"id":3,"note":null}`, `orders {"id":2} u {"id":2,"note":"","n":7}`, `orders null t null`)
	c, _ := change.Of(k.Records[1].Value)
	source := string(data.AppendJSON(nil, c.Source))
	if want := `"snapshot":"false","connector":"postgresql","name":"shop","table":"orders","db":"` + db.Name; !strings.Contains(source, want) {
		t.Errorf("source is %s", source)
	}
	if r := k.Records; r[0].Topic != "shop.public.orders" || r[2].Value.Schema != r[5].Value.Schema || r[5].Value.Schema == r[6].Value.Schema {
		t.Errorf("the topic is %s, or schemas do not change with the columns alone", r[0].Topic)
	}
}

// Goal: crashes within the snapshot, and after it, lose and repeat nothing while writers are busy.
// Method: capturing.Storm, with keys that are compared here and with keys that only the server can compare.
func TestCrashes(t *testing.T) {
	for kind, key := range map[string]func(int) string{"bigint": capturing.NumberKey, "text COLLATE people": capturing.TextKey} {
		t.Run(kind, func(t *testing.T) {
			db, k := captured(t, `DO $$ BEGIN CREATE COLLATION people (provider = icu, locale = 'de');
				EXCEPTION WHEN OTHERS THEN CREATE COLLATION people FROM "C"; END $$;
				CREATE TABLE items (shelf int2 DEFAULT 1, id `+kind+`, version int, PRIMARY KEY (id, shelf))`, nil)
			seed := rand.Uint64()
			k.Storm(capturing.NewLoad(t, db, "items", key, 2000, seed), seed)
		})
	}
}

// Goal: a table without a key is captured with REPLICA IDENTITY FULL, and a snapshot of it that is cut off restarts after a
// truncation. One without that is left as it is.
// Method: a crash after the first of two equal rows; an update of the other table.
func TestTablesWithoutAKey(t *testing.T) {
	db, k := captured(t, "CREATE TABLE heap (n int); ALTER TABLE heap REPLICA IDENTITY FULL; INSERT INTO heap VALUES (1), (1);"+
		"CREATE TABLE plain (n int); INSERT INTO plain VALUES (1)", nil)
	k.Take(1, capturing.Any)
	k.Ack()
	k.Stop()
	const row = `heap null r {"n":1}`
	k.Expect(row, "heap null t null", row, row)
	db.Exec(t, "UPDATE plain SET n = 2; DELETE FROM heap")
	k.Expect("heap null d null", "heap null d null")
	if figures := k.Source.(connect.Measurer).Figures(); figures["left_out_tables"] != 1 || !k.Records[1].Pinned || !k.Records[4].Pinned {
		t.Errorf("the figures are %v, or records without a key are spread", figures)
	}
}

// Goal: tables that come later, or anew, get a snapshot of their own; partitions are one table; any name stays a name.
// Method: a table is made while the connector runs, another is dropped and recreated, and one leaves the settings.
func TestTablesComeAndGo(t *testing.T) {
	db, k := captured(t, orders, connect.Config{"table.poll.interval.ms": "10", "publication.name": `it's "ours"`, "unwrap": "true"})
	k.Expect(`orders {"id":1} {"id":1,"note":"a"}`)
	db.Exec(t, `CREATE TABLE "a""; --" ("k""" int PRIMARY KEY) PARTITION BY HASH ("k""");
		CREATE TABLE part PARTITION OF "a""; --" FOR VALUES WITH (MODULUS 1, REMAINDER 0); INSERT INTO part VALUES (1); COMMIT;
		SELECT pg_logical_emit_message(false, '', '')`)
	k.Expect(`a___-- {"k\"":1} {"k\"":1}`)
	db.Exec(t, "DELETE FROM part")
	k.Expect(`a___-- {"k\"":1} null`)
	k.Stop()
	k.Task.Config["unwrap"], k.Task.Config["table.include.list"] = "false", `public\.ORDERS`
	db.Exec(t, "DROP TABLE orders;"+orders)
	k.Expect("orders null t null", firstOrder)
	k.Must(func() bool { return len(k.Positions) == 5 }) // the log's two, the table's two, and the note that the other table is excluded
	if got := db.Rows(t, "SELECT tablename FROM pg_publication_tables"); len(got) != 1 {
		t.Errorf("published are %v", got)
	}
}

// Goal: a publication that someone else has made is read as it is, by a user with the least privileges, and outlives the
// connector.
// Method: it names columns and rows; the settings leave out another column and deletions.
func TestAnothersPublication(t *testing.T) {
	db, k := captured(t, orders+`INSERT INTO orders VALUES (-1, 'b'); ALTER TABLE orders ADD secret text, ADD pin int;
		CREATE ROLE reader LOGIN REPLICATION PASSWORD '`+servers.DatabasePassword+`'; GRANT SELECT ON orders TO reader`,
		connect.Config{"database.user": "reader", "publication.name": "theirs", "column.exclude.list": `.*\.(pin|id)`, "skipped.operations": "d"})
	t.Cleanup(func() { db.Exec(t, "DROP OWNED BY reader; DROP ROLE reader") })
	if _, err := db.Session(t).Try("CREATE PUBLICATION theirs FOR TABLE orders (id, note, pin) WHERE (id > 0)"); err != nil {
		t.Skipf("this takes PostgreSQL 15: %v", err)
	}
	if problems := check(t.Context(), k.Task); len(problems) > 0 {
		t.Fatal(problems)
	}
	k.Expect(firstOrder)
	db.Exec(t, "DELETE FROM orders; INSERT INTO orders VALUES (-2), (2)")
	k.Expect(`orders {"id":2} c {"id":2,"note":null}`)
	k.Stop()
	if err := forget(t.Context(), k.Task); err != nil || left(t, db) != "0 1" {
		t.Errorf("slots and publications: %s, %v", left(t, db), err)
	}
}

// left counts slots and publications.
func left(t *testing.T, db *servers.Database) string {
	t.Helper()
	return strings.Join(db.Rows(t, "SELECT count(*), (SELECT count(*) FROM pg_publication) FROM pg_replication_slots "+
		"WHERE database = current_database() AND NOT temporary")[0], " ")
}

// Goal: a long value that an update leaves alone is in its record all the same, or marked.
// Method: values stored outside the row, with REPLICA IDENTITY FULL, read again from the table, and with that turned off.
func TestUnchangedLongValues(t *testing.T) {
	db, k := captured(t, "CREATE TABLE docs (id text PRIMARY KEY, n int, body text); ALTER TABLE docs ALTER body SET STORAGE EXTERNAL;"+
		"INSERT INTO docs VALUES ('a', 0, repeat('x', 9000))", nil)
	k.Next(1)
	update := func(n int, body string) {
		t.Helper()
		db.Exec(t, fmt.Sprint("UPDATE docs SET n = ", n))
		k.Expect(fmt.Sprintf(`docs {"id":"a"} u {"id":"a","n":%d,"body":"%s"}`, n, body))
	}
	update(1, strings.Repeat("x", 9000))
	k.Stop()
	k.Task.Config["reselect.unavailable.values"] = "false"
	update(2, change.Unavailable)
	db.Exec(t, "ALTER TABLE docs REPLICA IDENTITY FULL")
	update(3, strings.Repeat("x", 9000))
}

// Goal: the slot follows the log while its tables are quiet, but never passes what is acknowledged; the connector outlives a
// crash of the server; a large transaction comes in parts, and continues in its middle.
// Method: writes to another table; then 20,000 rows in one transaction, with the server killed after the first 6,000.
func TestSlotAndServer(t *testing.T) {
	db, k := captured(t, orders+"CREATE TABLE other (n int)", connect.Config{"table.include.list": "public.orders"})
	k.Expect(firstOrder)
	s := db.Session(t)
	end := s.Rows(t, "INSERT INTO other VALUES (1); COMMIT; SELECT pg_current_wal_flush_lsn()")[0][0]
	passed := func(at string) bool {
		return s.Rows(t, "SELECT confirmed_flush_lsn >= '"+at+"' FROM pg_replication_slots WHERE slot_name = current_database()")[0][0] == "t"
	}
	k.Must(func() bool { return passed(end) })
	end = s.Rows(t, "INSERT INTO orders SELECT generate_series(2, 20001); COMMIT; SELECT pg_current_wal_flush_lsn()")[0][0]
	k.Take(6000, capturing.Any)
	if k.Ack(); passed(end) {
		t.Fatal("the slot has passed a transaction of which a part is acknowledged")
	}
	if batch, _ := k.Source.Read(t.Context()); len(batch) > 6000 {
		t.Errorf("%d records have gathered", len(batch))
	}
	db.Stop()
	if k.Stop(); errors.Is(k.Fails(), connect.ErrFatal) {
		t.Fatal("a server that is away is fatal")
	}
	db.Again(t)
	for i, r := range k.Next(20000) {
		if id, _ := r.Key.Field("id"); id.Tree != int32(i+2) {
			t.Fatalf("record %d has the key %v", i, id.Tree)
		}
	}
}

// Goal: where changes may be missing the task fails and says what to do.
// Method: offsets of another system or of the future; a slot that is moved, invalid or gone; a publication that is gone.
func TestLossIsFatal(t *testing.T) {
	db, k := captured(t, orders, nil)
	k.Expect(firstOrder)
	k.Stop()
	right := k.Positions["log"]
	fatal := func(word string) {
		t.Helper()
		if err := k.Fails(); !errors.Is(err, connect.ErrFatal) || !strings.Contains(err.Error(), word) {
			t.Errorf("want a fatal error with %q: %v", word, err)
		}
		k.Positions["log"] = right
	}
	k.Positions["log"] = connect.Position{Where: "log", At: right.At, Note: "4711"}
	fatal("4711")
	k.Positions["log"] = connect.Position{Where: "log", At: connect.Mark{1 << 60}, Note: right.Note}
	fatal("restore")
	db.Exec(t, "DROP PUBLICATION "+db.Name)
	fatal("publication")
	s := db.Session(t)
	eventually := func(sql string) {
		t.Helper()
		harness.Await(t, time.Minute, func() bool { rows, _ := s.Try(sql); return len(rows) > 0 }, "%s", sql)
	}
	eventually("SELECT pg_replication_slot_advance(current_database(), pg_current_wal_lsn())")
	fatal("ahead")
	s.Rows(t, "ALTER SYSTEM SET max_slot_wal_keep_size = 0")
	s.Rows(t, "SELECT pg_reload_conf()")
	eventually("INSERT INTO orders SELECT max(id) + 1 FROM orders; SELECT FROM pg_switch_wal() s WHERE s IS NULL; CHECKPOINT;" +
		"SELECT 1 FROM pg_replication_slots WHERE slot_name = current_database() AND wal_status = 'lost'")
	s.Rows(t, "ALTER SYSTEM RESET max_slot_wal_keep_size")
	s.Rows(t, "SELECT pg_reload_conf()")
	fatal("given up")
	if err := forget(t.Context(), k.Task); err != nil {
		t.Fatal(err)
	}
	fatal("is gone")
}

// Goal: Check and a preview leave nothing behind, Check blames the right setting and shows no password, and Forget takes all away.
// Method: wrong settings one by one; slots and publications are counted.
func TestCheckPreviewAndForget(t *testing.T) {
	db, k := captured(t, orders+"CREATE TABLE heap (n int); CREATE ROLE guest LOGIN PASSWORD '"+servers.DatabasePassword+"';"+
		"CREATE PUBLICATION theirs FOR TABLE orders", connect.Config{"table.include.list": "public.orders"})
	defer db.Exec(t, "DROP ROLE guest")
	for want, wrong := range map[string]connect.Config{
		"database.password: ":               {"database.password": "wrong-sesame"},
		"database.dbname: ":                 {"database.dbname": "none"},
		"database.hostname: ":               {"database.sslmode": "require"},
		"database.user: may not make":       {"database.user": "guest"},
		"database.user: may not replicate":  {"database.user": "guest", "publication.name": "theirs"},
		"may not be read":                   {"database.user": "guest", "publication.name": "theirs"},
		`"public.heap" has no key`:          {},
		`no table matches "orders"`:         {"table.include.list": "orders"},
		"is not in the publication":         {"table.include.list": "public.heap", "publication.name": "theirs"},
		"publication.name: there is no pub": {"publication.autocreate.mode": "disabled"},
	} {
		got := fmt.Sprint(check(t.Context(), connecttest.Task(t, Source(), settings(db, wrong))))
		if !strings.Contains(got, want) || strings.Contains(got, "sesame") {
			t.Errorf("want %q: %s", want, got)
		}
	}
	preview := k.Task
	preview.Preview = true
	r := connecttest.Read(t, Source(), preview, nil)
	got := r.Next(5)
	if _, err := r.Read(t.Context()); len(got) != 1 || capturing.Show(got[0]) != firstOrder || err != io.EOF || left(t, db) != "0 1" {
		t.Fatalf("a preview has %d records, ends with %v and leaves %s", len(got), err, left(t, db))
	}
	k.Expect(firstOrder)
	k.Stop()
	if before, err := left(t, db), forget(t.Context(), k.Task); before != "1 2" || err != nil || left(t, db) != "0 1" {
		t.Errorf("slots and publications: %s, then %s: %v", before, left(t, db), err)
	}
}

// Goal: settings that cannot work are rejected by name, and each connector has a slot of its own.
// Method: one wrong setting at a time; names that differ only in what a slot cannot have.
func TestSettings(t *testing.T) {
	for key, wrong := range map[string]string{
		"slot.name": "Orders", "publication.name": strings.Repeat("p", 64), "table.include.list": "a)|(b", "topic.prefix": "a b",
		"skipped.operations": "r", "database.hostname": "/run/postgresql", "database.user": "a\x00options", "plugin.name": "wal2json",
	} {
		c := settings(&servers.Database{Server: &servers.Server{Port: "5432"}, Name: "shop", User: "u"}, connect.Config{key: wrong})
		connecttest.Blames(t, Source(), c, key)
	}
	seen := map[string]bool{}
	for _, name := range []string{"a_b", "a-b", "A_b", strings.Repeat("n", 99), strings.Repeat("n", 98)} {
		if slot := slotOf(name); seen[slot] || len(validate(connect.Config{"slot.name": slot})) > 0 {
			t.Errorf("%s has the slot %s", name, slot)
		}
		seen[slotOf(name)] = true
	}
}

// Goal: the snapshot and the log come over TLS, each mode checks what it says, and a password is the settings' or none.
// Method: a certificate for 127.0.0.1, which a second name leads to; the right password in the environment and the home folder.
func TestTLSAndPasswords(t *testing.T) {
	db, k := captured(t, orders, connect.Config{"database.sslmode": "verify-full"})
	ca := db.WithTLS(t)
	k.Task.Config["tls.ca"] = ca
	k.Expect(firstOrder)
	db.Exec(t, "INSERT INTO orders VALUES (2, 'b')")
	k.Expect(`orders {"id":2} c {"id":2,"note":"b"}`)
	k.Stop()
	servers.OfferPassword(t)
	for _, c := range []struct{ key, mode, host, ca, password string }{
		{"", "require", "localhost", "", servers.DatabasePassword},
		{"", "verify-ca", "localhost", ca, servers.DatabasePassword},
		{"database.hostname", "verify-ca", "127.0.0.1", "", servers.DatabasePassword},
		{"database.hostname", "verify-full", "localhost", ca, servers.DatabasePassword},
		{"database.password", "prefer", "127.0.0.1", "", ""},
	} {
		wrong := connect.Config{"database.sslmode": c.mode, "database.hostname": c.host, "tls.ca": c.ca, "database.password": c.password}
		connecttest.Blames(t, Source(), settings(db, wrong), c.key)
	}
}
