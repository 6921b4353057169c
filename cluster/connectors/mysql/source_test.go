package mysql

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/tests/capturing"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	os.Exit(code)
}

func settings(db *servers.Database, more connect.Config) connect.Config {
	c := connect.Config{
		"database.hostname": "127.0.0.1", "database.port": db.Port, "database.user": db.User, "database.password": servers.DatabasePassword,
		"database.include.list": db.Name, "topic.prefix": "shop",
	}
	maps.Copy(c, more)
	return c
}

// captured runs statements in a new database, and has a connector for it that has not begun.
func captured(t *testing.T, sql string, more connect.Config) (*servers.Database, *capturing.Topics) {
	t.Helper()
	db := servers.MariaDB(t)
	db.Exec(t, sql)
	return db, capturing.NewTopics(t, Source(), connecttest.Task(t, Source(), settings(db, more)))
}

const orders = "CREATE TABLE orders (id int PRIMARY KEY, note text); INSERT INTO orders VALUES (1, 'a');"

const firstOrder = `orders {"id":1} r {"id":1,"note":"a"}`

// Goal: a table becomes Debezium's records in the order of commits, over a new file of the log, a crash of the server, and DDL.
// Method: each kind of change, two transactions that end in the other order than they began, and a table that comes later.
func TestChanges(t *testing.T) {
	db, k := captured(t, orders, nil)
	k.Expect(firstOrder)
	early := db.Session(t)
	early.Rows(t, "BEGIN; INSERT INTO orders VALUES (2, ''); SAVEPOINT s; INSERT INTO orders VALUES (9, ''); ROLLBACK TO s")
	db.Exec(t, "UPDATE orders SET note = NULL WHERE id = 1")
	k.Expect(`orders {"id":1} u {"id":1,"note":null}`)
	k.Stop()
	early.Rows(t, "COMMIT; FLUSH BINARY LOGS; UPDATE orders SET id = 3 WHERE id = 1; ALTER TABLE orders ADD n int;"+
		"UPDATE orders SET n = 7 WHERE id = 2; TRUNCATE /* all */ `orders`; FLUSH ENGINE LOGS")
	db.Stop()
	db.Again(t)
	k.Expect(`orders {"id":2} c {"id":2,"note":""}`, `orders {"id":1} d null`, `orders {"id":1} null`,
		`orders {"id":3} c {"id":3,"note":null}`, `orders {"id":2} u {"id":2,"note":"","n":7}`, `orders null t null`)
	if r := k.Records; r[0].Topic != "shop."+db.Name+".orders" || r[2].Value.Schema != r[5].Value.Schema {
		t.Errorf("the topic is %s, or schemas change while the columns do not", r[0].Topic)
	}
	db.Exec(t, "CREATE TABLE `a``; b` (n int NOT NULL UNIQUE) SELECT 1 n")
	k.Expect(`a___b {"n":1} r {"n":1}`)
	db.Exec(t, "XA START 'x'; INSERT INTO `a``; b` VALUES (2); XA END 'x'; XA PREPARE 'x'; XA COMMIT 'x';"+
		"INSERT INTO orders VALUES (4, '', 0); SET binlog_row_image = MINIMAL; UPDATE orders SET n = 1;"+
		"SET binlog_format = STATEMENT; DELETE FROM orders; TRUNCATE TABLE "+db.Name+" . `a``; b`")
	k.Expect(`a___b {"n":2} c {"n":2}`, `orders {"id":4} c {"id":4,"note":"","n":0}`, "bad: "+errPartial.Error(), "a___b null t null")
	if figures := k.Source.(connect.Measurer).Figures(); figures["unread_statements"] != 1 {
		t.Errorf("the figures are %v", figures)
	}
}

// Goal: crashes within the snapshot, and after it, lose and repeat nothing while writers are busy.
// Method: capturing.Storm, with keys that are compared here and with keys that only the server can compare.
func TestCrashes(t *testing.T) {
	for kind, key := range map[string]func(int) string{"bigint": capturing.NumberKey, "varchar(20) CHARACTER SET latin1": capturing.TextKey} {
		t.Run(kind, func(t *testing.T) {
			db, k := captured(t, "CREATE TABLE items (shelf enum('b', 'a') DEFAULT 'a', id "+kind+", version int, PRIMARY KEY (id, shelf))", nil)
			seed := rand.Uint64()
			k.Storm(capturing.NewLoad(t, db, "items", key, 2000, seed), seed)
		})
	}
}

type typeCase struct {
	kind, value, want string
	other             string // a second value, where the type can be a key
}

// typesOf leaves out MariaDB's own where the program of that name is MySQL.
func typesOf(t *testing.T, db *servers.Database) []typeCase {
	if !strings.Contains(db.Rows(t, "SELECT version()")[0][0], "MariaDB") {
		return slices.DeleteFunc(slices.Clone(typeCases), func(c typeCase) bool { return fixed[c.kind] > 0 || c.kind == "year(2)" })
	}
	return typeCases
}

var typeCases = []typeCase{
	{"tinyint unsigned", "255", "int16 255", "9"}, {"smallint unsigned zerofill", "7", "int32 7", ""}, {"mediumint", "-5", "int32 -5", "-10"},
	{"year", "2024", "int32 2024", "1999"}, {"int unsigned", "4294967295", "int64 4294967295", ""},
	{"bigint unsigned", "18446744073709551615", "Decimal 18446744073709551615", "18446744073709551614"},
	{"decimal(6,2)", "-10.5", "Decimal -10.50", "-9"}, {"decimal(6,2) zerofill", "0.5", "Decimal 0.50", ""},
	{"float", "1.2345678", "float32 1.2345678", "10"}, {"double", "1e300", "float64 1e+300", "2"}, {"bit", "1", "boolean true", ""},
	{"bit(64)", "~1", "bytes [255 255 255 255 255 255 255 254]", "2"}, {"bit(9)", "257", "bytes [1 1]", ""},
	{"date", "'1969-12-31'", "Date -1", "'2000-01-01'"}, {"date", "'0000-00-00'", "Date <nil>", ""},
	{"datetime", "'2024-00-01'", "MicroTimestamp <nil>", ""}, {"timestamp NULL", "0", "ZonedTimestamp <nil>", ""},
	{"datetime(3)", "'1970-01-01 00:00:01.5'", "MicroTimestamp 1500000", "'1970-01-01 00:00:01'"},
	{"timestamp(2)", "'2024-02-29 01:00:00.25'", "ZonedTimestamp 2024-02-28T23:00:00.25Z", "'2001-01-01'"},
	{"time(1)", "'-838:00:00.5'", "MicroTime -3016800500000", "'-1:00'"}, {"char(100)", "'😀 '", "string 😀", "'a'"},
	{"varchar(9) CHARACTER SET latin1", "'€é'", "string €é", "'Z'"}, {"text CHARACTER SET cp1251", "'да'", "string да", ""},
	{"char(4) CHARACTER SET utf16", "'é'", "string é", "'Z'"}, {"tinytext CHARACTER SET sjis", "'日本'", "string 日本", ""},
	{"binary(3)", "x'01'", "bytes [1 0 0]", "x'ff'"}, {"blob", "''", "bytes []", ""},
	{"enum('z','é') CHARACTER SET latin1", "'é'", "string é", "'z'"}, {"set('c','b','a')", "'a,c'", "string c,a", "'b'"},
	{"json", `'{"a":[1.5,"é"]}'`, `Json {"a":[1.5,"é"]}`, ""}, {"point", "NULL", "bytes <nil>", ""},
	{"uuid", "'123e4567-e89b-12d3-a456-426655440000'", "Uuid 123e4567-e89b-12d3-a456-426655440000", "'f23e4567-e89b-12d3-a456-026655440000'"},
	{"inet6", "'2001:db8::'", "string 2001:db8::", "'::1'"},
	{"year(2)", "20", "int32 2020", "1920"}, {"year(2)", "'0000'", "int32 0", ""},
}

const lenient = "SET sql_mode = '', time_zone = '+02:00';"

// Goal: each type has its logical type and its value, the same from a snapshot as from the log.
// Method: one row of all is there before the connector, and is inserted again after it.
func TestTypes(t *testing.T) {
	db, k := captured(t, "SELECT 1", connect.Config{"unwrap": "true"})
	cases, columns, values := typesOf(t, db), "", ""
	for i, c := range cases {
		columns, values = fmt.Sprintf("%s, c%d %s", columns, i, c.kind), values+", "+c.value
	}
	db.Exec(t, lenient+"CREATE TABLE every (id int PRIMARY KEY"+columns+"); INSERT INTO every VALUES (1"+values+")")
	k.Next(1)
	db.Exec(t, lenient+"INSERT INTO every VALUES (2"+values+")")
	k.Next(1)
	for n, r := range k.Records {
		for i, c := range cases {
			v, ok := r.Value.Field(fmt.Sprint("c", i))
			if !ok {
				t.Fatal(r.Bad)
			}
			kind := v.Schema.Type.String()
			if name := v.Schema.Name; name != "" {
				kind = name[strings.LastIndexByte(name, '.')+1:]
			}
			if got := fmt.Sprintf("%s %v", kind, v.Tree); got != c.want {
				t.Errorf("record %d: %s %s is %q, want %q", n, c.kind, c.value, got, c.want)
			}
		}
	}
	if !reflect.DeepEqual(k.Records[0].Value.Schema, k.Records[1].Value.Schema) {
		t.Error("the snapshot and the log have different schemas")
	}
}

// Goal: for a key of each type, a scan continues after a row, and Within agrees with its order.
// Method: two rows; each key is compared with each, and a scan after the first has the second alone.
func TestKeysOfEachType(t *testing.T) {
	db, k := captured(t, "SELECT 1", nil)
	s := db.Session(t)
	var names []capture.Name
	for i, c := range typesOf(t, db) {
		if c.other != "" {
			const sql = lenient + "CREATE TABLE t%d (k %s PRIMARY KEY); INSERT INTO t%[1]d VALUES (%[3]s), (%s)"
			s.Rows(t, fmt.Sprintf(sql, i, c.kind, c.value, c.other))
			names = append(names, capture.Name{Space: db.Name, Table: fmt.Sprint("t", i)})
		}
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	d := newDatabase(k.Task)
	defer d.Close()
	must(d.Connect(t.Context(), nil))
	v, err := d.View(t.Context(), names)
	must(err)
	defer v.Close()
	for _, name := range names {
		table, err := v.Table(t.Context(), name)
		must(err)
		var keys []capture.Row
		keep := func(r capture.Row) error { keys = append(keys, capture.Row{[]byte(string(r[0]))}); return nil }
		must(v.Scan(t.Context(), table, nil, keep))
		if must(v.Scan(t.Context(), table, keys[0], keep)); len(keys) != 3 || !reflect.DeepEqual(keys[1], keys[2]) {
			t.Fatalf("%s: the scans have %q", table.Collation, keys)
		}
		for i := range 4 {
			if within, err := v.Within(t.Context(), table, keys[i/2], keys[i%2]); err != nil || within != (i/2 <= i%2) {
				t.Errorf("%s: %q is within %q: %v, %v", table.Collation, keys[i/2], keys[i%2], within, err)
			}
		}
	}
}

// Goal: where changes may be missing the task fails and says what to do.
// Method: offsets of another server; then the log is purged after the connector.
func TestLossIsFatal(t *testing.T) {
	db, k := captured(t, orders, connect.Config{"snapshot.mode": "no_data"})
	k.Must(func() bool { return len(k.Positions) > 0 })
	db.Exec(t, "DELETE FROM orders")
	k.Expect(`orders {"id":1} d null`, `orders {"id":1} null`)
	k.Stop()
	right := k.Positions["log"]
	fatal := func(word string) {
		t.Helper()
		if err := k.Fails(); !errors.Is(err, connect.ErrFatal) || !strings.Contains(err.Error(), word) {
			t.Errorf("want a fatal error with %q: %v", word, err)
		}
	}
	for _, note := range []string{"mariadb 7-1-1", "gtids 3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5", "file other binlog.000001"} {
		k.Positions["log"] = connect.Position{Where: "log", At: right.At, Note: note}
		fatal("another")
	}
	k.Positions["log"] = right
	s := db.Session(t)
	s.Rows(t, "INSERT INTO orders VALUES (2, 'lost'); FLUSH BINARY LOGS")
	harness.Await(t, time.Minute, func() bool {
		files := s.Rows(t, "FLUSH BINARY LOGS; SHOW BINARY LOGS")
		return len(s.Rows(t, "PURGE BINARY LOGS TO '"+files[len(files)-1][0]+"'; SHOW BINARY LOGS")) <= 2
	}, "the log to be purged")
	fatal("purged")
}

// Goal: Check blames the right setting, the privileges that the page names are enough, and a preview shows rows.
// Method: a user gets privileges one by one; a setting of the server and a table that will not do.
func TestCheckAndPreview(t *testing.T) {
	db, k := captured(t, orders+"CREATE USER guest IDENTIFIED BY '"+servers.DatabasePassword+"'; GRANT SELECT, LOCK TABLES ON * TO guest",
		connect.Config{"database.user": "guest"})
	defer db.Exec(t, "DROP USER guest")
	blames := func(key string, wrong connect.Config) {
		t.Helper()
		connecttest.Blames(t, Source(), settings(db, wrong), key)
	}
	blames("database.password", connect.Config{"database.password": "wrong-sesame"})
	blames("database.hostname", connect.Config{"database.ssl.mode": "verify_identity"})
	blames("table.include.list", connect.Config{"table.include.list": "orders"})
	blames("database.user", connect.Config{"database.user": "guest"})
	db.Exec(t, "GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO guest; SET GLOBAL binlog_row_metadata = MINIMAL")
	blames("database.hostname", nil)
	db.Exec(t, "SET GLOBAL binlog_row_metadata = FULL")
	k.Expect(firstOrder)
	blames("", connect.Config{"database.user": "guest"})
	db.Exec(t, "CREATE TABLE loose (n int) ENGINE MyISAM; INSERT INTO loose VALUES (1); DELETE FROM orders WHERE id = 2;"+
		"UPDATE orders SET note = 'b'")
	k.Expect(`orders {"id":1} u {"id":1,"note":"b"}`)
	blames("table.include.list", nil)
	preview := k.Task
	preview.Preview = true
	if got := connecttest.Read(t, Source(), preview, nil).Next(5); len(got) != 1 {
		t.Errorf("a preview has %d records", len(got))
	}
}

// Goal: places of each kind are read back and count transactions; the table of a truncation is found however it is written.
// Method: a table of places; seeded random names, quoted and spaced in random ways.
func TestPlacesAndStatements(t *testing.T) {
	const server = "3e11fa47-71ca-11e1-9e33-c80aa9429562"
	for note, at := range map[string]uint64{
		"mariadb ": 0, "mariadb 0-1-5,2-7-10": 15, "gtids ": 0, "gtids " + server + ":1-5:8": 6,
		"file " + server + " a.b.000003": 3<<offsetBits | 4,
	} {
		if p, err := parseLogPosition(capture.Point{At: at, Note: note}); err != nil || p.point() != (capture.Point{At: at, Note: note}) {
			t.Errorf("%q is read as %v: %v", note, p, err)
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	name := func() string { return pick("a", "TABLE", "`", `"`, ".", " ", "/*", "ä") + pick("", "`", "#") }
	for range 1000 {
		want, space := capture.Name{Space: name(), Table: name()}, pick(" ", "\n", "/* . */", " -- x\n", "#\n")
		sql := space + "truncate" + space + pick("", "table"+space) + quote(want.Space) + pick("", space) + "." + capture.Quote(want.Table, `"`)
		if got := truncated(sql+pick("", ";", " NOWAIT"), "other"); got != want {
			t.Fatalf("%q truncates %q", sql, got)
		}
	}
}

// Goal: the snapshot and the log come over TLS, and each mode checks what it says.
// Method: a certificate for 127.0.0.1, which a second name leads to.
func TestTLS(t *testing.T) {
	db, k := captured(t, orders, connect.Config{"database.ssl.mode": "verify_identity"})
	ca := db.WithTLS(t)
	k.Task.Config["tls.ca"] = ca
	k.Expect(firstOrder)
	db.Exec(t, "INSERT INTO orders VALUES (2, 'b')")
	k.Expect(`orders {"id":2} c {"id":2,"note":"b"}`)
	k.Stop()
	for _, c := range []struct{ key, mode, host, ca string }{
		{"", "required", "localhost", ""}, {"", "verify_ca", "localhost", ca},
		{"database.hostname", "verify_ca", "127.0.0.1", ""}, {"database.hostname", "verify_identity", "localhost", ca},
	} {
		more := connect.Config{"database.ssl.mode": c.mode, "database.hostname": c.host, "tls.ca": c.ca}
		connecttest.Blames(t, Source(), settings(db, more), c.key)
	}
}

// Goal: changes that the server has logged and then undone do not pass in silence.
// Method: a temporary table keeps a transaction in the log that is rolled back; one of them has no captured change.
func TestLoggedRollbackIsTold(t *testing.T) {
	db, k := captured(t, orders+"CREATE TABLE other (n int)", connect.Config{"table.exclude.list": ".*other"})
	var log strings.Builder
	k.Task.Logger = slog.New(slog.NewTextHandler(&log, nil))
	k.Expect(firstOrder)
	db.Exec(t, "BEGIN; INSERT INTO orders VALUES (2, ''); CREATE TEMPORARY TABLE a (n int); ROLLBACK;"+
		"BEGIN; INSERT INTO other VALUES (1); CREATE TEMPORARY TABLE b (n int); ROLLBACK; INSERT INTO orders VALUES (3, '')")
	k.Expect(`orders {"id":2} c {"id":2,"note":""}`, `orders {"id":3} c {"id":3,"note":""}`)
	if k.Stop(); strings.Count(log.String(), "rolled back") != 1 {
		t.Errorf("the log has: %s", &log)
	}
}
