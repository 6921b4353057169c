//go:build integration

package connect

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/servers"
)

// validate returns what the node says about settings: problems, warnings and notes.
func (w *world) validate(t *testing.T, c settings) (problems, warnings, notes string) {
	t.Helper()
	status, answer := w.call("PUT", "/connector-plugins/"+c["connector.class"]+"/config/validate", c)
	var v report.Validation
	if err := json.Unmarshal(answer, &v); err != nil || status != http.StatusOK {
		t.Fatalf("%d %s", status, answer)
	}
	for _, setting := range v.Configs {
		for _, text := range setting.Value.Errors {
			problems += setting.Value.Name + ": " + text + "\n"
		}
	}
	return problems, strings.Join(v.Warnings, "\n"), strings.Join(v.Notes, "\n")
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is not in %q", part, text)
		}
	}
}

// Goal: Debezium's settings that shape records do so in the snapshot and in the log, and the others are noted or rejected.
// Method: one file with all of them under Debezium's class names, on each system; one row from before the connector starts, and
// one from after.
func TestDebeziumSettings(t *testing.T) {
	w := newWorld(t)
	for _, s := range onBoth {
		t.Run(s.name, func(t *testing.T) {
			p := w.newPipeline(t, s, s.database(t))
			class, moment, binary := "io.debezium.connector.mysql.MySqlConnector", "datetime(6)", "blob"
			if s.postgres {
				class, moment, binary = "io.debezium.connector.postgresql.PostgresConnector", "timestamp", "bytea"
			}
			const row = "INSERT INTO t VALUES (%d, 'k', 1.50, '2024-01-31 10:15:00.123456', 'a', 'secret', 'secret', 'äbcdef')"
			p.from.Exec(t, "CREATE TABLE t (id int PRIMARY KEY, code varchar(9), price numeric(6,2), at "+moment+", raw "+binary+
				", pin text, mail varchar(12), note text);"+fmt.Sprintf(row, 1))
			prefix := p.source["topic.prefix"]
			c := p.source.with("connector.class=" + class + ` topic.prefix= database.server.name=` + prefix + ` table.whitelist=.*\.t unwrap=true
				schema.history.internal.kafka.topic=history decimal.handling.mode=string time.precision.mode=connect binary.handling.mode=hex
				message.key.columns=.*\.t:code column.mask.with.3.chars=.*\.pin column.mask.hash.v2.SHA-256.with.salt.s=.*\.mail
				column.truncate.to.2.chars=.*\.note heartbeat.interval.ms=100 topic.creation.groups=one topic.creation.one.include=.*\.t
				topic.creation.one.partitions=1`)
			problems, _, notes := w.validate(t, c)
			if contains(t, notes, "schema.history.internal.kafka.topic: is not needed"); problems != "" {
				t.Fatal(problems)
			}
			problems, warnings, _ := w.validate(t, c.with("value.converter=avro value.converter.schema.registry.url=http://registry.example"))
			if contains(t, warnings, "this cluster's registry"); problems != "" {
				t.Error(problems)
			}
			problems, _, _ = w.validate(t, c.with("provide.transaction.metadata=true column.mask.hash.MD5.with.salt.s=x"))
			contains(t, problems, "provide.transaction.metadata: is not supported", "column.mask.hash.v2.")
			w.create(t, c)
			topic := prefix + "." + p.space + ".t"
			w.records(t, topic, 1)
			p.from.Exec(t, fmt.Sprintf(row, 2))
			for i, r := range w.records(t, topic, 2) {
				want := fmt.Sprintf(`{"code":"k"} {"id":%d,"code":"k","price":"1.50","at":"2024-01-31T10:15:00.123Z","raw":"61","pin":"***",`+
					`"mail":"%.6x","note":"äb"} 0`, i+1, sha256.Sum256([]byte("ssecret")))
				if got := fmt.Sprintf("%s %s %d", r.Key, r.Value, r.Partition); got != want {
					t.Errorf("got  %s\nwant %s", got, want)
				}
			}
			contains(t, string(w.records(t, "__debezium-heartbeat."+prefix, 2)[0].Value), `{"ts_ms":`)
		})
	}
}

// Goal: validate finds what would make a capture incomplete, and grants on columns are enough.
// Method: a publication without updates; a user who may read two of three columns; a cascading key.
func TestValidateOfCapture(t *testing.T) {
	w := newWorld(t)
	p := w.newPipeline(t, postgres, servers.Postgres(t))
	p.from.Exec(t, `CREATE TABLE t (id int PRIMARY KEY, v text, pin int); INSERT INTO t VALUES (1, 'a', 1);
		CREATE ROLE capture LOGIN REPLICATION PASSWORD '`+servers.DatabasePassword+`'; GRANT SELECT (id, v) ON t TO capture;
		CREATE PUBLICATION inserts FOR TABLE t WITH (publish = 'insert'); CREATE PUBLICATION whole FOR TABLE t;
		CREATE PUBLICATION part FOR TABLE t (id, v)`)
	problems, _, _ := w.validate(t, p.source.with("publication.name=inserts"))
	contains(t, problems, "does not publish update, delete, truncate")
	problems, _, _ = w.validate(t, p.source.with("publication.name=whole database.user=capture"))
	contains(t, problems, `may not read, ["pin"]`)
	for _, way := range []string{"publication.name=part", `publication.name=whole column.exclude.list=.*\.pin`} {
		t.Run(way, func(t *testing.T) {
			granted := w.newPipeline(t, postgres, p.from)
			granted.source = granted.source.with("database.user=capture " + way)
			if problems, _, _ = w.validate(t, granted.source); problems != "" {
				t.Fatal(problems)
			}
			granted.begin()
			granted.awaitEqual("id, v FROM t")
		})
	}

	p = w.newPipeline(t, mariadb, servers.MariaDB(t))
	p.from.Exec(t, fmt.Sprintf(family, "ON DELETE CASCADE")+"; CREATE USER reader IDENTIFIED BY '"+servers.DatabasePassword+
		"'; GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO reader; GRANT SELECT ON "+p.from.Name+".* TO reader")
	for _, user := range []string{p.from.User, "reader"} {
		problems, warnings, _ := w.validate(t, p.source.with("database.user="+user))
		if contains(t, warnings, `.t" has a foreign key`, "cascades"); problems != "" {
			t.Error(problems)
		}
	}
}

// Goal: under Confluent's class name each default that differs is warned of, and with defaults=confluent nothing is deleted, overwritten
// or altered. Method: a tombstone, a row with a known key and a new field, and a new row.
func TestConfluentDefaults(t *testing.T) {
	w, db := newWorld(t), servers.Postgres(t)
	db.Exec(t, "CREATE TABLE cf (id int PRIMARY KEY, v text); INSERT INTO cf VALUES (1, 'a'), (2, 'b')")
	send, flush := w.feed(t, "cf")
	send([]byte(`{"id":1}`), nil)
	send([]byte(`{"id":2}`), []byte(`{"id":2,"v":"over"}`))
	send([]byte(`{"id":2}`), []byte(`{"id":4,"v":"over","extra":"x"}`))
	send([]byte(`{"id":3}`), []byte(`{"id":3,"v":"c"}`))
	flush()
	c := settings{"name": "cf", "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "connection.url": db.URL(), "topics": "cf"}
	differing := []string{"delete.enabled: is not set", "insert.mode: is not set", "auto.evolve: is not set"}
	_, warnings, notes := w.validate(t, c.with("batch.size=500"))
	contains(t, warnings+notes, append(differing, "batch.size: is not needed")...)
	_, created := w.call("POST", "/connectors", report.Create{Name: "cf", Config: c, InitialState: report.Stopped})
	contains(t, string(created), differing...)
	contains(t, strings.Join(w.status("cf").Warnings, "\n"), differing...)

	w.call("PUT", "/connectors/cf/config", c.with("defaults=confluent"))
	w.call("PUT", "/connectors/cf/resume", nil)
	await(t, func() bool {
		tasks := w.status("cf").Tasks
		return len(tasks) == 1 && tasks[0].Records+tasks[0].DeadLetters == 4
	}, "all records")
	if got := fmt.Sprint(db.Rows(t, "SELECT * FROM cf ORDER BY id"), w.status("cf").Warnings); got != "[[1 a] [2 b] [3 c]] []" {
		t.Error(got)
	}
}

// Goal: the results of SQL go into tables with their keys and types, and a compacted topic without a key that names columns is
// rejected.
// Method: a stream, a table by one key, and a windowed one by two, beside what PostgreSQL computes of the stream's copy.
func TestResultsOfSQL(t *testing.T) {
	w, db := newWorld(t), servers.Postgres(t)
	send, flush := w.feed(t, "sales")
	for i := range 300 {
		send(nil, fmt.Appendf(nil, `{"shop":%d,"item":"i%d","price":%d.15,"at":"2026-01-01T%02d:00:00.5"}`, i%19, i%3, i, i/30))
	}
	flush()
	if status, answer := w.call("POST", "/ksql", map[string]string{"ksql": `
		CREATE STREAM sales (shop BIGINT, item VARCHAR, price DECIMAL(8,2), at TIMESTAMP) WITH (TIMESTAMP = 'at');
		CREATE STREAM sold AS SELECT * FROM sales PARTITION BY shop;
		CREATE TABLE totals AS SELECT shop, SUM(price) AS total, MAX(at) AS latest FROM sales GROUP BY shop;
		CREATE TABLE hours AS SELECT shop, item, COUNT(*) AS n FROM sales WINDOW TUMBLING (SIZE 2 HOURS, GRACE PERIOD 1 DAY)
			GROUP BY shop, item;
		CREATE MATERIALIZED VIEW gains AS SELECT price * 2 - 300 AS gain, '[1]'::jsonb AS doc, INTERVAL '1 day' AS wait FROM sales;`,
	}); status != http.StatusOK {
		t.Fatalf("%d %s", status, answer)
	}
	c := settings{"name": "out", "connector.class": "sql-sink", "connection.url": db.URL(), "topics": "sold,totals,hours,gains"}
	w.create(t, c)
	session := db.Session(t)
	for got, want := range map[string]string{
		"SELECT count(*), sum(price), max(at) FROM sold": "SELECT 300, 44895.00, timestamp '2026-01-01 09:00:00.5'",
		"SELECT gain, doc, wait FROM gains":              "SELECT price * 2 - 300, '[1]', '1 day' FROM sold",
		"SELECT shop, total, latest FROM totals":         "SELECT shop, sum(price), max(at) FROM sold GROUP BY 1",
		`SELECT shop, item, "WINDOWSTART", n FROM hours`: "SELECT shop, item, extract(epoch FROM at)::int8 / 7200 * 7200000, count(*) " +
			"FROM sold GROUP BY 1, 2, 3",
	} {
		var why lazy
		await(t, func() bool {
			a, err := session.Try(want)
			b, again := session.Try(got)
			why.text = fmt.Sprint(rowsDiffer(a, b), err, again, w.trouble(c))
			return len(a) > 0 && rowsDiffer(a, b) == ""
		}, "%s: %v", got, &why)
	}

	if _, err := w.admin.CreateTopic(t.Context(), 1, -1, map[string]*string{"cleanup.policy": new("compact")}, "latest"); err != nil {
		t.Fatal(err)
	}
	if err := w.client(t).ProduceSync(t.Context(), keyed("latest", "k", `{"n":1}`), keyed("latest", "k", `{"n":2}`)).FirstErr(); err != nil {
		t.Fatal(err)
	}
	c = c.with("name=latest topics=latest")
	w.create(t, c)
	await(t, func() bool { return strings.Contains(fmt.Sprint(w.trouble(c)), "is compacted") }, "the refusal")
	w.call("PUT", "/connectors/latest/config", c.with("pk.mode=record_key pk.fields=id"))
	await(t, func() bool { rows, _ := session.Try("SELECT id, n FROM latest"); return fmt.Sprint(rows) == "[[k 2]]" }, "the row")
}

// Goal: a webhook takes a large record, or answers 413; never 200 for less than all of it. Method: 2 MB, to a new topic and to a small one.
func TestWebhookWithALargeRecord(t *testing.T) {
	w := newWorld(t)
	w.topic(t, "small")
	for topic, want := range map[string]int{"new": http.StatusOK, "small": http.StatusRequestEntityTooLarge} {
		w.create(t, settings{"name": topic, "connector.class": "webhook", "topic": topic, "secret": "open-sesame"})
		body := strings.NewReader(`{"v":"` + strings.Repeat("x", 2e6) + `"}`)
		request, _ := http.NewRequest("POST", "http://"+w.http+"/connectors/"+topic+"/webhook", body)
		request.Header = http.Header{"Authorization": {"Bearer open-sesame"}, "Content-Type": {"application/json"}}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if response.StatusCode != want || (w.count(topic) == 1) != (want == http.StatusOK) || w.count("connect-"+topic+"-dead-letter") > 0 {
			t.Errorf("%s: %s, and %d records", topic, response.Status, w.count(topic))
		}
	}
}

// Goal: no connector leaves a setting in a session that a pooler hands to others, and a source says when its zone hides rows.
// Method: validate, source and sink through a PgBouncer with one connection, of a database east of UTC; then the application writes.
func TestBehindAPooler(t *testing.T) {
	w, db := newWorld(t), servers.Postgres(t)
	db.Exec(t, "CREATE TABLE t (id serial PRIMARY KEY, at timestamp NOT NULL DEFAULT timezone('Africa/Nairobi', now() - interval '1 min'))")
	pooled := db.Pooled(t)
	const looks = "SELECT name, setting FROM pg_settings WHERE source = 'session' AND name !~* 'application|datestyle|timezone|encoding'"
	source := settings{"name": "in", "connector.class": "sql-source", "connection.url": pooled.URL() + "?currentSchema=public",
		"table.whitelist": "t", "timestamp.column.name": "at", "poll.interval.ms": "20"}
	sink := settings{"name": "out", "connector.class": "sql-sink", "connection.url": pooled.URL(), "topics": "t", "table.name.format": "copy"}
	if problems, _, _ := w.validate(t, sink); problems != "" {
		t.Fatal(problems)
	}
	w.create(t, source, sink)
	pooled.Exec(t, "INSERT INTO t DEFAULT VALUES")
	await(t, func() bool { return strings.Contains(fmt.Sprint(w.trouble(source)), "in the future by db.timezone") }, "the warning")
	w.call("PUT", "/connectors/in/config", source.with("db.timezone=Africa/Nairobi"))
	session := pooled.Session(t)
	await(t, func() bool {
		rows, _ := session.Try("SELECT 1 FROM copy JOIN t ON t.id = copy.id AND t.at = copy.at::timestamp")
		return len(rows) == 1
	}, "the copy")
	if rows := session.Rows(t, "INSERT INTO t DEFAULT VALUES;"+looks); len(rows) > 0 {
		t.Errorf("the session has %v", rows)
	}
}

func keyed(topic, key, value string) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value)}
}
