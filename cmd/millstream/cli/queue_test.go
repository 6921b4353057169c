//go:build node || integration

package cli

import (
	"context"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/grpc"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
)

var timesAndPorts = regexp.MustCompile(`\d{4}-\d\d-\d\d[T ][\d:.]+Z?|127\.0\.0\.1:\d+`)

// Goal: a queue's whole life at the command line: work on it, list, describe, lag, reset, delete, with stable output. Method: the
// commands against a node in this process, while a program holds one record and has put off another; what they print is golden.
func TestQueueLife(t *testing.T) {
	t.Parallel()
	env := memberWith(t, 2, "jobs")
	cmd := func(line string) outcome { return commandLine(t, "", env, strings.Fields(line)...) }
	var said strings.Builder
	say := func(lines ...string) {
		for _, line := range lines {
			said.WriteString("$ " + line + "\n" + timesAndPorts.ReplaceAllString(cmd(line).must(t, 0).stdout, "…"))
		}
	}
	commandLine(t, "a\nb\nc\nd\n", env, "produce", "jobs", "--partition", "1").must(t, 0)
	commandLine(t, "late\n", env, "produce", "jobs", "--partition", "0", "--delay", "1h", "--ttl", "2h").must(t, 0)
	say("consume jobs --partition 0 -n 1 -f %h\\n", "consume jobs --queue work -n 1")

	cl, err := dialMember(t.Context(), way{addr: strings.TrimPrefix(env[0], "MILLSTREAM_ADDR=")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = cl.Close() }()
	q := cl.Queue("jobs", "work")
	if err := q.Update(t.Context(), client.QueueConfig{Filters: []string{"", "eu.>"}, AckWait: time.Hour, MaxDeliveries: 5}); err != nil {
		t.Fatal(err)
	}
	taken, err := q.Take(t.Context(), 2)
	if err != nil || len(taken) != 2 {
		t.Fatal(taken, err)
	}
	if err := taken[1].Later(t.Context(), time.Hour); err != nil {
		t.Fatal(err)
	}
	cmd("group reset readers --topic jobs --to-start --execute").must(t, 0)
	say("group ls", "group ls --output json", "group ls --state active --output name", "consume jobs --queue work --exit-at-end",
		"group describe work", "group describe work --records 1 --output json", "group lag work", "group reset work --to-start",
		"group reset work --topic jobs:1 --shift 1 --execute", "consume jobs --queue work --exit-at-end", "__complete group describe w",
		"group delete work --dry-run", "group delete work readers --yes", "group ls")
	golden(t, "queue.txt", said.String())
}

// Goal: a name that several have means the group as ever, and else never a queue by chance; a wrong command line says what is
// wrong. Method: two queues and then a group of one name.
func TestQueueNames(t *testing.T) {
	t.Parallel()
	env := memberWith(t, 1, "a", "b")
	cmd := func(line string) outcome { return commandLine(t, "", env, strings.Fields(line)...) }
	cmd("group reset same --topic a --to-start --execute").must(t, 0)
	cmd("consume a --queue same --exit-at-end").must(t, 0)
	cmd("consume b --queue same --exit-at-end -o end").must(t, 0)
	if o := cmd("group describe same").must(t, 0); !strings.HasPrefix(o.stdout, "group ") || !strings.Contains(o.stderr, "--queue-of a or b") {
		t.Errorf("beside a group:\n%s%s", o.stdout, o.stderr)
	}
	if o := cmd("group describe same --queue-of b").must(t, 0); !strings.Contains(o.stdout, "begins at      end") {
		t.Errorf("the queue of b:\n%s", o.stdout)
	}
	if o := cmd("group delete same --yes").must(t, 0); o.stdout != "deleted group same\n" {
		t.Errorf("beside a group: %s", o.stdout)
	}
	for _, line := range []string{"describe same", "lag same", "reset same --to-end", "delete same --yes"} {
		cmd("group "+line).must(t, exitUsage).says(t, `2 topics have a queue "same"`, "--queue-of a")
	}
	if o := cmd("group reset same --to-end --topic b").must(t, 0); !strings.Contains(o.stderr, `this is the queue "same" of topic "b"`) {
		t.Errorf("a reset that could have made a group: %s", o.stderr)
	}
	cmd("group reset same --to-end --topic b --queue-of a").must(t, exitUsage).says(t, `does not read topic "b"`)
	cmd("group describe other --queue-of a").must(t, exitNotFound).says(t, `there is no queue "other" of topic "a"`)
	cmd("consume c --queue same --exit-at-end").must(t, exitNotFound).says(t, `no topic "c"`)
	cmd("consume a --queue x.y").must(t, exitFailure).says(t, "cannot be the name of a queue")
	refusals(t, []refusal{
		{"consume a b --queue q", exitUsage, []string{"one TOPIC"}},
		{"consume a --queue q -g g", exitUsage, []string{"exclude each other"}},
		{"consume a --queue q --partition 0", exitUsage, []string{"exclude each other"}},
		{"consume a --queue q -o -5", exitUsage, []string{"the start of a new one"}},
		{"produce a --delay -1s", exitUsage, []string{"negative"}},
		{"produce a --ttl 0s", exitUsage, []string{"not positive"}},
		{"produce a --delay 1m --ttl 1m", exitUsage, []string{"never delivered"}},
	})
}

// earlier is a node from before queues, with one group.
type earlier struct {
	apiv1.UnimplementedTopicsServer
	apiv1.UnimplementedGroupsServer
	refusals *atomic.Int32
}

func (earlier) DescribeCluster(context.Context, *apiv1.DescribeClusterRequest) (*apiv1.DescribeClusterResponse, error) {
	return &apiv1.DescribeClusterResponse{}, nil
}

func (earlier) ListGroups(context.Context, *apiv1.ListGroupsRequest) (*apiv1.ListGroupsResponse, error) {
	return &apiv1.ListGroupsResponse{Groups: []*apiv1.ListedGroup{{Name: "old", State: "Empty"}}}, nil
}

func (e earlier) DescribeGroups(_ context.Context, r *apiv1.DescribeGroupsRequest) (*apiv1.DescribeGroupsResponse, error) {
	if r.Names[0] == "odd" {
		return nil, wire.StatusOf(fault.New(fault.InvalidRequest, "refusal %d", e.refusals.Add(1)))
	}
	d := &apiv1.GroupDescription{Name: r.Names[0], State: "Dead"}
	if d.Name == "old" {
		d.State = "Empty"
	}
	return &apiv1.DescribeGroupsResponse{Groups: []*apiv1.GroupDescription{d}}, nil
}

// Goal: the commands of groups work as before against a node that knows no queues. Method: a server without that service.
func TestGroupsOfAnEarlierMember(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer()
	apiv1.RegisterTopicsServer(s, earlier{})
	apiv1.RegisterGroupsServer(s, earlier{refusals: new(atomic.Int32)})
	go func() { _ = s.Serve(l) }()
	defer s.Stop()
	cmd := func(line string) outcome {
		return commandLine(t, "", []string{"MILLSTREAM_ADDR=" + l.Addr().String()}, strings.Fields(line)...)
	}
	if o := cmd("group ls").must(t, 0); o.stdout != "NAME\tSTATE\tTYPE\nold\tEmpty\t-\n" || o.stderr != "" {
		t.Errorf("%q, %q", o.stdout, o.stderr)
	}
	cmd("group describe old").must(t, 0)
	cmd("group describe new").must(t, exitNotFound).says(t, `there is no group "new"`)
	cmd("group describe new --queue-of t").must(t, exitFailure).says(t, "does not support queues", "upgrade")
	cmd("group describe odd").must(t, exitFailure).says(t, "refusal 1") // after a timeout only the first attempt knows why
}

// Goal: a description says what an acknowledgement means. Method: a NATS client makes a consumer of each policy.
func TestQueueAckPolicy(t *testing.T) {
	t.Parallel()
	m := clustertest.Start(t, cluster.Config{GRPC: "127.0.0.1:0", NATS: "127.0.0.1:0"})
	env := []string{"MILLSTREAM_ADDR=" + m.GRPCAddr()}
	commandLine(t, "", env, "topic", "create", "t", "--partitions", "1").must(t, 0)
	nc, err := nats.Connect(m.NATSAddr(), nats.Timeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	for _, policy := range []string{"explicit", "all", "none"} {
		body := `{"stream_name":"t","config":{"durable_name":"` + policy + `","ack_policy":"` + policy + `"}}`
		if _, err := nc.Request("$JS.API.CONSUMER.CREATE.t."+policy, []byte(body), time.Minute); err != nil {
			t.Fatal(err)
		}
		if o := commandLine(t, "", env, "group", "describe", policy).must(t, 0); !strings.Contains(o.stdout, "ack policy     "+policy+"\n") {
			t.Errorf("%s:\n%s", policy, o.stdout)
		}
	}
}
