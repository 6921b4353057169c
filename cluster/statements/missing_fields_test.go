//go:build node || integration

package statements_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
)

const overChanges = " WITH (KAFKA_TOPIC = 't', FORMAT = 'DEBEZIUM');"

// Goal: unwrapped rows that omit a field stop no view, and warn until that is accepted. Method: a column is added, and is then missing at
// once or after a second.
func TestOmittedFields(t *testing.T) {
	const declare = "CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, n INT)" + overChanges
	for _, pause := range []time.Duration{0, time.Second} {
		t.Run(pause.String(), func(t *testing.T) {
			withMember(t, cluster.Config{}, func(w world) {
				w.topic("t", 1)
				write := func(id int, fields string) {
					w.produce(client.Record{Topic: "t", Key: fmt.Appendf(nil, `{"id":%d}`, id), Value: fmt.Appendf(nil, `{"id":%d%s}`, id, fields)})
				}
				w.do(declare + "CREATE MATERIALIZED VIEW v AS SELECT sum(n) FROM t")
				write(1, "")
				write(2, `,"n":5`)
				w.has(w.do("FLUSH").Notes, "does not wait for its database")
				w.flushed("SELECT * FROM v", "[5]")
				<-time.After(pause)
				write(3, "")
				w.do("FLUSH")
				write(4, `,"n":1`)
				w.do("FLUSH")
				w.has(w.rows("SELECT * FROM v", "[6]").header.Notes, "column n, which newer rows lack")
				w.has(w.do(declare).Notes, "omit fields")
				write(4, "")
				w.flushed("SELECT * FROM v", "[5]")
				w.do(declare)
				w.flushed("SELECT sum(n) FROM t", "[5]")
			})
		})
	}
}

// Goal: a key from before a new primary key is not read as NULL in silence, and a real NULL is no problem. Method: one such record among
// others, under each kind of reader.
func TestOldKeysWarn(t *testing.T) {
	for name, query := range map[string]string{
		"count":  "MATERIALIZED VIEW v AS SELECT count(*) FROM t",
		"as of":  "MATERIALIZED VIEW v AS SELECT s.id, t.n FROM s JOIN t FOR SYSTEM_TIME AS OF s.ROWTIME ON s.id = t.id",
		"lookup": "STREAM v AS SELECT s.id, t.n FROM s JOIN t ON s.id = t.id",
		"stream": "STREAM v (id INT KEY, op VARCHAR) WITH (KAFKA_TOPIC = 't', KEY_FORMAT = 'DEBEZIUM', VALUE_FORMAT = 'JSON')",
	} {
		t.Run(name, func(t *testing.T) {
			withMember(t, cluster.Config{}, func(w world) {
				notes := func() any {
					w.event("t", `"id":1`, `"n":1`, "")
					w.do("INSERT INTO s VALUES (1); FLUSH")
					a := &answer{begun: make(chan struct{})}
					ending, err := w.m.SQL().Query(w.ctx, statements.Request{Text: "SELECT * FROM v"}, a)
					w.ok(err)
					return append(a.header.Notes, ending.Notes...)
				}
				w.event("t", `"id":1`, `"n":1`, "")
				w.do("CREATE STREAM s (id INT) WITH (PARTITIONS = 1); CREATE TABLE t (id INT PRIMARY KEY, n INT)" + overChanges + "CREATE " + query)
				if name == "count" {
					w.event("t", `"id":null`, `"n":1`, "")
				}
				w.equal(notes(), "[]")
				w.event("t", `"n":2`, `"id":2`, "")
				w.do("FLUSH")
				w.outlastDegraded()
				w.has(notes(), "lacks column id, which is read as NULL")
			})
		})
	}
}
