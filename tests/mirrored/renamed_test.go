//go:build node || integration

package mirrored

import (
	"strings"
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

// Goal: a declaration that has only the new name of a table is warned that its topic is empty. Method: declare it, and apply the remedy.
// The controls are a table that was not renamed, and a new one once all copies are declared.
func TestNewNameAtSecondSite(t *testing.T) {
	create := func(name, with string) string {
		return "SET 'dialect' = 'postgres'; CREATE TABLE " + name + " (id int PRIMARY KEY, n int)" + with + ";"
	}
	main, standby := sqlSite(t), sqlSite(t)
	main.ok(main.sql(create("kept", "") + create("draft", "") + "INSERT INTO draft VALUES (1, 2); ALTER TABLE draft RENAME TO orders"))
	standby.follow(main)
	standby.awaitCopyOf(main)
	standby.promoteAll(false)
	standby.equal("a warning for kept", strings.Contains(standby.notes(create("kept", "")), "empty topic"), "false")
	standby.has(standby.notes(create("orders", "")), "warning: orders gets a new, empty topic", "(draft)")
	standby.equal("the notes of the remedy", standby.notes("DROP TABLE orders;"+create("orders", " WITH (KAFKA_TOPIC = 'draft')")), "")
	standby.equal("the notes of a new table", standby.notes(create("fresh", "")), "")
}

// Goal: both sites warn of swapped names, with a remedy that works. Method: swap two tables, promote, and declare one without its topic,
// and then with it.
func TestSwappedNamesAtSecondSite(t *testing.T) {
	const inPostgres = "SET 'dialect' = 'postgres';"
	main, standby := sqlSite(t), sqlSite(t)
	main.ok(main.sql(inPostgres + `CREATE TABLE a (n int); CREATE TABLE b (n int); INSERT INTO a VALUES (1); INSERT INTO b VALUES (2);
		ALTER TABLE a RENAME TO aside`))
	main.has(main.notes(inPostgres+"ALTER TABLE b RENAME TO a"), "warning: ", "KAFKA_TOPIC = 'b'")
	standby.follow(main)
	standby.awaitCopyOf(main)
	standby.promoteAll(false)
	standby.has(standby.notes(inPostgres+"CREATE TABLE a (n int)"), "warning: topic a was there already", "KAFKA_TOPIC")
	standby.equal("the notes of the remedy", standby.notes("DROP STREAM a; CREATE STREAM a (n int) WITH (KAFKA_TOPIC = 'b')"), "")
	for _, s := range []site{main, standby} {
		s.selects("SELECT n FROM a", "[[2]]")
	}
}
