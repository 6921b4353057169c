package subscription

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// lonePort is a broker with one topic that never ends, and one group with one member, which answers a while later.
type lonePort struct {
	broker.Port // what it does not implement panics
	catalog     broker.Catalog
	batch       []byte

	mu       sync.Mutex
	rng      *rand.Rand
	spoiled  bool // the next heartbeat panics
	refusal  error
	fetches  int
	released int
}

func newLonePort(t *testing.T, seed uint64) *lonePort {
	t.Helper()
	var b record.Builder
	if err := b.Append(&record.Record{Value: []byte("v")}); err != nil {
		t.Fatal(err)
	}
	raw, err := b.Build(0, record.CodecNone)
	if err != nil {
		t.Fatal(err)
	}
	topic := &placement.Topic{Name: "t", ID: record.TopicID{1}, Partitions: make([]placement.Partition, 2)}
	var table atomic.Pointer[placement.Table]
	table.Store(&placement.Table{Topics: map[string]*placement.Topic{"t": topic}})
	return &lonePort{
		catalog: broker.NewCatalog(1, &table), batch: raw,
		rng: rand.New(rand.NewPCG(seed, 2)),
	}
}

func (p *lonePort) Topic(who broker.Who, ref broker.TopicRef) (broker.Topic, error) {
	return p.catalog.Topic(who, ref)
}

// later answers in up to 20 ms; the returned function answers now. It runs once.
func (p *lonePort) later(answer func()) (now func()) {
	var once sync.Once
	p.mu.Lock()
	defer p.mu.Unlock()
	time.AfterFunc(time.Duration(p.rng.IntN(20))*time.Millisecond, func() { once.Do(answer) })
	return func() { once.Do(answer) }
}

func (p *lonePort) change(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

func (p *lonePort) JoinGroup(j broker.JoinGroup, done func(group.Joined, error)) func() {
	return p.later(func() {
		a := group.Joined{Member: "m", Leader: "m", Generation: 1, ProtocolType: j.ProtocolType, Protocol: j.Protocols[0].Name}
		a.Members = []group.JoinedMember{{Identity: group.Identity{ID: "m"}, Metadata: j.Protocols[0].Metadata}}
		p.mu.Lock()
		err := p.refusal
		p.mu.Unlock()
		done(a, err)
	})
}

func (p *lonePort) SyncGroup(s broker.SyncGroup, done func(group.Synced, error)) func() {
	return p.later(func() { done(group.Synced{Assignment: s.Assignments[0].Bytes}, nil) })
}

func (p *lonePort) Heartbeat(_ broker.Heartbeat, done func(error)) {
	p.mu.Lock()
	spoiled := p.spoiled
	p.mu.Unlock()
	if spoiled {
		panic("spoiled")
	}
	p.later(func() { done(nil) })
}

func (p *lonePort) LeaveGroup(_ broker.LeaveGroup, done func([]error, error)) {
	p.later(func() { done([]error{nil}, nil) })
}

func (p *lonePort) CommitGroup(c broker.CommitGroup, done func([]error)) {
	p.later(func() { done(make([]error, len(c.Offsets))) })
}

func (p *lonePort) Committed(q broker.CommittedQuery, done func(broker.Committed)) {
	p.later(func() {
		a := broker.Committed{Offsets: make([]broker.CommitOffset, len(q.Partitions))}
		done(a)
	})
}

// Fetch answers with one batch of each partition, at the offset that was asked for.
func (p *lonePort) Fetch(f broker.Fetch, done func(broker.Fetched)) func() {
	p.change(func() { p.fetches++ })
	return p.later(func() {
		a := broker.Fetched{Release: func() { p.change(func() { p.released++ }) }}
		for _, q := range f.Partitions {
			b := record.Batch(append([]byte(nil), p.batch...))
			b.SetBaseOffset(q.From)
			a.Partitions = append(a.Partitions, broker.FetchedPartition{
				HighWatermark: q.From + 1, LastStable: q.From + 1, Batches: [][]byte{b},
			})
		}
		done(a)
	})
}
