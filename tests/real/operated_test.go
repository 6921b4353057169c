//go:build integration

package real

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
)

// operated is a cluster of any size that a test runs as an operator would, under an idempotent producer, a transactional one, a group
// and a SQL sum.
type operated struct {
	t            *testing.T
	this         string  // the binary of this build
	nodes        []*node // also those that were removed, and those that have not started yet
	incarnations []*harness.Server

	through []string  // the program that runs the command line, if any
	opts    []kgo.Opt // of all Kafka clients

	acked    journal
	group    *reading
	sales    *seller
	rounds   int
	stopLoad func()
	killed   int // by checkReserve
}

// node is a place for a node: its addresses and its data directory.
type node struct {
	*harness.Server
	dir, link, kafka, grpc, http string
	build                        string
	through, options             []string
	hangs                        bool // so that no request is sent to it
}

func (n *node) up() bool { return n.Server != nil && n.Running() && !n.hangs }

// newOperated finds places for so many nodes, and starts none.
func newOperated(t *testing.T, places int) *operated {
	if testing.Short() {
		t.Skip("several processes under load")
	}
	o := &operated{t: t, this: harness.Binary(t), group: newReading(), stopLoad: func() {}}
	for range places {
		o.nodes = append(o.nodes, &node{
			dir: filepath.Join(t.TempDir(), "data"), build: o.this,
			link: harness.FreeAddress(t), kafka: harness.FreeAddress(t), grpc: harness.FreeAddress(t), http: harness.FreeAddress(t),
		})
	}
	t.Cleanup(o.showLogs)
	return o
}

func (o *operated) showLogs() {
	for _, s := range o.incarnations {
		if log := s.Log(); o.t.Failed() {
			o.t.Logf("the log of process %d ends with:\n%s", s.Pid(), log[max(0, len(log)-6000):])
		}
	}
}

func (o *operated) running() []*node {
	return slices.DeleteFunc(slices.Clone(o.nodes), func(n *node) bool { return !n.up() })
}

func addresses(nodes []*node, of func(*node) string) string {
	all := make([]string, len(nodes))
	for i, n := range nodes {
		all[i] = of(n)
	}
	return strings.Join(all, ",")
}

func (o *operated) brokers() string {
	return addresses(o.running(), func(n *node) string { return n.kafka })
}

// server is the command line of a node that joins those that run, or else bootstraps a cluster with the others.
func (o *operated) server(n *node, with []*node) *exec.Cmd {
	if len(o.running()) > 0 {
		with = o.running()
	}
	words := slices.Concat(n.through, []string{
		n.build, "server", "--data", n.dir, "--link-listen", n.link, "--kafka-listen", n.kafka, "--grpc-listen", n.grpc,
		"--http-listen", n.http, "--nats-listen", "127.0.0.1:0",
	}, n.options)
	if !slices.Equal(with, []*node{n}) {
		words = append(words, "--join", addresses(with, func(n *node) string { return n.link }))
	}
	return exec.Command(words[0], words[1:]...)
}

// start starts nodes concurrently, and waits until they are ready.
func (o *operated) start(nodes ...*node) {
	o.t.Helper()
	var starting sync.WaitGroup
	servers, errs := make([]*harness.Server, len(nodes)), make([]error, len(nodes))
	for i, n := range nodes {
		cmd := o.server(n, nodes)
		starting.Go(func() { servers[i], errs[i] = harness.TryProgram(o.t, cmd) })
	}
	starting.Wait()
	o.incarnations = append(o.incarnations, servers...)
	for i, n := range nodes {
		n.Server = servers[i]
		if errs[i] != nil {
			o.t.Fatal(errs[i])
		}
	}
}

// stop fails the test for a node that has ended by itself, or does not end well.
func (o *operated) stop(nodes ...*node) {
	o.t.Helper()
	for _, n := range nodes {
		running := n.up()
		if n.Stop(); !running || n.End() != 0 || strings.Contains(n.Log(), "panic") {
			o.t.Fatalf("process %d was running: %v, has ended with %d, or logs a panic", n.Pid(), running, n.End())
		}
	}
}

// erase kills a node, and deletes its data.
func (o *operated) erase(n *node) {
	o.t.Helper()
	n.Kill()
	if err := os.RemoveAll(n.dir); err != nil {
		o.t.Fatal(err)
	}
}

// try runs the command line of this build against the nodes that run, and returns what it prints and its exit code.
func (o *operated) try(words ...string) (string, int) {
	ctx, cancel := context.WithTimeout(o.t.Context(), limit)
	defer cancel()
	words = slices.Concat(o.through, []string{o.this}, words)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Env = []string{
		"XDG_CONFIG_HOME=" + filepath.Dir(o.nodes[0].dir), "MILLSTREAM_ADDR=" + addresses(o.running(), func(n *node) string { return n.grpc }),
	}
	out, _ := cmd.CombinedOutput() // the exit code reports the error
	return string(out), cmd.ProcessState.ExitCode()
}

// run is try for a line that has to succeed.
func (o *operated) run(format string, args ...any) string {
	o.t.Helper()
	line := fmt.Sprintf(format, args...)
	out, code := o.try(strings.Fields(line)...)
	if code != 0 {
		o.t.Fatalf("millstream %s: exit code %d\n%s", line, code, out)
	}
	return out
}

// await is harness.Await at the pace of a command line. The failure shows the last thing seen.
func (o *operated) await(what string, fact func() (seen string, ok bool)) {
	o.t.Helper()
	for deadline := time.Now().Add(2 * limit); ; <-time.After(200 * time.Millisecond) {
		seen, ok := fact()
		if ok {
			return
		}
		if time.Now().After(deadline) {
			health, _ := o.try("cluster", "health")
			status, _ := o.try("cluster", "balance", "status")
			o.t.Fatalf("waited %s for %s:\n%s\n%s\n%s", 2*limit, what, seen, health, status)
		}
	}
}

// awaitHealth waits until `cluster health` has an exit code, and says something.
func (o *operated) awaitHealth(code int, says string) {
	o.t.Helper()
	o.await(fmt.Sprintf("health %d with %q", code, says), func() (string, bool) {
		out, got := o.try("cluster", "health")
		return out, got == code && strings.Contains(out, says)
	})
}

// listed is a row of `cluster ls`.
type listed struct {
	ID, Leads, Replicas, Tasks int
	Link, State                string
	Controller, Votes          bool
}

func (o *operated) list() (rows []listed) {
	out, _ := o.try("cluster", "ls", "--output", "json", "--quiet")
	_ = json.Unmarshal([]byte(out), &rows) // no rows while no node responds
	return rows
}

// find returns the first node whose row is as wanted.
func (o *operated) find(wanted func(listed) bool) (found *node, row listed) {
	o.t.Helper()
	o.await("a node", func() (string, bool) {
		rows := o.list()
		for _, n := range o.nodes {
			if at := slices.IndexFunc(rows, func(r listed) bool { return r.Link == n.link && wanted(r) }); at >= 0 {
				found, row = n, rows[at]
				break
			}
		}
		return fmt.Sprint(rows), found != nil
	})
	return found, row
}

func (o *operated) node(id int) *node {
	o.t.Helper()
	n, _ := o.find(func(r listed) bool { return r.ID == id })
	return n
}

// even reports whether counts are within one of each other, or all within a tenth of their mean.
func even(rows []listed, of func(listed) int) bool {
	counts, sum := make([]int, len(rows)), 0
	for i, r := range rows {
		counts[i] = of(r)
		sum += counts[i]
	}
	least, most := slices.Min(counts), slices.Max(counts)
	return most-least <= 1 || 10*least*len(rows) >= 9*sum && 10*most*len(rows) <= 11*sum
}

// awaitEven waits until the given number of nodes share replicas and leaders evenly, and the balancer has nothing left to do.
func (o *operated) awaitEven(nodes int) {
	o.t.Helper()
	began := time.Now()
	o.await(fmt.Sprintf("%d even nodes", nodes), func() (string, bool) {
		<-time.After(time.Second)
		rows := o.list()
		if len(rows) != nodes || !even(rows, func(r listed) int { return r.Leads }) || !even(rows, func(r listed) int { return r.Replicas }) {
			return fmt.Sprintf("%+v", rows), false
		}
		status, _ := o.try("cluster", "balance", "status", "--output", "json")
		return status, strings.Contains(status, `"state": "even"`)
	})
	o.t.Logf("even after %s: %+v", time.Since(began).Round(time.Second), o.list())
}

// pace slows a producer down, so that five nodes and their clients fit on a small machine.
type pace struct{}

func (pace) OnProduceRecordBuffered(*kgo.Record) { <-time.After(4 * time.Millisecond) }

// open creates the topics and the query, and starts the load.
func (o *operated) open() {
	o.t.Helper()
	createWith(o.t, o.brokers(), -1, o.opts...)
	out, code := o.sql(`CREATE STREAM sales (k INT, n BIGINT) WITH (PARTITIONS = 3);
		CREATE TABLE totals AS SELECT k, count(*), sum(n) FROM sales GROUP BY k`)
	if code != 0 {
		o.t.Fatal(out)
	}
	o.sales = newSeller(o.t, o.brokers, o.opts...)
	o.sales.pause = 30 * time.Millisecond
	o.resume()
}

// resume starts new clients.
func (o *operated) resume() {
	o.t.Helper()
	o.rounds++
	stopLog := load(o.t, o.brokers(), o.rounds, &o.acked, append(slices.Clip(o.opts), kgo.WithHooks(pace{}), kgo.MaxBufferedRecords(200),
		kgo.ProducerLinger(20*time.Millisecond))...)
	leave, stopSales := o.group.consume(o.t, o.brokers(), "readers", slices.Clip(o.opts)...), o.sales.sell()
	o.stopLoad = sync.OnceFunc(func() {
		stopSales()
		stopLog()
		defer leave()
		if !o.t.Failed() {
			harness.Await(o.t, limit, func() bool { return o.group.caughtUp(&o.acked) }, "the group to read everything")
		}
	})
	o.t.Cleanup(o.stopLoad)
	o.awaitWritable()
}

// renewClients is for clients that were given one node. They learn of others only every few minutes, or when a leader moves.
func (o *operated) renewClients() {
	o.t.Helper()
	o.stopLoad()
	o.resume()
}

func (o *operated) sql(text string) (string, int) {
	running := o.running()
	return o.try("sql", "--output", "json", "--quiet", "--http", running[len(running)-1].http, "-e", text)
}

// awaitWritable waits until every partition has taken more records, the group has committed them, more transactions are in the sum, and the
// metadata has taken a change.
func (o *operated) awaitWritable() {
	o.t.Helper()
	want := o.sales.sold.Load() + 4
	o.acked.awaitAll(o.t, 10)
	o.group.awaitCommits(o.t, 10)
	o.await("more sales in the sum", func() (string, bool) {
		var counted int64
		out, _ := o.sql("SELECT sum(count) FROM totals")
		_, _ = fmt.Sscanf(out, `{"sum":%d}`, &counted) // an error counts nothing
		return fmt.Sprintf("%s, and not %d", out, want), counted >= want
	})
	c := connect(o.t, o.brokers(), o.opts...)
	defer c.Close()
	o.await("a change of the metadata", func() (string, bool) {
		change := []kadm.AlterConfig{{Name: "retention.ms", Value: kadm.StringPtr(fmt.Sprint(1<<40 + want))}}
		answers, err := kadm.NewClient(c).AlterTopicConfigs(o.t.Context(), change, topic)
		return fmt.Sprint(answers, err), err == nil && answers[0].Err == nil
	})
}

// checkReserve is the promise of health: whenever it is green, any one node may be killed. It kills nodes in turn, each as soon as health
// is green.
func (o *operated) checkReserve() {
	o.t.Helper()
	running := o.running()
	for range min(*victims, len(running)) {
		o.killed++
		n := running[o.killed%len(running)]
		o.awaitHealth(0, "")
		n.Kill()
		o.awaitWritable()
		o.start(n)
	}
	o.awaitHealth(0, "")
}

// checkReserveIfGreen is checkReserve for a step after which health may be either.
func (o *operated) checkReserveIfGreen() {
	o.t.Helper()
	if _, code := o.try("cluster", "health"); code == 0 {
		o.checkReserve()
	}
}

// verify stops the load, and compares the log, the group and the sum with the clients' acknowledgements. Its control lacks one
// sale.
func (o *operated) verify() {
	o.t.Helper()
	o.stopLoad()
	if faults := append(check(o.t, o.brokers(), &o.acked, slices.Clip(o.opts)...), o.group.missing(&o.acked)...); len(faults) > 0 {
		o.t.Fatalf("%d faults, the first ones %v", len(faults), faults[:min(5, len(faults))])
	}
	sales := o.sales.committed()
	o.await(fmt.Sprintf("the table %q", totalsOf(sales)), func() (string, bool) {
		out, _ := o.sql("SELECT * FROM totals")
		return out, slices.Equal(slices.Sorted(strings.FieldsSeq(out)), totalsOf(sales))
	})
	if slices.Equal(totalsOf(sales), totalsOf(sales[1:])) {
		o.t.Error("the control passes")
	}
	o.t.Logf("%d records and %d sales, all there once", o.acked.len(), len(sales))
}

// follow types the commands of a section of docs/operate/maintenance.md. Each of its comments is a step by hand, and has to be in byHand.
// replace has pairs of words of the manual and of this test.
func (o *operated) follow(section string, byHand map[string]func(), replace ...string) (printed string) {
	o.t.Helper()
	manual, err := os.ReadFile("../../docs/operate/maintenance.md")
	_, text, found := strings.Cut(string(manual), "\n## "+section+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	_, text, _ = strings.Cut(text, "```sh\n")
	text, _, _ = strings.Cut(text, "\n```")
	if err != nil || !found || text == "" {
		o.t.Fatalf("the manual has no commands under %q: %v", section, err)
	}
	for line := range strings.SplitSeq(text, "\n") {
		command, typed := strings.CutPrefix(line, "millstream ")
		switch step := byHand[strings.TrimPrefix(line, "# ")]; {
		case command == "cluster health":
			o.awaitHealth(0, "")
		case typed:
			printed += o.run("%s", strings.NewReplacer(replace...).Replace(command))
		case step != nil:
			step()
		default:
			o.t.Fatalf("nobody knows how to do %q", line)
		}
	}
	return printed
}
