//go:build node || integration

package cluster

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/actors/link/mem"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// pipeListener is a listener of net.Pipe ends.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newPipes() *pipeListener {
	return &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
}

// dial connects as soon as Accept is called.
func (p *pipeListener) dial(ctx context.Context) (net.Conn, error) {
	ours, theirs := net.Pipe()
	select {
	case p.conns <- theirs:
		return ours, nil
	case <-p.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (p *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipeListener) Close() error   { p.once.Do(func() { close(p.closed) }); return nil }
func (p *pipeListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 9092} }

// trio is three nodes in a bubble, or another number of them, on a network in memory.
type trio struct {
	t         *testing.T
	size      int
	net       *mem.Network
	mu        sync.Mutex
	listeners map[string]*pipeListener
	members   map[int]*Member
	dirs      map[int]string
	adjust    []func(n int, c *Config)
}

func newTrio(t *testing.T) *trio { return newNodes(t, 3, 1) }

// newNodes starts the given number of nodes; the seed decides what the faults of the network do. adjust may change the
// configuration of each.
func newNodes(t *testing.T, size int, seed uint64, adjust ...func(n int, c *Config)) *trio {
	w := &trio{
		t: t, size: size, net: mem.New(seed), listeners: map[string]*pipeListener{}, members: map[int]*Member{}, dirs: map[int]string{},
		adjust: adjust,
	}
	for n := 1; n <= size; n++ {
		w.start(n)
	}
	return w
}

// member returns the newest incarnation of node n.
func (w *trio) member(n int) *Member {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.members[n]
}

// addresses are the Kafka listeners of all nodes.
func (w *trio) addresses() (all []string) {
	for n := 1; n <= w.size; n++ {
		all = append(all, fmt.Sprintf("m%d:9092", n))
	}
	return all
}

// settle bootstraps a cluster, or makes the first node admit this one: the in-memory network has no port for nodes that have not
// joined.
func (w *trio) settle(ctx context.Context, o membership.Options) (membership.Standing, error) {
	if o.Directory.Identity().Cluster != "" {
		return membership.Standing{Identity: o.Directory.Identity(), Neighbours: o.Directory.Neighbours()}, nil
	}
	w.mu.Lock()
	first := w.members[1]
	w.mu.Unlock()
	if first == nil {
		err := o.Directory.Found()
		return membership.Standing{Identity: o.Directory.Identity()}, err
	}
	a, err := first.metadata.Admit(ctx, membership.Newcomer{Directory: o.Directory.ID(), Address: "by id", Versions: o.Versions})
	if err != nil {
		return membership.Standing{}, err
	}
	id := membership.Identity{Cluster: first.ClusterID(), Member: a.Member, Metadata: a.Metadata}
	return membership.Standing{Identity: id, Neighbours: a.Neighbours}, o.Directory.Join(id, a.Neighbours)
}

func (w *trio) start(n int) {
	w.t.Helper()
	if w.dirs[n] == "" {
		w.dirs[n] = w.t.TempDir()
	}
	listener := newPipes()
	address := fmt.Sprintf("m%d:9092", n)
	w.mu.Lock()
	w.listeners[address] = listener
	w.mu.Unlock()
	c := Config{
		DataDir: w.dirs[n], KafkaListener: listener, AdvertisedKafka: address, AdvertisedLink: fmt.Sprintf("m%d:7080", n),
		network: network{
			settle: w.settle, crashes: true,
			open: func(o link.Options) (link.Link, error) {
				o.Addresses = nil // found by id
				return w.net.Open(o)
			},
		},
	}
	for _, adjust := range w.adjust {
		adjust(n, &c)
	}
	m, err := Start(context.Background(), c)
	if err != nil {
		w.t.Fatal(err)
	}
	w.mu.Lock()
	w.members[n] = m
	w.mu.Unlock()
}

func (w *trio) close() {
	for _, m := range w.members {
		if err := m.Close(); err != nil {
			w.t.Error(err)
		}
	}
}

func (w *trio) dial(ctx context.Context, _, address string) (net.Conn, error) {
	w.mu.Lock()
	listener := w.listeners[address]
	w.mu.Unlock()
	return listener.dial(ctx)
}

// until waits for a condition, in fake time.
func (w *trio) until(what string, fact func() bool) {
	w.t.Helper()
	for range 60_000 {
		if fact() {
			return
		}
		tick := time.NewTimer(time.Millisecond)
		<-tick.C
	}
	w.t.Fatalf("%s did not come", what)
}

// voters returns the number of voters of the metadata log.
func (w *trio) voters() int {
	for _, m := range w.members {
		if p := m.directory.MetadataReplica(); p != nil {
			if v := p.View(); v != nil && v.Leader {
				return len(v.Voters)
			}
		}
	}
	return 0
}

// Goal: three nodes become one cluster by themselves, topics get three replicas, and when the node that leads is cut off the
// others continue within a second. Method: real nodes and the Kafka listener in fake time, franz-go as the client.
func TestThree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTrio(t)
		defer w.close()
		w.until("the vote of all", func() bool { return w.voters() == 3 })
		cl, err := kgo.NewClient(kgo.SeedBrokers("m1:9092", "m2:9092", "m3:9092"), kgo.Dialer(w.dial), kgo.DefaultProduceTopic("t"))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		r, err := kadm.NewClient(cl).CreateTopic(context.Background(), 3, -1, nil, "t")
		if err != nil || r.Err != nil || r.ReplicationFactor != 3 {
			t.Fatal(r, err)
		}
		produce := func(n int) {
			t.Helper()
			for i := range n {
				if err := cl.ProduceSync(context.Background(), kgo.StringRecord(fmt.Sprint(i))).FirstErr(); err != nil {
					t.Fatal(err)
				}
			}
		}
		produce(100)
		began := time.Now()
		for _, other := range []record.MemberID{2, 3} {
			w.net.Set(1, other, mem.Faults{Cut: true})
			w.net.Set(other, 1, mem.Faults{Cut: true})
		}
		w.mu.Lock()
		_ = w.listeners["m1:9092"].Close()
		w.mu.Unlock()
		topic := w.members[2].table.Load().Topics["t"]
		w.until("other leaders", func() bool {
			led := 0
			for p := range topic.Partitions {
				for n := 2; n <= 3; n++ {
					v := w.members[n].directory.Residents().At(record.TopicPartition{Topic: topic.ID, Partition: record.Partition(p)}).View()
					if v != nil && v.Ready {
						led++
					}
				}
			}
			return led == len(topic.Partitions)
		})
		if took := time.Since(began); took > time.Second {
			t.Errorf("others lead after %v", took)
		}
		produce(100)
	})
}

// Goal: a topic that is made while a node is down has its three replicas, and outlives another node once that one is back.
// Method: fake time; the third node is stopped until its lease is over, then started, and the first one stopped.
func TestTopicMadeWhileOneIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, ctx := newTrio(t), t.Context()
		defer w.close()
		w.until("the vote of all", func() bool { return w.voters() == 3 })
		w.stop(3)
		w.until("the end of its lease", func() bool { return w.member(1).table.Load().Members[3].Away })
		if _, err := w.member(1).Client().CreateTopic(ctx, client.NewTopic{Name: "t", Partitions: 3}); err != nil {
			t.Fatal(err)
		}
		topic := topology.NewTopic("t", serde.String, serde.String)
		send := func(through int, value string) {
			t.Helper()
			if err := client.SendPairs(ctx, w.member(through).Client(), topic, client.P("a", value+"a"), client.P("d", value+"d")); err != nil {
				t.Fatal(err)
			}
		}
		send(1, "before")
		w.start(3)
		w.stop(1)
		send(3, "after")
		if got := readAll(ctx, t, w.member(3).Client(), "t", 3, 4); len(got) != 4 {
			t.Errorf("%v", got)
		}
	})
}
