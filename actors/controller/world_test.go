package controller

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// world is a cluster in fake time: nodes that say each second that they are there, and logs whose replicas change when they are
// asked to.
type world struct {
	t       *testing.T
	log     *fakeLog
	system  *actors.System
	ref     actors.Ref
	term    uint64
	members map[record.MemberID]Here // the live nodes

	mu       sync.Mutex
	received int // by the controller
	voters   map[record.TopicPartition][]record.ReplicaID
	learners map[record.TopicPartition][]record.ReplicaID
	requests []record.TopicPartition
	open     []func(error) // while held
	held     bool
	fail     error
}

var metadataLog = record.TopicPartition{}

// inWorld runs a test in a bubble, with a controller and one node, which others can reach if link is set.
func inWorld(t *testing.T, link string, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{
			t: t, log: newLog(), members: map[record.MemberID]Here{}, learners: map[record.TopicPartition][]record.ReplicaID{},
			voters: map[record.TopicPartition][]record.ReplicaID{metadataLog: {1}},
		}
		w.system = actors.New(actors.Options{Observer: actors.Observer{Received: func(string) { w.mu.Lock(); w.received++; w.mu.Unlock() }}})
		defer w.system.Close()
		w.system.Register(Kind(w.ports, supervise.Policy{}))
		w.elect()
		get[Done](t, w.ref, InitCluster{ClusterID: "c", Metadata: 1})
		if link == "" {
			get[Done](t, w.ref, RegisterMember{ID: 1, Address: "a:9092"})
		} else {
			w.start(1, 1, 1)
		}
		test(w)
	})
}

func (w *world) ports(id actors.Identity) Ports {
	p := w.log.ports(id)
	p.Policy.Defaults.Replicas = 0
	p.ChangeReplicas = w.change
	p.Leader = w.leader
	p.TransferLeader = func(record.TopicPartition, record.ReplicaID, string) {}
	p.MetadataVoters = func() (voters, inSync []record.ReplicaID) {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.voters[metadataLog], w.voters[metadataLog]
	}
	return p
}

// leader is the first replica whose node is there.
func (w *world) leader(tp record.TopicPartition) (record.MemberID, []record.MemberID) {
	t := w.table()
	_, p, _ := t.Partition(tp)
	there := slices.DeleteFunc(placement.MembersOf(p.Replicas), func(m record.MemberID) bool { return t.Members[m].Away })
	if len(there) == 0 {
		return 0, nil
	}
	return there[0], there
}

func (w *world) change(tp record.TopicPartition, m partition.ChangeMembers, done func([]record.ReplicaID, error)) {
	voters, learners := m.Voters, m.Learners
	w.mu.Lock()
	w.requests = append(w.requests, tp)
	finish := func(err error) {
		w.mu.Lock()
		if err == nil {
			w.voters[tp], w.learners[tp] = voters, learners
		}
		w.mu.Unlock()
		done(voters, err)
	}
	fail, held := w.fail, w.held
	if held {
		w.open = append(w.open, finish)
	}
	w.mu.Unlock()
	if !held {
		finish(fail)
	}
}

// hold delays the responses of logs, or releases them.
func (w *world) hold(held bool, fail error) {
	w.mu.Lock()
	open := w.open
	w.held, w.fail, w.open = held, fail, nil
	w.mu.Unlock()
	for _, finish := range open {
		finish(fail)
	}
}

// since lists whose replicas were asked to change, from the nth request on.
func (w *world) since(n int) []record.TopicPartition {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.requests[n:])
}

func (w *world) asked(tp record.TopicPartition) (n int) {
	for _, r := range w.since(0) {
		if r == tp {
			n++
		}
	}
	return n
}

// messages counts what the controller has received.
func (w *world) messages() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.received
}

func (w *world) votes(tp record.TopicPartition) (voters, learners []record.ReplicaID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.voters[tp]), slices.Clone(w.learners[tp])
}

// elect begins the next term of the controller.
func (w *world) elect() {
	w.t.Helper()
	w.term++
	var err error
	if w.ref, err = w.system.Activate(KindName, "cluster", w.term); err != nil {
		w.t.Fatal(err)
	}
}

// start registers a start of a node, which then says that it is there.
func (w *world) start(m record.MemberID, metadata record.ReplicaID, start uint64) {
	w.t.Helper()
	is := RegisterMember{ID: m, Link: fmt.Sprintf("a:%d", m), Metadata: metadata, Start: start, Life: start + 100, Newest: meta.Newest}
	get[Done](w.t, w.ref, is)
	w.members[m] = Here{Member: m, Start: is.Start, Life: is.Life, FreeBytes: 1 << 30}
}

// join brings a node into the cluster.
func (w *world) join(directory uint64) Joined {
	w.t.Helper()
	joined := get[Joined](w.t, w.ref, JoinCluster{Directory: directory, Link: fmt.Sprintf("new:%d", directory), Newest: meta.Newest})
	w.start(joined.Member, joined.Metadata, 1)
	return joined
}

// pass lets seconds go by, in which living nodes say that they are there.
func (w *world) pass(seconds int) {
	w.t.Helper()
	for range seconds {
		<-time.After(placement.Beat)
		for _, m := range w.members {
			m.ClockMs = time.Now().Add(time.Hour).UnixMilli()
			get[MembersListed](w.t, w.ref, m)
		}
		synctest.Wait()
	}
}

func (w *world) table() *placement.Table { return w.log.table.Load() }

func (w *world) away(m record.MemberID) bool { return w.table().Members[m].Away }

func (w *world) entries() uint64 {
	w.log.mu.Lock()
	defer w.log.mu.Unlock()
	return w.log.index
}

// create makes a topic, with as many replicas as the cluster gives it where replicas is -1.
func (w *world) create(name string, partitions int32, replicas int16) *placement.Topic {
	w.t.Helper()
	topic := meta.NewTopic{Name: name, Wanted: placement.Wanted{Partitions: partitions, Replicas: replicas}}
	if made := created(w.t, w.ref, []meta.NewTopic{topic})[0]; made.Err != nil {
		w.t.Fatal(made.Err)
	}
	return w.table().Topics[name]
}

func (w *world) alter(r meta.ReplicaChange) error {
	w.t.Helper()
	return get[ReplicasAltered](w.t, w.ref, AlterReplicas{Topics: []meta.ReplicaChange{r}}).Errs[0]
}

var errNoLeader = fault.New(fault.NotLeader, "the partition has no leader")
