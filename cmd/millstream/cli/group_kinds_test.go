//go:build node || integration

package cli

import (
	"context"
	"errors"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/gateway/http/router/routertest"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/integration"
)

// groupNode is a node whose topic jobs has 4 records in each of 2 partitions.
type groupNode struct {
	*cluster.Member
	t   *testing.T
	ctx context.Context
	env []string
}

func startGroupNode(t *testing.T) groupNode {
	const anyPort = "127.0.0.1:0"
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	m := clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), GRPC: anyPort, Kafka: anyPort, HTTP: anyPort})
	n := groupNode{m, t, ctx, []string{"MILLSTREAM_ADDR=" + m.GRPCAddr()}}
	n.prints("topic create jobs --partitions 2")
	for _, partition := range []string{"0", "1"} {
		commandLine(t, "a\nb\nc\nd\n", n.env, "produce", "jobs", "--partition", partition).must(t, 0)
	}
	return n
}

func (n groupNode) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n groupNode) run(line string) outcome {
	return commandLine(n.t, "", n.env, strings.Fields(line)...)
}

// prints wants a command to succeed with an output that matches all patterns. Runs of white space count as one blank.
func (n groupNode) prints(line string, patterns ...string) {
	n.t.Helper()
	out := n.run(line).must(n.t, 0).stdout
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(strings.Join(strings.Fields(out), " ")) {
			n.t.Errorf("%s does not print %q:\n%s", line, pattern, out)
		}
	}
}

// serves repeats an HTTP request until its response has a text. Those of the API must match its OpenAPI document.
func (n groupNode) serves(method, path, body, text string) {
	n.t.Helper()
	base := "http://" + n.HTTPAddr()
	c := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	if strings.HasPrefix(path, "/api/") {
		c = routertest.Client(n.t, base, c.Transport)
	}
	var got strings.Builder
	harness.Await(n.t, time.Minute, func() bool {
		request, err := http.NewRequestWithContext(n.ctx, method, base+path, strings.NewReader(body))
		n.check(err)
		response, err := c.Do(request)
		n.check(err)
		got.Reset()
		_, err = io.Copy(&got, response.Body)
		n.check(errors.Join(err, response.Body.Close()))
		return strings.Contains(got.String(), text)
	}, "%s in %s: %.2000s", text, path, &got)
}

// consume returns a Kafka client that has received all records, and passes each to handle.
func (n groupNode) consume(handle func(*kgo.Client, *kgo.Record), options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(n.KafkaAddr()), kgo.ConsumeTopics("jobs"))...)
	n.check(err)
	n.t.Cleanup(c.Close)
	for received := 0; received < 8; {
		fetches := c.PollFetches(n.ctx)
		n.check(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { handle(c, r); received++ })
	}
	return c
}

// Goal: group settings and cluster-wide defaults can be listed, changed and reset. Method: the commands, and HTTP for the same.
func TestConfigCommands(t *testing.T) {
	t.Parallel()
	n := startGroupNode(t)
	n.prints("group config g --set share.delivery.count.limit=3 --dry-run", "would alter")
	n.prints("group config --output json", `^\[\]$`)
	n.prints("group config g --set share.delivery.count.limit=3")
	n.prints("cluster config --set group.share.record.lock.duration.ms=2000 --set log.retention.ms=3600000")
	n.prints("group config g", "count.limit 3 group", "duration.ms 2000 cluster", "reset latest default")
	n.prints("group config", "VALUE g share.delivery.count.limit 3$")
	printed := n.run("group config --output json").must(t, 0).stdout + n.run("cluster config --output json").must(t, 0).stdout
	golden(t, "dynamic_config.txt", printed)
	n.prints("topic describe jobs", " retention.ms 3600000 cluster default")
	n.serves("GET", "/api/v1/cluster/configs", "", `"log.retention.ms","value":"3600000","default":false`)
	n.serves("PATCH", "/api/v1/groups/g/configs", `{"configs":{"share.delivery.count.limit":null,"share.session.timeout.ms":9000}}`, "")
	n.prints("group config", "VALUE g share.session.timeout.ms 9000$")
	n.prints("cluster config --unset log.retention.ms")
	n.prints("cluster config", "log.retention.ms -1 default")
	for line, want := range map[string]string{
		"group config g --set share.delivery.count.limit=1": "from 2 to 25", "group config --set a=b": "NAME",
		"cluster config --unset retention.ms": "nearest is log.retention.ms", "cluster config --set num.partitions=9": "restart",
		"group ls --kind streams": "classic, consumer",
	} {
		if o := n.run(line); o.code == 0 || !strings.Contains(o.stderr, want) {
			t.Errorf("%s: %+v", line, o)
		}
	}
}

// Goal: a group of the consumer protocol is listed, described, measured, reset and deleted. Method: franz-go commits offset 1.
func TestConsumerProtocolGroup(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	n := startGroupNode(t)
	member := n.consume(func(c *kgo.Client, r *kgo.Record) {
		if r.Offset == 0 {
			n.check(c.CommitRecords(n.ctx, r))
		}
	}, kgo.ConsumerGroup("billing"), kgo.DisableAutoCommit(), kgo.ServerSideBalancer())
	n.prints("group ls --kind consumer", "TYPE billing Stable consumer$")
	n.prints("group ls --kind classic --output name", "^$")
	n.prints("group describe billing", "type consumer protocol uniform", `kgo \S+ jobs 0,1 \d+ jobs `, "AT EPOCH MEMBER WHAT .*join")
	n.prints("group lag billing", `jobs 0 1 4 3 \S\S+ jobs 1 1 4 3 \S\S+`)
	n.serves("GET", "/api/v1/groups/billing", "", `"topics":["jobs"],"target":{"jobs":[0,1]}`)
	n.serves("GET", "/metrics", "", `millstream_group_lag_records{group="billing"} 6`)
	n.serves("GET", "/metrics", "", `millstream_group_info{group="billing",kind="consumer"} 1`)
	g, err := n.Client().DescribeGroup(n.ctx, "billing")
	if err != nil || g.Kind != client.GroupConsumer || len(g.Members[0].Target) != 2 || g.Members[0].Epoch != g.AssignmentEpoch {
		t.Errorf("in process: %+v, %v", g, err)
	}
	n.run("group reset billing --to-start").must(t, exitConflict)
	member.Close()
	n.prints("group reset billing --shift 2 --execute")
	n.prints("group lag billing", "jobs 0 3 4 1 - jobs 1 3 4 1 -")
	n.prints("group delete billing --yes")
	n.prints("group ls --output name", "^$")
}

// Goal: a share group and its queue are one thing, whose lag leaves out what is done beyond the start offset. Method: a queue worker
// holds the first record of each partition and acknowledges the others; a Kafka member joins; each API resets the group.
func TestShareGroup(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	n := startGroupNode(t)
	n.prints("group config my.workers --set share.auto.offset.reset=earliest --set share.record.lock.duration.ms=3600000")
	member := n.consume(func(_ *kgo.Client, r *kgo.Record) { r.Ack(kgo.AckAccept) }, kgo.ShareGroup("my.workers"))
	n.check(member.FlushAcks(n.ctx))
	n.prints("group describe my.workers", "type share", `kgo \S+ jobs 0,1 \d+ jobs `, "jobs 0 4 0 0 0 0 0 -", "WHAT .*join")
	n.run("group reset my.workers --to-start").must(t, exitConflict)
	n.run("group delete my.workers --yes").must(t, exitConflict)
	member.Close()
	n.prints("group reset my.workers --to-start --execute", "jobs 0 4 0 jobs 1 4 0")
	for taken := 0; taken < 8; {
		deliveries, err := n.Client().Queue("jobs", "my.workers").Take(n.ctx, 8)
		n.check(err)
		for _, d := range deliveries {
			if taken++; d.Offset > 0 {
				n.check(d.Ack(n.ctx))
			}
		}
	}
	n.serves("GET", "/metrics", "", `millstream_group_lag_records{group="my.workers"} 2`)
	n.serves("GET", "/api/v1/groups/my.workers", "", `"committed":0,"end":4,"lag":1,"member":"","in_flight":1`)
	n.serves("GET", "/api/v1/groups", "", `"kind":"share"`)
	n.prints("group ls", "OUT my.workers Empty share jobs 0 2$")
	n.prints("group ls --output name", "^my.workers$")
	n.prints("group lag my.workers", "jobs 0 0 4 1 - jobs 1 0 4 1 -")
	n.prints("group delete my.workers --dry-run", "1 queue and 2 offsets not done")

	n.serves("POST", "/api/v1/groups/my.workers/reset", `{"to":"+1","execute":true}`, `"from":0,"to":1`)
	_, err := n.Client().ResetGroup(n.ctx, "my.workers", client.Reset{Shift: 1})
	n.check(err)
	conn, err := grpc.NewClient(n.GRPCAddr(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	n.check(err)
	defer func() { n.check(conn.Close()) }()
	shift := &apiv1.ResetOffsetsRequest{Group: "my.workers", To: &apiv1.ResetOffsetsRequest_Shift{Shift: 1}}
	_, err = apiv1.NewGroupsClient(conn).ResetOffsets(n.ctx, shift)
	n.check(err)
	n.prints("group lag my.workers", "jobs 0 3 4 1 - jobs 1 3 4 1 -")
	n.check(n.Client().DeleteShareOffsets(n.ctx, "my.workers", "jobs"))
	n.prints("group lag my.workers --output json", `^\[\]$`)
	n.prints("group reset my.workers --topic jobs --to-end --execute", "jobs 0 - 4")
	n.prints("group delete my.workers --yes")
	n.prints("group ls --output name", "^$")
}
