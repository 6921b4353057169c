//go:build node || integration

package statements_test

import (
	"testing"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: changing rows needs Read and Write on the table, and Read on what else the statement uses. Method: each is missing once.
func TestPermissionsOfWrites(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		w.do(`CREATE TABLE t (id INT PRIMARY KEY, n INT) WITH (PARTITIONS = 1); CREATE STREAM u (n INT) WITH (PARTITIONS = 1);
			INSERT INTO t VALUES (1, 1); INSERT INTO u VALUES (5)`)
		reader, writer := w.as("reader"), w.as("writer")
		reader.allow("t", access.Read)
		writer.allow("t", access.Write)
		for _, text := range []string{"UPDATE t SET n = 2", "DELETE FROM t", "TRUNCATE t", "INSERT INTO t VALUES (1, 2) ON CONFLICT DO NOTHING"} {
			reader.refused(text, fault.TopicDenied)
			writer.refused(text, fault.TopicDenied)
		}
		const joined = "UPDATE t SET n = t.n + u.n FROM u RETURNING t.n"
		writer.allow("t", access.Read)
		writer.refused(joined, fault.TopicDenied)
		writer.allow("u", access.Read)
		w.equal(writer.do(joined).Returned[0][0].Int(), "6")
	})
}
