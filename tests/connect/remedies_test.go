//go:build integration

package connect

import (
	"regexp"
	"strings"
	"testing"
)

// connectCommands returns the arguments of each `millstream connect` command in backquotes.
func connectCommands(t *testing.T, warning string, want int) (all [][]string) {
	t.Helper()
	for _, match := range regexp.MustCompile("(?:`|&& )millstream connect ([^`&]+)").FindAllStringSubmatch(warning, -1) {
		all = append(all, strings.Fields(match[1]))
	}
	if len(all) != want {
		t.Fatalf("not %d commands: %s", want, warning)
	}
	return all
}

// Goal: a sink warns of the rows of a dropped view until its remedy is followed. Method: create the view again with fewer rows, give the
// sink new settings, and type the warning's commands.
func TestCapturedRemedyOfRecreatedTopic(t *testing.T) {
	p := newViewsPipeline(t, postgres, migratedTable+"; CREATE VIEW v AS SELECT id FROM t", "")
	r, name := newStatusReader(p), p.sink["name"]
	p.run("CREATE MATERIALIZED VIEW v AS SELECT id FROM t")
	p.sink = p.sink.with("topics.regex=v")
	p.create(t, p.sink)
	p.pipeline.awaitEqual("v")
	p.awaitNoTrouble()
	r.isTold("DROP MATERIALIZED VIEW v", "WARNING", "sink "+name)
	p.from.Exec(t, "CREATE OR REPLACE VIEW v AS SELECT id FROM t WHERE id > 1")
	p.run("CREATE MATERIALIZED VIEW v AS SELECT id FROM t WHERE id > 1")
	p.replace(p.sink.with("tasks.max=2"))
	commands := connectCommands(t, strings.Join(p.status(name).Warnings, " "), 3)
	p.connect(commands[0]...)
	p.to.Exec(t, "DELETE FROM v")
	p.connect(commands[1]...)
	p.connect(commands[2]...)
	p.pipeline.awaitEqual("v")
	if left := p.status(name).Warnings; len(left) > 0 {
		t.Error(left)
	}
}

// Goal: the commands in a view's warning make it right, and end the warning. Method: a bad value under a join, which is then repaired.
func TestCapturedRemedyOfView(t *testing.T) {
	for name, fault := range map[string]string{"skipped": "d = '0044-03-15 BC'", "failed": "a = 0"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newViewsPipeline(t, postgres, migratedTable+"; ALTER TABLE t ADD d date;"+
				"CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1), (2)", "")
			r := newStatusReader(p)
			p.run("CREATE MATERIALIZED VIEW v AS SELECT sum(1 / a), count(d) FROM t JOIN u USING (id)")
			p.run("FLUSH")
			p.from.Exec(t, "UPDATE t SET "+fault+"; UPDATE t SET a = 1, d = NULL")
			p.run("FLUSH")
			for _, command := range connectCommands(t, r.ask("SELECT * FROM v"), 2) {
				p.connect(command...)
			}
			r.getsFlushed("SELECT * FROM v", "[2 0]")
		})
	}
}
