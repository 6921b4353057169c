//go:build node || integration

package api_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/connectors/generator"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/connect"
)

type facts = map[string]func(live.State) bool

// runCopier runs the application "copier", from "in" to "out", until the test ends.
func (r *rig) runCopier() {
	b := topology.NewBuilder("copier")
	in, out := topology.NewTopic[string, string]("in", nil, nil), topology.NewTopic[string, string]("out", nil, nil)
	topology.MapValues(topology.From(b, in, topology.FromEarliest()), strings.ToUpper).To(out)
	built, err := b.Build()
	check(r.t, err)
	r.again(func(ctx context.Context) { _ = r.Run(ctx, built) })
}

// Goal: the feed shows records on their way from a client through an application to a group, and who is no client. Method: all of
// them run in the process, and a viewer applies the events.
func TestFlow(t *testing.T) {
	t.Parallel()
	r := startLive(t, nil)
	r.topic("in", 2, 1)
	r.topic("out", 1, 1)
	r.runCopier()
	r.writeAlways(r.NewClient(), "in")
	group, err := r.NewClient(client.WithClientID("__proto__")).Group(t.Context(), "readers", []string{"out"},
		client.WithStart(client.FromEarliest()), client.WithAutoCommit(20*time.Millisecond))
	check(t, err)
	r.again(func(ctx context.Context) { _, _ = group.Poll(ctx) })
	page := r.NewClient(client.WithClientID("millstream-console")).Consumer()
	check(t, page.Assign(t.Context(), "in", client.FromEarliest()))
	_, err = page.Poll(t.Context())
	check(t, err)
	s := r.view().until(facts{
		"topics move": func(s live.State) bool { return s.Topics["in"].Rate > 0 && s.Topics["out"].Records > 0 },
		"the application moves": func(s live.State) bool {
			a := s.Apps["copier"]
			return a.Running == 2 && a.Tasks == 2 && a.Rate > 0 && a.CPU >= 0 && a.Inputs["in"].Lag != nil && a.Outputs["out"].Rate > 0 &&
				slices.ContainsFunc(slices.Collect(maps.Values(a.Operators)), func(o live.Operator) bool { return o.In > 0 && o.Records > 0 })
		},
		"it owns its group": func(s live.State) bool { return s.Groups["copier"].Owner == "app:copier" },
		"the group moves": func(s live.State) bool {
			g := s.Groups["readers"]
			return g.State == "Stable" && g.Members == 1 && g.Topics["out"].Rate > 0
		},
		"clients move": func(s live.State) bool {
			return s.Clients["millstream-go"].Writes["in"].BytesRate > 0 && s.Clients["__proto__"].Reads["out"].Rate > 0
		},
		"all is well": func(s live.State) bool {
			m := s.Members["1"]
			return s.Health.OK && m.Up && m.Controller && m.Leads == m.Replicas && m.Leads >= 3 && m.FreeBytes > 0
		},
	})
	if len(s.Clients) != 2 || s.Cluster != r.ClusterID() || !s.Topics["__consumer_offsets"].Internal {
		t.Errorf("clients %v in cluster %q", s.Clients, s.Cluster)
	}
	var all struct{ Members []live.Actors }
	r.get("actors", http.StatusOK, &all)
	for _, want := range []live.Actor{
		{Kind: "partition", Name: "in/1", Role: "leader"}, {Kind: "task", Name: "copier/0_1"}, {Kind: "group", Name: "readers"},
	} {
		if !slices.ContainsFunc(all.Members[0].Actors, func(a live.Actor) bool {
			return a.Kind == want.Kind && a.Name == want.Name && a.Role == want.Role && a.SinceMs > 0
		}) {
			t.Errorf("no %+v in %+v", want, all)
		}
	}
	if !slices.ContainsFunc(all.Members[0].Kinds, func(k live.Kind) bool { return k.Kind == "task" && k.Count == 2 && k.Received > 0 }) {
		t.Errorf("kinds: %+v", all.Members[0].Kinds)
	}
}

// Goal: clients of the listeners are shown under their ids. Method: one of each writes and reads; that of NATS pulls from a
// consumer.
func TestClientsOfDoors(t *testing.T) {
	t.Parallel()
	r := startLive(t, func(c *cluster.Config) { c.Kafka, c.GRPC, c.NATS = loopback, loopback, loopback })
	r.topic("t", 1, 1)
	k, err := kgo.NewClient(kgo.SeedBrokers(r.KafkaAddr()), kgo.ClientID("kafka"), kgo.ConsumeTopics("t"))
	check(t, err)
	t.Cleanup(k.Close)
	r.again(func(ctx context.Context) {
		k.ProduceSync(ctx, &kgo.Record{Topic: "t"})
		k.PollFetches(ctx)
	})
	g, err := remote.Dial(t.Context(), r.GRPCAddr(), remote.WithClientID("grpc"))
	check(t, err)
	t.Cleanup(func() { _ = g.Close() })
	from := g.Consumer()
	check(t, from.Assign(t.Context(), "t", client.FromEarliest()))
	r.writeAlways(g, "t")
	r.again(func(ctx context.Context) { _, _ = from.Poll(ctx) })
	n, err := nats.Connect("nats://"+r.NATSAddr(), nats.Name("jet"))
	check(t, err)
	t.Cleanup(n.Close)
	js, err := n.JetStream(nats.MaxWait(limit))
	check(t, err)
	_, err = js.AddStream(&nats.StreamConfig{Name: "S", Subjects: []string{"s"}})
	check(t, err)
	pull, err := js.PullSubscribe("s", "d")
	check(t, err)
	r.again(func(ctx context.Context) {
		_, _ = js.Publish("s", nil, nats.Context(ctx))
		_, _ = pull.Fetch(1, nats.MaxWait(time.Second))
	})
	want := facts{}
	for id, topic := range map[string]string{"kafka": "t", "grpc": "t", "jet": "S"} {
		want[id+" writes"] = func(s live.State) bool { return s.Clients[id].Writes[topic].Rate > 0 }
		want[id+" reads"] = func(s live.State) bool { return s.Clients[id].Reads[topic].Rate > 0 }
	}
	r.view().until(want)
}

// lagging makes the topic "t" with five records, of which the group "a/b" has read two.
func (r *rig) lagging(replicas int) {
	r.topic("t", 1, replicas)
	for range 5 {
		_, err := r.Client().Produce(r.t.Context(), client.Record{Topic: "t"})
		check(r.t, err)
	}
	at := client.GroupOffset{TopicPartition: client.TopicPartition{Topic: "t"}, Offset: 2}
	check(r.t, r.Client().SetGroupOffsets(r.t.Context(), "a/b", at))
}

var history = "groups/" + url.PathEscape("a/b") + "/lag-history"

// lags waits until the history has the group: under load its partition may answer too late for the first look.
func (r *rig) lags() (lags live.Lags) {
	r.view().until(facts{"the group lags": func(s live.State) bool { return s.Groups["a/b"].Lag == 3 }})
	r.get(history, http.StatusOK, &lags)
	return lags
}

// Goal: lags are exact in the feed, in the state and in the history, and the feed ends with the node. Method: a group that stands
// still.
func TestLag(t *testing.T) {
	t.Parallel()
	r := startLive(t, nil)
	r.get(history, http.StatusNotFound, nil)
	r.lagging(1)
	lags := r.lags()
	if len(lags.Rows) != 1 || lags.Rows[0].Topic != "t" || lags.Rows[0].Lags[live.Steps-1] != 3 || lags.Rows[0].Lags[0] != -1 {
		t.Errorf("history: %+v", lags)
	}
	var s live.State
	r.get("live", http.StatusOK, &s)
	if g := s.Groups["a/b"]; g.State != "Empty" || g.Topics["t"].Lag != 3 || g.Topics["t"].Rate != 0 || s.Topics["t"].Records != 5 {
		t.Errorf("state: %+v", s)
	}
	if _, ok := s.Clients["embedded"].Writes["t"]; !ok {
		t.Errorf("the member's own client is not among %v", s.Clients)
	}
	v := r.view()
	check(t, r.Close())
	if last := v.end(); !strings.Contains(last, "the node is closing") {
		t.Errorf("the feed ends with %s", last)
	}
}

// sink takes all records, or fails for good with its setting "refuse".
type sink struct{ failure string }

func (sink) Open(context.Context, []connect.Partition) error { return nil }
func (sink) Close() error                                    { return nil }

func (s sink) Write(context.Context, []connect.Record) error {
	if s.failure != "" {
		return connect.Fatal(errors.New(s.failure))
	}
	return nil
}

func withConnect(c *cluster.Config) {
	c.Connect = &worker.Config{Plugins: []connect.Plugin{generator.Source(), {
		Name: "drain", Keys: []connect.Key{{Name: "refuse"}}, Sink: func(t connect.Task) connect.Sink { return sink{t.Config["refuse"]} },
	}}}
}

func (r *rig) connector(name string, settings map[string]string) {
	r.t.Helper()
	_, err := r.Connect().Create(r.t.Context(), caller.Who{}, report.Create{Name: name, Config: settings})
	check(r.t, err)
}

// Goal: connectors have their state, rates and lag, and are no clients. Method: a source feeds a sink that works and one that fails.
func TestConnectors(t *testing.T) {
	t.Parallel()
	r := startLive(t, withConnect)
	r.topic("made", 1, 1)
	r.connector("maker", map[string]string{"connector.class": "generator", "topic": "made", "rate": "100"})
	r.connector("good", map[string]string{"connector.class": "drain", "topics": "made"})
	r.connector("bad", map[string]string{"connector.class": "drain", "topics": "made", "refuse": "no room"})
	s := r.view().until(facts{
		"the source writes": func(s live.State) bool {
			c := s.Connectors["maker"]
			return c.Type == "source" && c.Class == "generator" && c.State == "RUNNING" && c.Tasks == 1 &&
				c.Topics["made"].Rate > 0 && len(c.Topics) == 1
		},
		"the sink reads": func(s live.State) bool {
			c := s.Connectors["good"]
			return c.Type == "sink" && c.Rate > 0 && c.Topics["made"].Lag != nil && s.Groups["connect-good"].Owner == "connector:good"
		},
		"the other has failed": func(s live.State) bool {
			c := s.Connectors["bad"]
			return c.State == "FAILED" && c.Failed == 1 && strings.Contains(c.Error, "no room")
		},
	})
	if len(s.Clients)+len(s.Apps) > 0 {
		t.Errorf("clients %v, applications %v", s.Clients, s.Apps)
	}
}

// Goal: each route takes its permission, a connector's error is its owner's, and a feed ends with its permission or its
// authentication. Method: a user is given ACLs one by one, and loses them.
func TestRightsOfTheFeed(t *testing.T) {
	t.Parallel()
	const password = "a long password for a test"
	r := startLive(t, func(c *cluster.Config) {
		withConnect(c)
		c.Security.AdminPassword = password
	})
	r.lagging(1)
	r.lags()
	r.connector("bad", map[string]string{"connector.class": "drain", "topics": "t", "value.converter": "bytes", "refuse": "no room"})
	allow := func(user string, kind access.Kind, name string) {
		check(t, r.Client().CreateRules(t.Context(), access.Rule{
			Principal: access.UserPrefix + user, Host: "*", Permission: access.Allow, Operation: access.Describe, Kind: kind, Name: name,
			Pattern: access.Literal,
		}))
	}
	check(t, errors.Join(r.Client().SetPassword(t.Context(), "ann", password), r.Client().SetPassword(t.Context(), "bob", password)))
	ann := r.as("ann", password)
	for _, path := range []string{"live", "actors", history, "groups/none/lag-history", groupHistory, "history?kind=topic&name=t"} {
		ann.get(path, http.StatusForbidden, nil)
	}
	var lags live.Lags
	allow("ann", access.Group, "a/b")
	if ann.get(history, http.StatusOK, &lags); len(lags.Rows) != 0 {
		t.Errorf("without the topic: %+v", lags)
	}
	ann.get(groupHistory, http.StatusForbidden, nil)
	allow("ann", access.Topic, "t")
	ann.get(groupHistory, http.StatusOK, nil)
	ann.get("history?kind=topic&name=t", http.StatusOK, nil)
	for _, kind := range []string{"cluster", "node&name=1", "app&name=t", "connector&name=bad", "topic&name=other"} {
		ann.get("history?kind="+kind, http.StatusForbidden, nil)
	}
	if ann.get(history, http.StatusOK, &lags); len(lags.Rows) != 1 {
		t.Errorf("with the topic: %+v", lags)
	}
	allow("ann", access.Cluster, access.ClusterName)
	allow("bob", access.Cluster, access.ClusterName)
	anns, bobs := ann.view(), r.as("bob", password).view()
	s := anns.until(facts{"the sink has failed": func(s live.State) bool { return s.Connectors["bad"].Failed == 1 }})
	if got := s.Connectors["bad"].Error; got != "task 0 has failed: see its status" {
		t.Errorf("ann is told %q", got)
	}
	_, err := r.Client().DeleteRules(t.Context(), access.Filter{Principal: access.UserPrefix + "ann"})
	check(t, errors.Join(err, r.Client().DeleteUser(t.Context(), "bob")))
	for _, v := range []*viewer{anns, bobs} {
		if last := v.end(); !strings.HasPrefix(last, `{"error"`) {
			t.Errorf("the feed ends with %s", last)
		}
	}
}

// Goal: one node shows what all do, and since when one is gone. Method: three nodes; a client of the second writes, the third is
// closed.
func TestFeedOfACluster(t *testing.T) {
	t.Parallel()
	first := startLive(t, func(c *cluster.Config) { c.Link = loopback })
	join := func(c *cluster.Config) { c.Link, c.Join = loopback, []string{first.LinkAddr().String()} }
	second, third := startLive(t, join), startLive(t, join)
	first.topic("spread", 3, 1)
	second.lagging(3)
	second.writeAlways(second.NewClient(client.WithClientID("shop")), "t")
	v, gone := first.view(), fmt.Sprint(third.ID())
	s := v.until(facts{
		"each member leads": func(s live.State) bool {
			return s.Health.OK && s.Members["1"].Leads > 0 && s.Members["2"].Leads > 0 && s.Members["3"].FreeBytes > 0 &&
				s.Topics["spread"].Offline == 0
		},
		"records come": func(s live.State) bool {
			return s.Topics["t"].Rate > 0 && s.Clients["shop"].Writes["t"].Rate > 0 && s.Groups["a/b"].Lag > 3
		},
	})
	check(t, third.Close())
	after := v.until(facts{"the third is gone": func(s live.State) bool {
		return !s.Members[gone].Up && !s.Health.OK && s.Topics["spread"].Offline == 1 && s.Members["1"].Up
	}})
	if since := after.Members[gone].GoneSinceMs; since < s.AtMs-limit.Milliseconds() || since > after.AtMs {
		t.Errorf("gone since %d, between %d and %d", since, s.AtMs, after.AtMs)
	}
	var all struct{ Members []live.Actors }
	if first.get("actors", http.StatusOK, &all); len(all.Members) != 3 || len(all.Members[0].Actors) == 0 || all.Members[2].Error == "" {
		t.Errorf("actors: %+v", all)
	}
}
