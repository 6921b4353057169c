//go:build integration

package actorops

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/call"
)

const (
	mailbox = "app-mailbox.notes-repartition"
	limit   = 2 * time.Minute
)

var (
	notes    = actor.NewType[string, string, string]("notes")
	internal = []string{mailbox, "app-notes-changelog", "app-notes.system-changelog", "app-replies.notes-repartition"}
)

func note(ctx *actor.Context[string, string, string], m string) error {
	switch ctx.State += m[:min(len(m), 1)]; m {
	case "fail":
		return errors.New("broken")
	case "echo":
		ctx.Delete()
		actor.Tell(ctx, notes, map[bool]string{true: "pong", false: "ping"}[ctx.ID() == "ping"], m)
	case "spin":
		ctx.Delete()
		ctx.SetTimer("again", 0, m)
	case "later":
		ctx.SetTimer("once", 10*time.Millisecond, "timer")
	}
	ctx.Reply(ctx.State)
	return nil
}

type node struct {
	*cluster.Member
	t   *testing.T
	ctx context.Context
}

func start(t *testing.T) node {
	t.Parallel()
	return startFor(t, limit)
}

func startFor(t *testing.T, longest time.Duration) node {
	ctx, cancel := context.WithTimeout(t.Context(), longest)
	t.Cleanup(cancel)
	n := node{clustertest.Start(t, cluster.Config{DataDir: t.TempDir()}), t, ctx}
	_, err := n.Client().CreateTopic(ctx, client.NewTopic{Name: "in", Partitions: 2})
	n.ok(err)
	return n
}

func (n node) ok(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// topology has the notes, after other types.
func (n node) topology(others []string, opts ...actor.Option) *topology.Topology {
	b := topology.NewBuilder("app")
	for _, name := range others {
		actor.Define(b, actor.NewType[string, string, string](name), note)
	}
	actor.Define(b, notes, note, opts...).Feed(topology.From(b, topology.Topic[string, string]{Name: "in"}))
	topo, err := b.Build()
	n.ok(err)
	return topo
}

func (n node) run(topo *topology.Topology) (stop func()) {
	ctx, cancel := context.WithCancel(n.ctx)
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx, topo) }()
	stop = sync.OnceFunc(func() { cancel(); n.ok(<-ended) })
	n.t.Cleanup(stop)
	return stop
}

func (n node) produce(id, m string) {
	_, err := n.Client().Produce(n.ctx, client.Record{Topic: "in", Key: []byte(id), Value: []byte(m)})
	n.ok(err)
}

func (n node) call(id, m string) string {
	n.t.Helper()
	reply, err := actor.Call(n.ctx, n, "app", notes, id, m, actor.WaitRunning())
	n.ok(err)
	return reply
}

func (n node) awaitState(id, want string) {
	n.t.Helper()
	harness.Await(n.t, limit, func() bool { return n.call(id, "") == want }, "the state %q of %s", want, id)
}

// Goal: actors keep their state when an input grows and when types and options change, and a reset removes all of it. Method: twenty
// actors get one input after each change.
func TestChangesKeepState(t *testing.T) {
	n := start(t)
	round := func(m, want string) {
		for id := range 20 {
			n.produce(strconv.Itoa(id), m)
		}
		for id := range 20 {
			n.awaitState(strconv.Itoa(id), want)
		}
	}
	stop := n.run(n.topology(nil))
	round("x", "x")
	n.ok(n.Client().AddPartitions(n.ctx, "in", 7))
	round("x", "xx")
	stop()
	stop = n.run(n.topology([]string{"first"}, actor.Concurrent(4)))
	round("x", "xxx")
	n.call("0", "c")
	stop()
	reset, err := n.ResetApp(n.ctx, "app", true)
	n.ok(err)
	if len(reset.Topics) != 2*len(internal) {
		t.Errorf("the reset has deleted %q", reset.Topics)
	}
	n.run(n.topology(nil))
	round("x", "xxxx")
}

// Goal: a mailbox with more partitions never runs. Method: only the mailbox grows, and then all topics of its type.
func TestGrownMailboxIsRefused(t *testing.T) {
	n := start(t)
	stop := n.run(n.topology(nil))
	n.call("a", "x")
	stop()
	for _, topic := range internal {
		n.ok(n.Client().AddPartitions(n.ctx, topic, 5))
		if err := n.Run(n.ctx, n.topology(nil)); !errors.Is(err, fault.InvalidRequest) || !strings.Contains(err.Error(), "partitions") {
			t.Fatalf("after %s has grown: %v", topic, err)
		}
	}
}

// Goal: deleted messages show in the status, and a mailbox gets its retention back. Method: both are done while the application is stopped.
func TestLostMessagesAreReported(t *testing.T) {
	n := start(t)
	topo := n.topology(nil, actor.Partitions(1))
	stop := n.run(topo)
	n.call("a", "x")
	stop()
	n.ok(actor.Send(n.ctx, n, "app", notes, "a", "y"))
	n.ok(n.Client().AlterConfigs(n.ctx, client.ConfigChange{Topic: mailbox, Set: map[string]string{"retention.ms": "60000"}}))
	_, err := n.Client().DeleteRecords(n.ctx, mailbox, 0, client.ToHighWatermark)
	n.ok(err)
	n.run(topo)
	harness.Await(t, limit, func() bool {
		r, err := n.AppReport("app")
		return err == nil && r.Degraded.Records == 1 && strings.Contains(r.Degraded.Detail, mailbox)
	}, "the report of the loss")
	configs, err := n.Client().DescribeConfigs(n.ctx, mailbox)
	if !slices.ContainsFunc(configs, func(c client.ConfigEntry) bool { return c.Key == "retention.ms" && c.Value == "-1" }) {
		t.Errorf("the mailbox has %+v, %v", configs, err)
	}
}

// Goal: a failed message is skipped at the offset that its error names. Method: inline and concurrent handlers under Fail.
func TestSkipFailedMessage(t *testing.T) {
	n := start(t)
	for id, topo := range map[string]*topology.Topology{"inline": n.topology(nil), "concurrent": n.topology(nil, actor.Concurrent(2))} {
		for _, m := range []string{"a", "fail", "b"} {
			n.produce(id, m)
		}
		e, failed := errors.AsType[*topology.RecordError](n.Run(n.ctx, topo))
		if !failed {
			t.Fatal("the run has not failed")
		}
		_, err := n.SkipRecord(n.ctx, "app", e.Topic, e.Partition, e.Offset, true)
		n.ok(err)
		stop := n.run(topo)
		n.awaitState(id, "ab")
		stop()
	}
}

// Goal: an endless exchange and a zero-delay timer hold up no input, call, timer, pause or stop. Method: all in one task.
func TestEndlessActorsStarveNobody(t *testing.T) {
	n := start(t)
	n.run(n.topology(nil, actor.Partitions(1)))
	n.call("ping", "echo")
	n.call("spinner", "spin")
	for id := range 10 {
		n.produce(strconv.Itoa(id), "later")
		n.awaitState(strconv.Itoa(id), "lt")
	}
	n.ok(n.PauseApp(n.ctx, "app"))
	n.ok(n.ResumeApp(n.ctx, "app"))
}

// Goal: a message in the wrong partition starts no second actor, and is reported. Method: a producer writes one id to both partitions.
func TestMisplacedMessageIsDeadLetter(t *testing.T) {
	n := start(t)
	n.run(n.topology(nil, actor.Partitions(2)))
	n.call("a", "x")
	r := client.Record{Topic: mailbox, Key: []byte("a"), Value: []byte("y")}
	for _, r := range []client.Record{r.At(0), r.At(1)} {
		_, err := n.Client().Produce(n.ctx, r)
		n.ok(err)
	}
	n.awaitState("a", "xy")
	harness.Await(t, limit, func() bool {
		r, err := n.AppReport("app")
		return err == nil && strings.Contains(r.Degraded.Detail, "not in the partition of its actor")
	}, "the report of the dead letter")
}

// Goal: the description of an actor has the error that its policy retries, until the message is skipped. Method: an inline handler, whose
// task stands still; and concurrent ones, of which two actors in one task fail alike.
func TestRetriedMessageIsDescribed(t *testing.T) {
	retry := actor.OnError(func(context.Context, *topology.RecordError) topology.Decision { return topology.RetryAfter(time.Hour) })
	for name, c := range map[string]struct {
		ids  []string
		opts []actor.Option
	}{
		"inline":     {[]string{"a"}, nil},
		"concurrent": {[]string{"a", "b"}, []actor.Option{actor.Concurrent(2)}},
		"blocking":   {[]string{"a", "b"}, []actor.Option{actor.Concurrent(2), actor.BlockOnError()}},
	} {
		t.Run(name, func(t *testing.T) {
			n := start(t)
			n.run(n.topology(nil, append(c.opts, retry, actor.Partitions(1))...))
			n.call("healthy", "x")
			awaitRetrying := func(id string, want bool) (d call.Description) {
				harness.Await(t, limit, func() bool {
					var err error
					d, err = n.Client().ActorOperator().DescribeActor(n.ctx, call.Address{App: "app", Type: "notes", ID: id}, false)
					return err == nil && (d.Retrying != nil) == want
				}, "retrying of %s: %t", id, want)
				return d
			}
			for _, id := range c.ids {
				n.ok(actor.Send(n.ctx, n, "app", notes, id, "fail"))
				awaitRetrying(id, true)
			}
			awaitRetrying("healthy", false)
			f := awaitRetrying("a", true).Retrying
			if f.Error != "broken" || !strings.Contains(f.Message.Text, "fail") {
				t.Errorf("%+v", f)
			}
			_, err := n.SkipRecord(n.ctx, "app", mailbox, 0, record.Offset(f.Message.Offset), true)
			n.ok(err)
			awaitRetrying("a", false)
		})
	}
}
