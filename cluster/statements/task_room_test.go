//go:build node || integration

package statements_test

import (
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: new queries must fit into memory together, and existing ones need not. Method: tables of 20 tasks with stores, and a node
// that has room for two of them, and then for one.
func TestTasksFitIntoMemory(t *testing.T) {
	withMember(t, cluster.Config{MemoryBytes: 170 << 20}, func(w world) {
		const counts = " AS SELECT id, COUNT(*) AS n FROM wide GROUP BY id;"
		w.topic("wide", 20)
		w.do("CREATE STREAM wide (id VARCHAR KEY, amount INT) WITH (KAFKA_TOPIC = 'wide', VALUE_FORMAT = 'JSON')")
		const two = "CREATE TABLE a" + counts + "CREATE TABLE b" + counts
		w.refused(two+"CREATE TABLE c"+counts, fault.PolicyViolation, "MiB for applications")
		w.do(two)
		w.refused("CREATE TABLE c"+counts, fault.PolicyViolation, "MiB for applications")

		w.config.MemoryBytes = 128 << 20
		w.ok(w.start())
		w.do("CREATE OR REPLACE TABLE a" + counts + "INSERT INTO wide VALUES ('x', 1)")
		w.gives("SELECT n FROM a", "[1]")
		w.gives("SELECT n FROM b", "[1]")
		w.do("PAUSE b")
		w.refused("CREATE STREAM s AS SELECT * FROM wide", fault.PolicyViolation, "MiB for applications")
		w.do("DROP TABLE b; CREATE STREAM s AS SELECT * FROM wide")
	})
}

// Goal: more partitions of its input cannot take a query beyond the memory for tasks. Method: a node with room for about 250
// stateless tasks; the input is grown, and then created again.
func TestPartitionsFitIntoTaskMemory(t *testing.T) {
	withMember(t, cluster.Config{MemoryBytes: 128 << 20}, func(w world) {
		w.topic("narrow", 1)
		w.do("CREATE STREAM narrow (id VARCHAR KEY, amount INT) WITH (KAFKA_TOPIC = 'narrow', VALUE_FORMAT = 'JSON')")
		w.do("CREATE STREAM copied AS SELECT * FROM narrow; INSERT INTO narrow VALUES ('x', 1)")
		w.gives("SELECT amount FROM copied", "[1]")
		c := w.m.Client()
		w.has(c.AddPartitions(w.ctx, "narrow", 400), "400 partitions of topic narrow", "MiB for applications")
		w.ok(c.AddPartitions(w.ctx, "narrow", 2))
		w.topic("unread", 400)

		w.do("PAUSE copied")
		w.ok(c.DeleteTopic(w.ctx, "narrow"))
		_, err := c.CreateTopic(w.ctx, client.NewTopic{Name: "narrow", Partitions: 400})
		w.has(err, "MiB for applications")
	})
}
