//go:build node || integration

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors/link/mem"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/internal/listeners"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/internal/relay"
	"github.com/millstream-io/millstream/cluster/security"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// together runs f with three nodes that have met, for two minutes of fake time at most, and closes them.
func together(t *testing.T, f func(ctx context.Context, w *trio)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		defer cancel()
		w := newTrio(t)
		defer w.close()
		w.until("the vote of all", func() bool { return w.voters() == 3 })
		f(ctx, w)
	})
}

// cut takes a node from the others, or back to them.
func (w *trio) cut(id record.MemberID, off bool) {
	for other := record.MemberID(1); other <= 3; other++ {
		if other != id {
			w.net.Set(id, other, mem.Faults{Cut: off})
			w.net.Set(other, id, mem.Faults{Cut: off})
		}
	}
}

// connect opens a gRPC listener at a node, and a client to it.
func (w *trio) connect(ctx context.Context, m *Member) *client.Client {
	listener := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	name := fmt.Sprintf("grpc%d", m.ID())
	w.listeners[name] = listener
	m.listeners.GRPC = listeners.Wrap(listener, "")
	m.serveGRPC()
	c, err := remote.Dial(ctx, name, remote.With(client.WithPartitioner(client.Explicit)),
		remote.WithDialer(func(ctx context.Context, _ string) (net.Conn, error) { return w.dial(ctx, "", name) }))
	if err != nil {
		w.t.Fatal(err)
	}
	return c
}

// spread makes a topic whose partitions have a replica on each of the named nodes.
func (w *trio) spread(ctx context.Context, name string, replicas ...[]record.MemberID) {
	t := broker.NewTopic{Name: name, Partitions: -1, Replicas: -1, Assignment: map[record.Partition][]record.MemberID{}}
	for p, on := range replicas {
		t.Assignment[record.Partition(p)] = on
	}
	made, err := broker.Await(ctx, func(done func([]broker.CreatedTopic)) {
		w.members[1].cluster.CreateTopics(own.Who, []broker.NewTopic{t}, false, time.Now().Add(time.Minute), done)
	})
	if err = cmp.Or(err, made[0].Err); err != nil {
		w.t.Fatal(err)
	}
	w.until("the topic", func() bool {
		for _, m := range w.members {
			if m.table.Load().Topics[name] == nil {
				return false
			}
		}
		return true
	})
}

// readAll reads partitions until it has the given number of records, by their values.
func readAll(ctx context.Context, t *testing.T, c *client.Client, topic string, partitions, n int) map[string]int {
	t.Helper()
	k := c.Consumer()
	defer k.Close()
	for p := range partitions {
		if err := k.Assign(ctx, topic, client.FromEarliest(), record.Partition(p)); err != nil {
			t.Fatal(err)
		}
	}
	got := map[string]int{}
	for total := 0; total < n; {
		rs, err := k.Poll(ctx)
		if err != nil {
			t.Fatalf("%d of %d records of %s: %v", total, n, topic, err)
		}
		for _, r := range rs {
			got[string(r.Value)]++
			total++
		}
	}
	return got
}

// Goal: a node alone costs its clients nothing more than before. Method: it has no relay and no authorizer, and no handler
// serves other nodes.
func TestNoRelayAlone(t *testing.T) {
	m, err := Start(t.Context(), Config{})
	if err != nil {
		t.Fatal(err)
	}
	if _, guarded := m.port.(*security.Guard); guarded || m.relay != nil || len(m.system.Living(relay.KindName)) > 0 {
		t.Errorf("clients get %T", m.port)
	}
	if err := m.Close(); err != nil {
		t.Error(err)
	}
}

// Goal: any node takes and gives the records of every partition. Method: a topic with a replica on each node and one with single
// replicas that are spread over them; a client in the process of each writes to all partitions and reads all.
func TestRelayRecords(t *testing.T) {
	together(t, func(ctx context.Context, w *trio) {
		all := []record.MemberID{1, 2, 3}
		w.spread(ctx, "copied", all, all, all)
		w.spread(ctx, "single", all[:1], all[1:2], all[2:])
		for _, topic := range []string{"copied", "single"} {
			partitions, want := len(w.members[1].table.Load().Topics[topic].Partitions), 0
			for _, m := range w.members {
				c := m.NewClient(client.WithPartitioner(client.Explicit))
				for p := range partitions {
					r := client.Record{Topic: topic, Value: fmt.Appendf(nil, "%d/%d", m.ID(), p)}
					if _, err := c.Produce(ctx, r.At(record.Partition(p))); err != nil {
						t.Fatalf("node %d, %s/%d: %v", m.ID(), topic, p, err)
					}
					want++
				}
			}
			for _, m := range w.members {
				if got := readAll(ctx, t, m.Client(), topic, partitions, want); len(got) != want {
					t.Errorf("node %d reads of %s: %v, want %d", m.ID(), topic, got, want)
				}
			}
		}
	})
}

// Goal: members of a group may be on any node, and so may a caller that describes it. Method: a client on every node reads one
// partition and commits, so that two of them have a remote coordinator; then all nodes describe the group, and it is deleted.
// This repeats for several groups.
func TestRelayGroups(t *testing.T) {
	together(t, func(ctx context.Context, w *trio) {
		all := []record.MemberID{1, 2, 3}
		w.spread(ctx, "t", all[:1], all[1:2], all[2:])
		c := w.members[2].NewClient(client.WithPartitioner(client.Explicit))
		for p := range record.Partition(3) {
			if _, err := c.Produce(ctx, client.Record{Topic: "t", Value: fmt.Append(nil, p)}.At(p)); err != nil {
				t.Fatal(err)
			}
		}
		for i := range 3 {
			w.useGroup(ctx, fmt.Sprint("group ", i))
		}
	})
}

// useGroup has a client at every node in a group that reads the three partitions of t.
func (w *trio) useGroup(ctx context.Context, name string) {
	t := w.t
	var wg sync.WaitGroup
	var has [4]atomic.Bool // by node: one partition, and has read it
	for _, m := range w.members {
		wg.Go(func() {
			g, err := m.Client().Group(ctx, name, []string{"t"}, client.WithStart(client.FromEarliest()))
			if err != nil {
				t.Error(err)
				return
			}
			defer func() {
				if err := g.Close(); err != nil {
					t.Errorf("leave %s at node %d: %v", name, m.ID(), err)
				}
			}()
			for shared := false; !shared; {
				soon, cancel := context.WithTimeout(ctx, 100*time.Millisecond) // another one may have read what it got
				_, err := g.Poll(soon)
				cancel()
				if err != nil && soon.Err() == nil || ctx.Err() != nil {
					t.Errorf("poll %s at node %d: %v, positions %v", name, m.ID(), err, g.Positions())
					return
				}
				at := g.Positions()
				has[m.ID()].Store(len(at) == 1 && at[0].Offset == 1)
				shared = has[1].Load() && has[2].Load() && has[3].Load()
			}
			if err := g.Commit(ctx); err != nil {
				t.Errorf("commit %s at node %d: %v", name, m.ID(), err)
			}
		})
	}
	wg.Wait()
	var coordinator record.MemberID
	for _, m := range w.members {
		d, err := m.Client().DescribeGroup(ctx, name)
		coordinator = cmp.Or(coordinator, d.Coordinator)
		if err != nil || d.Coordinator == 0 || d.Coordinator != coordinator || d.State != "Empty" {
			t.Errorf("node %d describes %s: %+v, %v", m.ID(), name, d, err)
		}
		if at, err := m.Client().GroupOffsets(ctx, name); err != nil || len(at) != 3 {
			t.Errorf("node %d has offsets of %s: %v, %v", m.ID(), name, at, err)
		}
		if l, err := m.Client().Groups(ctx); err != nil || len(l) != 1 || l[0].Name != name {
			t.Errorf("node %d lists groups: %v, %v", m.ID(), l, err)
		}
		if r, err := m.GroupReport(ctx, name); err != nil || r.Positions != 3 {
			t.Errorf("node %d inspects %s: %+v, %v", m.ID(), name, r, err)
		}
	}
	if err := w.members[1].Client().DeleteGroup(ctx, name); err != nil {
		t.Errorf("delete %s: %v", name, err)
	}
}

// Goal: a client over gRPC may connect to any node. Method: a connection to each writes to partitions that three nodes lead,
// reads all of them, and is in a group whose coordinator is elsewhere.
func TestRelayRemote(t *testing.T) {
	together(t, func(ctx context.Context, w *trio) {
		all := []record.MemberID{1, 2, 3}
		w.spread(ctx, "t", all[:1], all[1:2], all[2:])
		n := 0
		for _, m := range w.members {
			c := w.connect(ctx, m)
			n++
			for p := range record.Partition(3) {
				if _, err := c.Produce(ctx, client.Record{Topic: "t", Value: fmt.Append(nil, m.ID(), p)}.At(p)); err != nil {
					t.Errorf("through node %d to t/%d: %v", m.ID(), p, err)
				}
			}
			if got := readAll(ctx, t, c, "t", 3, 3*n); len(got) != 3*n {
				t.Errorf("through node %d: %v", m.ID(), got)
			}
			g, err := c.Group(ctx, "g", []string{"t"}, client.WithStart(client.FromEarliest()))
			if err != nil {
				t.Fatal(err)
			}
			if rs, err := g.Poll(ctx); err != nil || len(rs) == 0 {
				t.Errorf("group through node %d: %v, %v", m.ID(), rs, err)
			}
			if err := errors.Join(g.Commit(ctx), g.Close(), c.Close()); err != nil {
				t.Error(err)
			}
		}
	})
}

// Goal: when the node that leads is cut off while clients write, nothing that was acknowledged is lost, duplicated or reordered.
// Method: clients at the two other nodes write one record after the other to one partition; its leader goes and comes back; then
// each node reads all.
func TestRelayCutOff(t *testing.T) {
	together(t, func(ctx context.Context, w *trio) {
		w.spread(ctx, "t", []record.MemberID{1, 2, 3})
		lead := w.members[1].cluster.Leader(own.Who, broker.TopicRef{Name: "t"}, 0)
		if !lead.Known {
			t.Fatal("nobody leads")
		}
		const n = 300
		var wg sync.WaitGroup
		for _, m := range w.members {
			if m.ID() == lead.Member {
				continue
			}
			wg.Go(func() {
				c := m.NewClient()
				for i := range n {
					c.ProduceAsync(ctx, client.Record{Topic: "t", Value: fmt.Appendf(nil, "%d/%d", m.ID(), i)}, func(d client.Delivery) {
						if d.Err != nil {
							t.Errorf("record %d of node %d: %v", i, m.ID(), d.Err)
						}
					})
					<-time.After(10 * time.Millisecond)
				}
				if err := c.Flush(ctx); err != nil {
					t.Error(err)
				}
			})
		}
		<-time.After(time.Second)
		w.cut(lead.Member, true)
		<-time.After(time.Second)
		w.cut(lead.Member, false)
		wg.Wait()
		for _, m := range w.members {
			next := map[int]int{}
			k := m.Client().Consumer()
			if err := k.Assign(ctx, "t", client.FromEarliest(), 0); err != nil {
				t.Fatal(err)
			}
			for next[1]+next[2]+next[3] < 2*n {
				rs, err := k.Poll(ctx)
				if err != nil {
					t.Fatalf("node %d has %v: %v", m.ID(), next, err)
				}
				for _, r := range rs {
					var from, i int
					if _, err := fmt.Sscanf(string(r.Value), "%d/%d", &from, &i); err != nil || i != next[from] {
						t.Fatalf("node %d reads %s at %d, %v, where %d was due", m.ID(), r.Value, r.Offset, err, next[from])
					}
					next[from]++
				}
			}
			k.Close()
		}
	})
}

// Goal: an application reads, keeps and writes what other nodes lead. Method: one that counts words, at a node that leads none of
// its topics; it is stopped after half of them and continues at that node.
func TestRelayApplication(t *testing.T) {
	together(t, func(ctx context.Context, w *trio) {
		w.spread(ctx, "words", []record.MemberID{2}, []record.MemberID{3})
		w.spread(ctx, "counts", []record.MemberID{3})
		words, counts := topology.NewTopic("words", serde.String, serde.String), topology.NewTopic("counts", serde.String, serde.Int64)
		b, n := topology.NewBuilder("counting"), topology.KV("n", serde.String, serde.Int64)
		topology.From(b, words, topology.FromEarliest()).GroupByKey().Count(n).
			ToStream().To(counts)
		topo, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		read := 0
		for range 2 {
			run, stop := context.WithCancel(ctx)
			ended := make(chan error, 1)
			go func() { ended <- w.members[1].Run(run, topo) }()
			for i := range 20 {
				if _, err := client.Send(ctx, w.members[1].Client(), words, fmt.Sprint(i%4), "word"); err != nil {
					t.Fatal(err)
				}
			}
			read += 20
			all := readAll(ctx, t, w.members[2].Client(), "counts", 1, read)
			if len(all) != read/4 { // of each of four keys
				t.Errorf("%d words gave the counts %v", read, all)
			}
			for id, m := range w.members { // its rows can be queried from any node too
				w.until("the count to be committed", func() bool {
					v, _, err := topology.Get(ctx, m.Client(), "counting", n, "3")
					if err != nil {
						t.Fatalf("node %d reads %v", id, err)
					}
					return v == int64(read/4)
				})
				if d, err := m.Client().DescribeApp(ctx, "counting", true); err != nil || len(d.Tasks) != 2 {
					t.Errorf("node %d describes %+v, %v", id, d, err)
				}
				if _, err := m.Client().ResetApp(ctx, "counting", true); fault.CodeOf(err) != fault.NonEmptyGroup {
					t.Errorf("node %d resets an application that runs: %v", id, err)
				}
				if err := errors.Join(m.Client().PauseApp(ctx, "counting"), m.Client().ResumeApp(ctx, "counting")); err != nil {
					t.Errorf("node %d: %v", id, err)
				}
			}
			stop()
			if err := <-ended; err != nil && !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
		}
	})
}

// Goal: any node answers any administrative request, and what it has answered holds there at once. Method: the client of each
// node makes a topic, uses it, changes it and deletes it, without a pause.
func TestRelayAdministration(t *testing.T) {
	together(t, func(ctx context.Context, w *trio) {
		for id, m := range w.members {
			c, name := m.Client(), fmt.Sprintf("of-%d", id)
			must := func(what string, err error) {
				if err != nil {
					t.Errorf("node %d: %s: %v", id, what, err)
				}
			}
			made, err := c.CreateTopic(ctx, client.NewTopic{Name: name, Partitions: 2, Replicas: 1})
			must("create", err)
			_, err = c.DescribeConfigs(ctx, name)
			must("describe", err)
			for p := range record.Partition(2) {
				_, err = m.NewClient(client.WithPartitioner(client.Explicit)).Produce(ctx, client.Record{Topic: name, Value: []byte("v")}.At(p))
				must("produce", err)
			}
			must("alter", c.AlterConfigs(ctx, client.ConfigChange{Topic: name, Set: map[string]string{"retention.ms": "12345678"}}))
			entries, err := c.DescribeConfigs(ctx, name)
			must("describe", err)
			if !slices.ContainsFunc(entries, func(e client.ConfigEntry) bool { return e.Value == "12345678" }) {
				t.Errorf("node %d does not know its change", id)
			}
			must("add partitions", c.AddPartitions(ctx, name, 3))
			logs, err := c.DescribeLogs(ctx, name)
			must("describe logs", err)
			if len(logs) != 3 || logs[0].End != 1 || logs[1].End != 1 || logs[2].End != 0 {
				t.Errorf("node %d tells of logs %+v", id, logs)
			}
			if slices.ContainsFunc(logs, func(l client.PartitionLog) bool { return l.Bytes < 0 }) {
				t.Errorf("node %d does not know the sizes of logs %+v", id, logs)
			}
			start, err := c.DeleteRecords(ctx, name, 1, 1)
			must("delete records", err)
			if start != 1 {
				t.Errorf("node %d: the log starts at %d", id, start)
			}
			must("delete", c.DeleteTopic(ctx, name))
			again, err := c.CreateTopic(ctx, client.NewTopic{Name: name, Partitions: 1})
			must("create again", err)
			if again.ID == made.ID {
				t.Errorf("node %d: it is the old topic", id)
			}
		}
	})
}
