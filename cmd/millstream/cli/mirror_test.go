//go:build node || integration

package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/connectors/generator"
	"github.com/millstream-io/millstream/cluster/connectors/kafka"
	"github.com/millstream-io/millstream/cluster/gateway/http/router/routertest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/topology/connect"
)

// site is a node as the command line reaches it.
type site struct {
	t *testing.T
	*cluster.Member
}

func siteConfig() cluster.Config {
	return cluster.Config{
		HTTP: "127.0.0.1:0", GRPC: "127.0.0.1:0", Kafka: "127.0.0.1:0", Schemas: languages.All(),
		Connect: &worker.Config{Plugins: []connect.Plugin{kafka.Mirror(), generator.Source()}},
	}
}

// oldSite has the topic orders with three records in its first partition, and the empty topic logs.
func oldSite(t *testing.T) site {
	s := site{t, clustertest.Start(t, siteConfig())}
	s.does(0, "topic create orders --partitions 3", "")
	s.does(0, "topic create logs", "")
	s.produce(0, "orders", "a\nb\nc\n")
	return s
}

func (s site) run(stdin, line string) outcome {
	s.t.Helper()
	env := []string{httpDoor.variable + "=" + s.HTTPAddr(), grpcDoor.variable + "=" + s.GRPCAddr()}
	return commandLine(s.t, stdin, env, strings.Fields(line)...)
}

// does wants an exit code, and a pattern in all that the command prints.
func (s site) does(code int, line, pattern string) {
	s.t.Helper()
	if o := s.run("", line).must(s.t, code); !regexp.MustCompile(pattern).MatchString(o.stdout + o.stderr) {
		s.t.Fatalf("%s does not print %s:\n%s%s", line, pattern, o.stdout, o.stderr)
	}
}

// comesTo repeats a command until it prints the pattern.
func (s site) comesTo(line, pattern string) {
	s.t.Helper()
	clustertest.Eventually(s.t, func() error {
		if o := s.run("", line); !regexp.MustCompile(pattern).MatchString(o.stdout + o.stderr) {
			return fmt.Errorf("%s does not print %s:\n%s%s", line, pattern, o.stdout, o.stderr)
		}
		return nil
	})
}

func (s site) produce(code int, topic, lines string) {
	s.t.Helper()
	s.run(lines, "produce --partition 0 "+topic).must(s.t, code)
}

func (s site) status() (status mirror.Status) {
	s.t.Helper()
	if err := json.Unmarshal([]byte(s.run("", "mirror status old --format json").must(s.t, 0).stdout), &status); err != nil {
		s.t.Fatal(err)
	}
	return status
}

// answers sends a request with a client, and wants a status and a text in the response.
func (s site) answers(client *http.Client, method, path, body string, status int, text string) {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.HTTPAddr()+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	response, err := client.Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	if got, err := io.ReadAll(response.Body); err != nil || response.StatusCode != status || !strings.Contains(string(got), text) {
		s.t.Errorf("%s %s: %d %.2000s, %v; want %d with %s", method, path, response.StatusCode, got, err, status, text)
	}
}

func addFrom(old site) string {
	return "mirror add old refresh.interval.ms=100 --from kafka://" + old.KafkaAddr()
}

// Goal: a move works through the commands, with the exit codes that scripts need. Method: a second node is the source.
func TestMirrorLife(t *testing.T) {
	old, here := oldSite(t), site{t, clustertest.Start(t, siteConfig())}
	here.does(0, addFrom(old)+" --dry-run", `(?s)orders\t3\t3\t.*copies +2 topics with 4 partitions: 3 offsets`)
	here.does(3, "mirror status old", "not found")
	here.does(1, addFrom(old)+" transforms=a topic.creation.default.partitions=1", "transforms: does not apply to a mirror")
	here.does(1, addFrom(here), "this very cluster")
	here.does(0, addFrom(old)+" --exclude logs", "added mirror old")
	here.does(4, addFrom(old), "has that name")
	here.does(0, "mirror status old --wait 50s", `(?s)state +following.*\norders\tfollowing\t3\t100%\t0\t`)
	here.does(0, "mirror ls", `\nold\t127.0.0.1:\d+\tfollowing\t1\t100%`)
	here.does(3, "mirror status old logs", `no topic "logs"`)
	here.does(0, "topic ls", `\norders\t3\t1\t3\told\n`)
	here.does(0, "topic describe orders", "mirrored, and read-only")
	here.does(0, "__complete mirror promote old o", "^orders\n")
	here.produce(1, "orders", "local\n")
	here.does(0, "mirror verify old", `\norders\tequal\t3\t0\t`)
	here.comesTo("connect ls", `\nold\tmirror\tRUNNING\t1/1\t3\t0\t0\t`)
	here.answers(http.DefaultClient, "GET", "/metrics", "", 200, `millstream_mirror_copied_records_total{mirror="old",task="0"} 3`)

	here.does(0, "mirror pause old", "paused mirror old")
	old.produce(0, "orders", "d\n")
	if s := here.status(); s.State != mirror.StatePaused || s.Healthy || s.CaughtUp || s.LagRecords != nil && !s.Stale {
		t.Errorf("while paused: %+v", s)
	}
	here.does(7, "mirror status old --wait 1ms", `(?s)^problem +the mirror is paused.*try +millstream mirror resume old`)
	here.does(0, "cluster health", "mirror old: the mirror is paused")
	here.does(1, "mirror promote old --wait 1s", "orders")
	here.does(0, "connect stop old", "")
	here.does(1, "connect offsets old --reset --yes", "cannot be changed")
	here.does(0, "mirror resume old", "resumed mirror old")
	for range 2 {
		here.does(0, "mirror alter old --exclude tmp-.*", "^changed mirror old\n$")
	}
	here.does(0, "connect describe old", `source.topics.exclude\t__.*internal\|logs\|tmp-\.\*\s`)
	here.does(0, "mirror alter old --exclude-groups tried", "^changed mirror old\n$")
	here.does(0, "mirror alter old --exclude-groups tmp", "^changed mirror old\n$")
	here.does(0, "connect describe old", `groups.exclude\tconsole-consumer-\.\*\|_\.\*\|tried\|tmp\s`)
	here.does(2, "mirror alter old --exclude a source.topics=orders", "has no effect")
	here.does(0, "mirror alter old --rate 10MiB --exclude=", `changed mirror old\nwarning: the earlier source.topics.exclude no longer .*logs`)
	here.does(0, "connect describe old", `max.bytes.per.second\t10485760`)
	here.does(0, "mirror status old logs --wait 50s", `\nlogs\tfollowing`)

	here.does(3, "mirror promote old nothing", `no topic "nothing"`)
	here.does(0, "mirror promote old orders", `\norders\tpromoted\t4 0 0\t`)
	here.does(0, "mirror promote old --format json", `(?s)"logs".*"orders".*"already": true`)
	here.produce(0, "orders", "local\n")
	here.does(0, "consume orders --exit-at-end", "^a\nb\nc\nd\nlocal\n")
	old.produce(0, "orders", "forgotten\n")
	here.comesTo("mirror status old", `(?s)^problem +the source has 1 offset of topic orders beyond the cut.*\norders\tpromoted`)
	here.does(0, "mirror rm old", "^removed mirror old\nwarning: topic orders .*partition 0 from offset 4.*\n"+
		"warning: the source has 1 offset of topic orders beyond the cut.*\n$")
	here.does(0, "mirror ls", "^NAME.*\n$")
	here.does(0, "topic ls --output name", "^logs\norders\n$")
}

// Goal: after going back, a second attempt passes only with the records that the source has got meanwhile, and both printed remedies bring
// them. Method: the mirror is paused before it is removed, and the second remedy is that for a mirror with another topic to copy.
func TestMirrorSecondAttempt(t *testing.T) {
	old, here := oldSite(t), site{t, clustertest.Start(t, siteConfig())}
	here.does(0, addFrom(old), "")
	here.does(0, "mirror promote old --reverse", "")
	here.produce(0, "orders", "d\n")
	here.comesTo("mirror promote old --end-reverse", "no longer copied back")
	here.does(0, "mirror pause old", "")
	old.produce(0, "orders", "e\n")
	here.does(0, "mirror rm old", `warning: topic orders .* does not copy \(partition 0 from offset 4\)`)

	here.does(7, addFrom(old), `(?s)blocked +topic orders: .*beyond the cut.*delete the topic here, and add the mirror again`)
	here.comesTo("mirror status old", "^problem .*beyond the cut")
	here.does(1, "mirror verify old", `\norders\tdiffers`)
	here.does(1, "mirror promote old", "beyond the cut")
	here.does(0, "mirror rm old", "")
	here.does(0, "topic delete orders --yes", "")
	old.does(0, "topic create more", "")
	here.does(0, addFrom(old), "")
	here.does(0, "mirror status old --wait 50s", "")
	here.does(0, "mirror promote old orders", `\norders\tpromoted\t5 0 0\t`)

	old.produce(0, "orders", "f\n")
	here.does(1, "mirror promote old", "exclude it from this mirror, and add a mirror of another name")
	here.does(0, "topic delete orders --yes", "")
	here.does(0, "mirror alter old --exclude orders", "")
	here.does(0, "mirror add again --topics orders --from kafka://"+old.KafkaAddr(), "")
	here.comesTo("consume orders --exit-at-end", "^a\nb\nc\nd\ne\nf\n")
}

// Goal: a removed mirror keeps its topics read-only, continues when it is added again, and can be promoted without its source. Method:
// it is removed twice, and its source ends.
func TestMirrorRemoved(t *testing.T) {
	old, here := oldSite(t), site{t, clustertest.Start(t, siteConfig())}
	here.does(0, "topic create logs", "")
	here.does(7, addFrom(old)+" --dry-run", "blocked +topic logs")
	here.does(7, addFrom(old), "is added, but will not copy everything")
	here.comesTo("connect describe old", "topic logs: not copied")
	here.does(0, "mirror alter old --topics orders", "")
	here.does(0, "mirror status old --wait 50s", "")
	here.does(0, "mirror rm old", "stay read-only")
	here.does(0, "topic ls --output name", "connect-old-positions")
	here.produce(1, "orders", "local\n")
	here.does(0, "mirror ls", `\nold\t-\tremoved\t1\t`)
	here.does(3, "mirror pause old", "has been removed")
	here.does(1, "mirror verify old", "has been removed")
	here.run("name: old\nconnector.class: generator\ntopic: t\n", "connect create -").must(t, exitConflict).says(t, "a mirror named old")

	old.produce(0, "orders", "d\n")
	here.does(0, addFrom(old)+" --topics orders --format json", `(?s)^\{.*"plan".*"status"`)
	here.comesTo("consume orders --exit-at-end", "^a\nb\nc\nd\n")
	if err := old.Close(); err != nil {
		t.Fatal(err)
	}
	here.comesTo("mirror status old", `(?s)^problem .*state +waiting`)
	here.does(0, "connect restart old", "")
	here.comesTo("cluster health", "mirror old: no connection to the source")
	if s := here.status(); s.Healthy || s.LagRecords != nil && !s.Stale {
		t.Errorf("without a source: %+v", s)
	}
	here.does(0, "mirror rm old", "")
	here.does(1, "mirror promote old", "--force")
	here.does(0, "mirror promote old --force", `\norders\tpromoted\t4 0 0\tforced`)
	here.does(0, "mirror promote old --force", `\norders\tpromoted before\t4 0 0\tforced`)
	here.produce(0, "orders", "local\n")
	here.run("name: numbers\nconnector.class: generator\ntopic: t\ncount: 1\n", "connect create -").must(t, 0)
	here.does(3, "mirror rm numbers", "not found")
}

// Goal: any node adds up the tasks of all nodes, and the routes respond as their document says. Method: three nodes with a task each,
// and a client that checks each response.
func TestMirrorOnThreeNodes(t *testing.T) {
	old, nodes := oldSite(t), clustertest.StartThree(t, siteConfig())
	site{t, nodes[0]}.does(0, addFrom(old)+" --tasks 3", "")
	for _, node := range nodes {
		site{t, node}.does(0, "mirror status old --wait 50s", `copied +100% of 3 offsets in 4 partitions`)
	}
	here, path := site{t, nodes[2]}, "/api/v1/mirrors"
	checked := routertest.Client(t, "http://"+here.HTTPAddr(), http.DefaultTransport)
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	here.answers(checked, "GET", path, "", 200, `"following"`)
	here.answers(checked, "GET", path+"/new", "", 404, "not found")
	here.answers(checked, "GET", "/api/v1/topics/orders", "", 200, `"mirror":"old"`)
	here.answers(checked, "POST", path+"/new/plan", `{"config":{"bootstrap.servers":"`+old.KafkaAddr()+`"}}`, 200, `"blocks":true`)
	here.answers(checked, "POST", path+"/old/verify", "", 200, `"verdict":"equal"`)
	here.answers(checked, "POST", path+"/old/promote", `{"topics":[]}`, 400, "is empty")
	here.answers(checked, "POST", path+"/old/promote", `{"topic":"logs"}`, 400, "unknown field")
	here.answers(checked, "POST", path+"/old/promote", `{"topics":["orders"],"reverse":true}`, 200, `"cut":[3,0,0]`)
	here.answers(checked, "GET", path+"/old", "", 200, `"cut":[3,0,0]`)
	here.produce(0, "orders", "new\n")
	here.does(0, "mirror status old --wait 50s", `\norders\treversed\t`)
	here.does(0, "mirror promote old orders --end-reverse", `\norders\tno longer copied back`)
	old.does(0, "consume orders --exit-at-end", "^a\nb\nc\nnew\n")
}

// Goal: a removed mirror without topics says that it has left the registry read-only, with a remedy that works. Method: it copies only a
// schema.
func TestMirrorLeavesRegistry(t *testing.T) {
	old, here := oldSite(t), site{t, clustertest.Start(t, siteConfig())}
	old.run(`{"type":"string"}`, "schema register orders-value - --type avro").must(t, 0)
	here.does(0, addFrom(old)+" --topics none --no-check", "")
	here.comesTo("schema ls", "orders-value")
	here.does(0, "mirror rm old", "registry stays read-only until `millstream schema adopt`")
	register := func() outcome { return here.run(`{"type":"int"}`, "schema register own-value - --type avro") }
	register().must(t, 1)
	here.does(0, "schema adopt", "")
	register().must(t, 0)
}
