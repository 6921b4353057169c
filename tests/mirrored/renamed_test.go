//go:build node || integration

package mirrored

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/statements"
)

// Goal: after a RENAME, the second site declares each name over its own topic, or is warned. Method: swap a table, promote, and run
// the first statement, and then those of DESCRIBE.
func TestRenamedTablesAtSecondSite(t *testing.T) {
	const inPostgres, create = "SET 'dialect' = 'postgres';", "CREATE TABLE orders (id int PRIMARY KEY, n int);"
	main, standby := sqlSite(t), sqlSite(t)
	main.has(main.notes(inPostgres+create+"ALTER TABLE orders RENAME TO old;"+create), "its topic is still orders")
	standby.follow(main)
	standby.awaitCopyOf(main)
	standby.promoteAll(false)
	standby.has(standby.notes(inPostgres+create), "warning: ", "KAFKA_TOPIC = 'orders-2'")
	standby.ok(standby.sql("DROP TABLE orders"))
	describe := func(s site, name string) statements.SourceReport {
		results, err := s.SQL().Execute(s.ctx, statements.Request{Text: "DESCRIBE " + name})
		s.ok(err)
		return results[0].Sources[0]
	}
	for _, name := range []string{"orders", "old"} {
		was := describe(main, name)
		standby.equal("the notes", standby.notes(inPostgres+was.Statement), "")
		standby.equal("the topic of "+name, describe(standby, name).Topic, was.Topic)
	}
}
