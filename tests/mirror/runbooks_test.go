//go:build integration && linux

package mirror

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

// runbook is a page, and the terminal of someone who follows it. All its commands must be typed, in their order.
type runbook struct {
	t         *testing.T
	page      string
	sections  []string // those with commands that are still to be typed
	dir       string   // the working directory, which is also first in the PATH
	functions string   // the shell functions so far
}

// openRunbook takes pairs of texts in the page, and what they are in this run.
func openRunbook(t *testing.T, name string, replacements ...string) *runbook {
	r := &runbook{t: t, dir: t.TempDir(), page: strings.NewReplacer(replacements...).Replace(harness.Page(t, name))}
	isProse := func(section string) bool { return harness.Blocks(section, "sh") == nil }
	r.sections = slices.DeleteFunc(regexp.MustCompile(`\n#+ `).Split(r.page, -1), isProse)
	check(t, os.Symlink(harness.Binary(t), filepath.Join(r.dir, "millstream")))
	t.Cleanup(func() {
		if len(r.sections) > 0 && !t.Failed() {
			t.Errorf("this was never typed: %s", r.sections[0])
		}
	})
	return r
}

func (r *runbook) write(name, text string) {
	check(r.t, os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o700))
}

// next returns what types the next section, whose title must begin as given.
func (r *runbook) next(title string, at *nodes) func() result {
	r.t.Helper()
	if len(r.sections) == 0 || !strings.HasPrefix(r.sections[0], title) {
		r.t.Fatalf("the next section is not %q, but %.40q", title, r.sections)
	}
	commands := strings.Join(harness.Blocks(r.sections[0], "sh"), "")
	script := r.functions + commands
	r.sections, r.functions = r.sections[1:], r.functions+regexp.MustCompile(`(?m)^\w+\(\) .*\n`).FindString(commands)
	return func() result {
		cmd := exec.CommandContext(inTime(r.t), "bash", "-e", "-o", "pipefail", "-c", script)
		cmd.Dir, cmd.Env, cmd.WaitDelay = r.dir, append(at.environ(), "PATH="+r.dir+":"+os.Getenv("PATH")), limit/10
		return resultOf(cmd)
	}
}

// follow types a section, which must succeed at once, and print what matches the patterns.
func (r *runbook) follow(title string, at *nodes, patterns ...string) {
	r.t.Helper()
	typed := r.next(title, at)()
	check(r.t, typed.err())
	check(r.t, lacks(string(typed.output), patterns...))
}

// followNotes is follow for patterns that may also be in the notes on standard error.
func (r *runbook) followNotes(title string, at *nodes, patterns ...string) {
	r.t.Helper()
	typed := r.next(title, at)()
	check(r.t, typed.err())
	check(r.t, lacks(typed.text, patterns...))
}

// repeat is follow for a section that tells its reader to wait or to repeat.
func (r *runbook) repeat(title string, at *nodes, patterns ...string) {
	r.t.Helper()
	attempt := r.next(title, at)
	eventually(r.t, func() error {
		typed := attempt()
		if err := typed.err(); err != nil {
			return err
		}
		return lacks(string(typed.output), patterns...)
	})
}

// Goal: "Coming from Kafka" works as printed, with only the ACLs that it grants. Method: its commands, while a producer and a group move
// there and back. The group must get each record once.
func TestRunbookOfMove(t *testing.T) {
	t.Parallel()
	tools, err := kafkaserver.Jars("tools", "4.4.0")
	kafkaserver.Require(t, err)
	k, n := ownKafka(t), oneNode(t)
	source := newSide(t, k.Address)
	r := openRunbook(t, "docs/start/from-kafka.md", "kafka:9092", k.sasl, "SASL_SSL", "SASL_PLAINTEXT")
	properties := harness.Blocks(r.page, "properties")[0]
	r.write("client.properties", properties)
	r.write("admin.properties", strings.Replace(properties, `"mirror"`, `"admin"`, 1))
	r.write("kafka-acls.sh", fmt.Sprintf("#!/bin/sh\nexec java %s -cp '%s' org.apache.kafka.tools.AclCommand \"$@\"\n",
		strings.Join(javaOptions, " "), tools))
	topic := source.create("orders")
	write := func(s *side) []*kgo.Record {
		more := records(topic, 10)
		s.produce(more)
		return more
	}
	first := write(source)

	r.follow("1. Let the mirror read", n)
	r.follow("2. Check", n, `orders\s+3\s+30\b`)
	r.follow("3. Copy", n, "following", `orders\s+equal\s+30\b`)
	source.consume("billing", first)
	unread := write(source)
	r.repeat("4. Move the consumers", n, "(?i)committed", `(?s)(orders\s+\d\s+10\b.*){3}`)
	n.consume("billing", unread)
	r.follow("5. Keep a way back", n)
	unread = write(source)
	r.follow("6. Move the producers", n, `orders\s+promoted\s+30 30 30`)
	n.consume("billing", slices.Concat(unread, write(n.side)))
	unread = write(n.side)
	r.repeat("7. Go back", n, "no longer copied back")
	source.awaitEqual(n.side, topic)
	source.consume("billing", slices.Concat(unread, write(source)))
	r.follow("8. Finish", n, "removed mirror old")
	n.run("cluster", "health")
	r.follow("Setting offsets yourself", n)
}

const siteQueries = `CREATE STREAM sales (shop VARCHAR, n INT) WITH (KAFKA_TOPIC = 'sales', VALUE_FORMAT = 'JSON', PARTITIONS = 1);
CREATE TABLE totals AS SELECT shop, SUM(n) AS total FROM sales GROUP BY shop;
CREATE MATERIALIZED VIEW counted AS SELECT count(*) AS c FROM sales;`

// sell adds a sale, after which the results of siteQueries must have count of them.
func (n *nodes) sell(count int) {
	n.t.Helper()
	if said := n.run("sql", "--execute", "INSERT INTO sales (shop, n) VALUES ('a', 1000); FLUSH"); strings.Contains(said, "may lack") {
		n.t.Errorf("FLUSH doubts promoted topics: %s", said)
	}
	shown := n.run("sql", "--execute", "SELECT total, c * 777 FROM totals, counted")
	check(n.t, lacks(shown, fmt.Sprintf(`\b%d\b.*\b%d\b`, count*1000, count*777)))
}

// Goal: "A second site" works as printed, and in the end nothing is lost. Method: its commands on two clusters of three nodes. The main
// site takes records while the standby is down, and is then killed. A group, a producer and two queries move with the commands.
func TestRunbookOfSecondSite(t *testing.T) {
	t.Parallel()
	mainNodes, standbyNodes := harness.StartCluster(t), harness.StartCluster(t)
	main, standby := newNodes(t, mainNodes.Servers[:]), newNodes(t, standbyNodes.Servers[:])
	r := openRunbook(t, "docs/operate/second-site.md", "main:9092", mainNodes.Brokers(), "standby:9092", standbyNodes.Brokers())
	topic := main.create("orders")
	write := func(s *nodes, n int) []*kgo.Record {
		more := records(topic, n)
		s.begin(more)(kgo.TryCommit)
		s.awaitSettled(topic)
		return more
	}
	r.write("queries.sql", siteQueries)
	r.write("drop.sql", harness.Blocks(r.page, "sql")[0])
	main.run("sql", "--execute", siteQueries)
	main.sell(1)
	main.consume("billing", write(main, 1000))
	r.follow("Set it up", standby, "following")
	unread := write(main, 198) // with two markers, the partitions end at 1200
	standby.awaitEqual(main.side, topic)
	for _, group := range []string{"billing", "sql-totals-1", "sql-counted-2"} {
		standby.awaitGroup(group, main.side)
	}

	standbyNodes.Stop()
	lost := slices.DeleteFunc(records(topic, 7), func(r *kgo.Record) bool { return r.Partition != 0 })
	main.produce(lost)
	for _, s := range mainNodes.Servers {
		s.Kill()
	}
	standbyNodes.Found()
	r.follow("Lose the main site", standby, `orders\s+promoted\s+1200 1200 1200\s+forced`)
	r.followNotes("SQL queries", standby, "offsets of group sql-totals-1", "sql-counted-2 is not resumed, so nothing writes topic counted:")
	standby.sell(2)
	standby.consume("billing", slices.Concat(unread, write(standby, 20)))
	unread = write(standby, 5)

	mainNodes.Found()
	r.repeat("1. Find the records", standby, "orders has 7 offsets beyond the cut.*partition 0 from offset 1200")
	r.follow("2. Save them", main)
	r.follow("3. Put them", standby)
	check(t, differ("the recovered records", payloadsOf(standby.print("orders-recovered")), valuesOf(lost)))
	r.follow("Delete what is not resumed", standby)
	if left := standby.run("topic", "ls") + standby.run("group", "ls"); strings.Contains(left, "sql-counted-2") {
		t.Errorf("the view has left something: %s", left)
	}
	r.follow("4. Mirror the standby", main, `orders\s+equal`)
	main.awaitEqual(standby.side, topic, "orders-recovered")
	r.followNotes("5. Move back", main, `orders\s+promoted`, "offsets of group sql-totals-1", `sql-counted-\d+ is not resumed`)
	main.sell(3)
	main.consume("billing", slices.Concat(unread, write(main, 5)))
	r.follow("6. Restore the standby", standby)
	standby.awaitEqual(main.side, topic, "orders-recovered")
	standby.awaitGroup("billing", main.side)
	standby.rejectsWrites(topic)
}
