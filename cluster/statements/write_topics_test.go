//go:build node || integration

package statements_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/schemaformat"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Goal: rows can be changed in Avro, and after their topic has grown. Method: each kind of statement, with a view over the table.
func TestWritesToGrownAvroTable(t *testing.T) {
	withMember(t, cluster.Config{Schemas: languages.All(), SQL: &statements.Config{Formats: schemaformat.All}}, func(w world) {
		w.do(inPostgres + `CREATE TABLE t (id int PRIMARY KEY, n int) WITH (PARTITIONS = 2, FORMAT = 'AVRO');
			CREATE MATERIALIZED VIEW v AS SELECT count(*) c, sum(n) n FROM t;
			INSERT INTO t SELECT g, 1 FROM generate_series(1, 20) g ON CONFLICT DO NOTHING`)
		w.ok(w.m.Client().AddPartitions(w.ctx, "t", 5))
		w.do(inPostgres + `UPDATE t SET n = n + 1 WHERE id <= 10; DELETE FROM t WHERE id % 5 = 0;
			INSERT INTO t SELECT g, 7 FROM generate_series(9, 12) g ON CONFLICT (id) DO UPDATE SET n = t.n + 1`)
		w.gives("SELECT count(*), sum(n) FROM t", "[17,34]")
		w.gives("SELECT c, n FROM v", "[17,34]")
		w.do("TRUNCATE t; INSERT INTO t VALUES (13, 4)")
		w.gives("SELECT id, n FROM t", "[13,4]")
		w.gives("SELECT c, n FROM v", "[1,4]")
	})
}

// Goal: a new key is refused if another partitioner writes the topic, whose rows can still be changed. A plain INSERT only warns.
// Method: one misplaced record.
func TestWritesBesideOtherPartitioner(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const upsert = "INSERT INTO t VALUES ('%s', 1) ON CONFLICT (id) DO UPDATE SET n = t.n + 1"
		w.do("CREATE TABLE t (id VARCHAR PRIMARY KEY, n INT) WITH (PARTITIONS = 2, KEY_FORMAT = 'KAFKA');" + fmt.Sprintf(upsert, "a"))
		w.do(fmt.Sprintf(upsert, "b"))
		w.produce(client.Record{Topic: "t", Key: []byte("x"), Value: []byte(`{"n":1}`)}.At(1 - record.PartitionFor([]byte("x"), 2)))
		w.refused(fmt.Sprintf(upsert, "y"), fault.PolicyViolation, "another partitioner")
		w.do(fmt.Sprintf(upsert, "x"))
		w.gives("SELECT id, n FROM t", `["a",1 "b",1 "x",2]`)
		_, err := w.load("t", 1, func(int) {})
		w.has(err, "another partitioner")
		w.has(w.do("INSERT INTO t VALUES ('y', 1)").Notes, "warning", "another partitioner")
	})
}

// Goal: a table that an application writes is not changed. Method: a topology that copies into its topic.
func TestWritesBesideApplication(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.topic("in", 1)
		w.do("CREATE TABLE t (id VARCHAR PRIMARY KEY, n INT) WITH (PARTITIONS = 1); DELETE FROM t")
		defer w.runApp("copy", func(b *topology.Builder) {
			topology.From(b, topology.NewTopic("in", serde.String, serde.String)).To(topology.NewTopic("t", serde.String, serde.String))
			keep(b, accounts) // runApp waits for an actor type
		})()
		w.refused("DELETE FROM t", fault.InvalidRequest, "an application writes")
	})
}

// Goal: an INSERT over several partitions needs only Write on its topic, and concurrent ones all succeed. Method: a table and a stream.
func TestInsertNeedsOnlyWrite(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		w.do("CREATE TABLE t (id INT PRIMARY KEY, n INT) WITH (PARTITIONS = 4); CREATE STREAM ts (id INT KEY, n INT) WITH (PARTITIONS = 4)")
		writer := w.as("writer")
		writer.allow("t", access.Write)
		var running sync.WaitGroup
		for n := range 8 {
			running.Go(func() {
				const rows = " VALUES (1, %[1]d), (2, %[1]d), (3, %[1]d), (4, %[1]d), (5, %[1]d);"
				if _, err := writer.try(fmt.Sprintf("INSERT INTO t"+rows+"INSERT INTO ts"+rows, n)); err != nil {
					t.Error(err)
				}
			})
		}
		running.Wait()
		w.gives("SELECT count(*), count(DISTINCT n) FROM t", "[5,1]")
		w.gives("SELECT count(*) FROM ts", "[40]")
	})
}

// Goal: DELETE does not judge a row by an older record than its newest. Method: that is unreadable in the column of WHERE.
func TestDeleteOfUnreadableRow(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(fmt.Sprintf(racedTable, "t", 1) + "INSERT INTO t VALUES ('a', 0)")
		w.produce(client.Record{Topic: "t", Key: []byte("a"), Value: []byte(`{"n":"many"}`)})
		w.refused("DELETE FROM t WHERE n = 0", fault.InvalidRequest, "cannot be read")
		w.equal(w.do("DELETE FROM t WHERE id = 'a'").Rows, "1")
	})
}
