package relay

import (
	"cmp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/actors/link/mem"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// testCluster is three nodes with one topic, "t". All know who leads its partitions, 0 for nobody.
type testCluster struct {
	net     *mem.Network
	members [4]*testNode
	topic   broker.Topic

	table             atomic.Pointer[placement.Table]            // if set, the table of all nodes
	intercept         atomic.Pointer[func(letter []byte) []byte] // if set, it sees and replaces each message that arrives
	hasInternalTopics atomic.Bool                                // those of groups and transactions exist, and are placed like "t"

	mu    sync.Mutex
	leads map[record.Partition]record.MemberID
}

// testNode is a node: its relay, over a broker that is a fake.
type testNode struct {
	*Relay
	fake *fake
	link link.Link
}

// fake is the broker of one node. It has what was put into its partitions, and no offsets.
type fake struct {
	broker.Inner
	w    *testCluster
	self record.MemberID

	frozen atomic.Bool // it answers no Produce and no Fetch
	lags   atomic.Bool // it has an earlier topic of the same name

	mu    sync.Mutex
	has   map[record.Partition]string
	waits []func()
}

// newTestCluster begins in a bubble. Each partition has replicas on the named nodes, of which the first leads.
func newTestCluster(t testing.TB, o Options, replicas ...[]record.MemberID) *testCluster {
	w := &testCluster{net: mem.New(1), leads: map[record.Partition]record.MemberID{}}
	w.topic = broker.Topic{Name: "t", ID: record.TopicID{1}}
	for p, on := range replicas {
		var of placement.Partition
		for _, m := range on {
			of.Replicas = append(of.Replicas, placement.Replica{Member: m})
		}
		w.topic.Partitions = append(w.topic.Partitions, of)
		w.leads[record.Partition(p)] = on[0]
	}
	for id := range record.MemberID(3) {
		w.build(t, id+1, o)
	}
	for _, h := range w.members[1:] {
		for id := range record.MemberID(3) {
			h.link.Connect(id + 1)
		}
	}
	<-time.After(time.Second)
	return w
}

func (w *testCluster) build(t testing.TB, id record.MemberID, o Options) {
	s := actors.New(actors.Options{Member: id})
	for _, c := range Codecs(time.Now) {
		s.RegisterCodec(c)
	}
	f := &fake{w: w, self: id, has: map[record.Partition]string{}}
	o.Self, o.Port, o.System, o.Now = id, f, s, time.Now
	r, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	l, err := w.net.Open(link.Options{
		Cluster: "test", Member: id, Receive: func(link.Arrival) {}, Gone: s.Gone,
		Letter: func(from record.MemberID, letter []byte) error {
			if intercept := w.intercept.Load(); intercept != nil {
				letter = (*intercept)(letter)
			}
			return s.Letter(from, letter)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Attach(l)
	t.Cleanup(func() {
		l.Close()
		s.Close()
	})
	w.members[id] = &testNode{r, f, l}
}

func on(m ...record.MemberID) []record.MemberID { return m }

func (w *testCluster) move(p record.Partition, to record.MemberID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.leads[p] = to
}

func (w *testCluster) leader(p record.Partition) record.MemberID {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.leads[p]
}

func (f *fake) Topic(_ broker.Who, t broker.TopicRef) (broker.Topic, error) {
	if err := f.refuseID(t.ID); err != nil {
		return broker.Topic{}, err
	}
	internal := f.w.hasInternalTopics.Load() && (t == offsetsTopic || t == transactionsTopic)
	if t.Name != "t" && t.ID.IsZero() && !internal {
		return broker.Topic{}, fault.New(fault.UnknownTopicOrPartition, "no topic %q", t.Name)
	}
	return f.w.topic, nil
}

func (f *fake) Leader(_ broker.Who, _ broker.TopicRef, p record.Partition) broker.Leadership {
	m := f.w.leader(p)
	return broker.Leadership{Member: m, Known: m != 0, Ready: m != 0}
}

func (f *fake) Table() *placement.Table {
	if t := f.w.table.Load(); t != nil {
		return t
	}
	t := &placement.Table{Version: 2, Members: map[record.MemberID]*placement.Member{1: {}, 2: {}, 3: {}}}
	if f.lags.Load() {
		t.Version--
	}
	return t
}

func (f *fake) DeleteTopics(_ broker.Who, t []broker.TopicRef, _ time.Time, done func([]broker.DeletedTopic)) {
	done(make([]broker.DeletedTopic, len(t)))
}

func (f *fake) refuseID(id record.TopicID) error {
	if f.lags.Load() && id == f.w.topic.ID {
		return unapplied.Mark(broker.UnknownID(id))
	}
	return nil
}

func (f *fake) refuse(p record.Partition) error {
	switch {
	case int(p) >= len(f.w.topic.Partitions):
		return fault.New(fault.UnknownTopicOrPartition, "no partition %d", p)
	case f.w.leader(p) != f.self:
		return fault.New(fault.NotLeader, "member %d does not lead partition %d", f.self, p)
	}
	return nil
}

// ListOffsets answers with 100 times the node and the partition.
func (f *fake) ListOffsets(_ broker.Who, q []broker.OffsetQuery, _ time.Time, done func([]broker.OffsetAnswer)) {
	out := make([]broker.OffsetAnswer, len(q))
	for i, q := range q {
		if out[i].Err = f.refuse(q.Partition); out[i].Err == nil {
			out[i].Offset = record.Offset(100*int(f.self) + int(q.Partition))
		}
	}
	done(out)
}

// Produce keeps a record as the newest of its partition.
func (f *fake) Produce(p broker.Produce, done func(broker.Produced)) {
	if f.frozen.Load() {
		return
	}
	err := cmp.Or(f.refuseID(p.TopicID), f.refuse(p.Partition))
	if err == nil {
		f.serve(p.Partition, p.TransactionalID+string(p.Frame[broker.FrameRoom:]))
	}
	done(broker.Produced{Err: err})
}

func (f *fake) serve(p record.Partition, batch string) {
	f.mu.Lock()
	f.has[p] = batch
	waits := f.waits
	f.waits = nil
	f.mu.Unlock()
	for _, wake := range waits {
		wake()
	}
}

// Fetch has the newest of each partition; without any it waits.
func (f *fake) Fetch(q broker.Fetch, done func(broker.Fetched)) func() {
	if f.frozen.Load() {
		return func() {}
	}
	var over atomic.Bool
	respond := func() {
		if over.CompareAndSwap(false, true) {
			a, _ := f.read(q)
			done(a)
		}
	}
	if _, found := f.read(q); found || !time.Now().Before(q.Deadline) {
		respond()
		return func() {}
	}
	f.mu.Lock()
	f.waits = append(f.waits, respond)
	f.mu.Unlock()
	time.AfterFunc(time.Until(q.Deadline), respond)
	return respond
}

func (f *fake) read(q broker.Fetch) (a broker.Fetched, found bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	a.Release = func() {}
	for _, p := range q.Partitions {
		var out broker.FetchedPartition
		if err := f.refuseID(p.TopicID); err != nil {
			out.Err = err
		} else if b := f.has[p.Partition]; b != "" {
			out.Batches = [][]byte{[]byte(b)}
		} else if f.w.leader(p.Partition) != f.self && !q.Deadline.IsZero() {
			out.Err = fault.New(fault.NotLeader, "member %d does not lead partition %d", f.self, p.Partition)
		}
		found = found || out.Err != nil || out.Batches != nil
		a.Partitions = append(a.Partitions, out)
	}
	return a, found
}
