//go:build node || integration

package mirrored

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a copy keeps its offsets and stays read-only over a restart, and local records follow it after a promotion that survives one
// too. Method: the usual log on one node, in a topic that stamps its own records.
func TestOneNode(t *testing.T) {
	node := clustertest.StartRestartable(t, cluster.Config{})
	s := on(t, node.Member)
	topic := s.create(1, "message.timestamp.type=LogAppendTime")
	p := topic.Partition(0)
	s.copyUsual(p)
	s.fails("a retry", s.copy(p, first, s.batch(first)), mirror.ErrMoved)
	status := s.progress.Status()
	s.equal("the progress", []any{status.Topics, status.Out}, "[[t] 5]")

	node.Restart(cluster.Config{})
	s = on(t, node.Member)
	s.expectUsual("t")
	s.equal("the range", s.attach(p), mirror.Range{Start: first, End: end})
	got := s.logs.Read(s.ctx, []mirror.Read{{Partition: p, From: first + 1, MaxBytes: 1 << 20}}, 1<<20, time.Second)[0]
	s.equal("a read", []any{len(got.Batches), got.Next, got.Start, got.End, got.Err}, []any{2, far + 2, first, end, nil})
	_, err := s.produce("t")
	s.readOnly("a producer", err)

	s.fails("an outdated cut", s.logs.Promote(s.ctx, topic, mirror.Promotion{Cut: []record.Offset{far}}), mirror.ErrMoved)
	s.ok(s.copy(p, end, s.batch(end)))
	s.ok(s.logs.Promote(s.ctx, topic, mirror.Promotion{Cut: []record.Offset{end + 1}, Reverse: true}))
	at, err := s.produce("t")
	s.equal("the first local offset", []any{at, err}, []any{end + 1, nil})
	s.ok(s.Client().AddPartitions(s.ctx, "t", 2))

	node.Restart(cluster.Config{})
	s = on(t, node.Member)
	s.ok(s.logs.Promote(s.ctx, topic, mirror.Promotion{}))
	s.equal("the way back after a call that has not seen the promotion", s.topic().Promotion.Reverse, true)
	topic.Promotion = &mirror.Promotion{}
	s.ok(s.logs.Promote(s.ctx, topic, mirror.Promotion{}))
	s.equal("and after one that has not seen the way back", s.topic().Promotion.Reverse, true)
	s.ok(s.logs.Promote(s.ctx, s.topic(), mirror.Promotion{Forced: true}))
	is := s.topic().Promotion
	s.equal("the promotion", []any{is.Cut, is.Forced, is.Reverse}, []any{[]record.Offset{end + 1, 0}, false, false})
	s.fails("attaching", s.logs.Attach(s.ctx, []mirror.Partition{p})[0].Err, mirror.ErrNotMirrored)
	s.fails("a copy", s.copy(p, end+2, s.batch(end+2)), mirror.ErrNotMirrored)
	s.fails("a trim", s.logs.Trim(s.ctx, p, far), mirror.ErrNotMirrored)
	s.fails("a growth", s.logs.Reshape(s.ctx, topic, 5, nil), mirror.ErrNotMirrored)
	s.equal("all records", s.read("t"), append(slices.Clone(usual), end, end+1))
}

// Goal: of two simultaneous promotions, the one without a way back does not end that of the other. Method: hold back its last step until
// the other has returned.
func TestSimultaneousPromotions(t *testing.T) {
	s := on(t, clustertest.Start(t, cluster.Config{}))
	topic := s.create(1)
	held := lateController{s.port, make(chan struct{}), make(chan struct{})}
	slow := logsOf(runner.Attempt{Port: held, Task: connect.Task{Connector: "old"}})
	late := make(chan error, 1)
	go func() { late <- slow.Promote(s.ctx, topic, mirror.Promotion{}) }()
	<-held.frozen
	err := s.logs.Promote(s.ctx, topic, mirror.Promotion{Reverse: true})
	close(held.thaw)
	s.ok(err, <-late)
	s.equal("the way back", s.topic().Promotion.Reverse, true)
}

// lateController holds back a request to the controller.
type lateController freezer

func (c lateController) AlterMirrored(changes []meta.TopicChange, deadline time.Time, done func([]error)) {
	select {
	case c.frozen <- struct{}{}:
		<-c.thaw
	case <-c.thaw:
	}
	c.Inner.AlterMirrored(changes, deadline, done)
}

// Goal: a mirror shapes only its own topics, and only as its owner may. Method: an ordinary topic, another mirror, and denied ACLs.
func TestOwnership(t *testing.T) {
	s := on(t, clustertest.Start(t, cluster.Config{}))
	topic := s.create(1, "retention.ms=5000000")
	p := topic.Partition(0)
	s.equal("creating it again", s.create(1).ID, topic.ID)
	s.ok(s.logs.Reshape(s.ctx, topic, 3, map[string]*string{"retention.ms": nil, "cleanup.policy": new("compact")}))
	is := s.topic()
	s.equal("the shape", []any{is.Partitions, is.Settings, is.Compacted, is.Origin.Mirror}, "[3 map[cleanup.policy:compact] true old]")
	rejected := s.logs.Rejected(map[string]string{"x": "1", "retention.ms": "soon", "segment.ms": "600000", "local.retention.ms": "1"})
	s.equal("the rejected settings", slices.Sorted(maps.Keys(rejected)), "[local.retention.ms retention.ms x]")

	_, err := s.Client().CreateTopic(s.ctx, client.NewTopic{Name: "own"})
	s.ok(err)
	s.fails("a client's topic", s.logs.Create(s.ctx, []mirror.NewTopic{{Name: "own", Partitions: 1}})[0], fault.TopicAlreadyExists)
	other := s
	other.logs = logsOf(runner.Attempt{Port: s.port, Task: connect.Task{Connector: "other"}})
	s.fails("another mirror creates", other.logs.Create(s.ctx, []mirror.NewTopic{{Name: "t", Partitions: 1}})[0], fault.TopicAlreadyExists)
	s.fails("it copies", other.copy(p, 0, s.batch(0)), mirror.ErrNotMirrored)
	s.fails("it promotes", other.logs.Promote(s.ctx, topic, mirror.Promotion{}), mirror.ErrNotMirrored)
	s.equal("their topics", []int{len(s.logs.Topics()), len(other.logs.Topics())}, "[1 0]")

	denied := errors.New("denied")
	other.logs = logsOf(runner.Attempt{Port: s.port, Task: connect.Task{Connector: "old"}, Allow: func(runner.Use, string) error {
		return denied
	}})
	parts := []mirror.Partition{p}
	for what, err := range map[string]error{
		"create": other.logs.Create(s.ctx, []mirror.NewTopic{{Name: "u", Partitions: 1}})[0], "reshape": other.logs.Reshape(s.ctx, topic, 4, nil),
		"ranges": other.logs.Ranges(s.ctx, parts)[0].Err, "attach": other.logs.Attach(s.ctx, parts)[0].Err, "copy": other.copy(p, 0, s.batch(0)),
		"trim": other.logs.Trim(s.ctx, p, 0), "promote": other.logs.Promote(s.ctx, topic, mirror.Promotion{}),
		"read": other.logs.Read(s.ctx, []mirror.Read{{Partition: p}}, 1, 0)[0].Err,
	} {
		s.fails(what, err, denied)
	}

	s.ok(s.Client().DeleteTopic(s.ctx, "t"))
	s.create(1)
	s.fails("a copy for the deleted topic", s.copy(p, 0, s.batch(0)), mirror.ErrNotMirrored)
	s.equal("the new topic", s.attach(s.topic().Partition(0)), mirror.Range{})
}

// Goal: each call serves many partitions, wherever they are led. Method: 60 topics of two partitions, through one node of three.
func TestManyPartitions(t *testing.T) {
	s := on(t, clustertest.StartThree(t, cluster.Config{})[1])
	var topics []mirror.NewTopic
	for n := range 60 {
		topics = append(topics, mirror.NewTopic{Name: fmt.Sprint("t", n), Partitions: 2, Replicas: 1})
	}
	s.ok(s.logs.Create(s.ctx, topics)...)
	var (
		parts  []mirror.Partition
		copies []mirror.Copy
		reads  []mirror.Read
	)
	for _, topic := range s.logs.Topics() {
		for n := range topic.Partitions {
			p, at := topic.Partition(n), record.Offset(len(parts)+1)
			c := copyOf(p, 0, s.batch(at))
			c.Start = at
			parts, copies, reads = append(parts, p), append(copies, c), append(reads, mirror.Read{Partition: p, MaxBytes: 1 << 10})
			s.attach(p) // its first election
		}
	}
	s.ok(s.logs.Copy(s.ctx, copies)...)
	for i, r := range s.logs.Attach(s.ctx, parts) {
		s.equal("a range", r, mirror.Range{End: record.Offset(i + 2)})
	}
	for found := 0; found < len(reads); {
		for i, r := range s.logs.Read(s.ctx, reads, 1<<20, time.Second) {
			s.ok(r.Err)
			if reads[i].From = r.Next; len(r.Batches) > 0 {
				s.equal("an offset", r.Batches[0].BaseOffset(), i+1)
				found++
			}
		}
	}
}

// Goal: a chain of copies goes on over changes of the leader and the loss of a node, and no copy follows a promotion. Method: three nodes;
// a copy with the right end is held back on its way until a producer could write.
func TestThreeNodes(t *testing.T) {
	nodes := clustertest.StartThree(t, cluster.Config{})
	s := on(t, nodes[0])
	topic := s.create(1)
	p := topic.Partition(0)
	lead := func(m *cluster.Member) {
		clustertest.Eventually(t, func() error { return s.Client().TransferLeader(s.ctx, "t", 0, m.ID()) })
	}
	lead(nodes[1])
	s.copyUsual(p)
	for _, m := range nodes {
		lead(m)
		on(t, m).expectUsual("t")
		_, err := s.produce("t")
		s.readOnly("a producer", err)
	}
	s.ok(nodes[2].Close())
	s.equal("the range at the next leader", s.attach(p), mirror.Range{Start: first, End: end})
	s.ok(s.copy(p, end, s.batch(end+3)))

	frozen, thaw := make(chan struct{}), make(chan struct{})
	task := s
	task.logs = logsOf(runner.Attempt{Port: freezer{s.port, frozen, thaw}, Task: connect.Task{Connector: "old"}})
	late := make(chan error, 1)
	next := s.batch(end + 4)
	go func() { late <- task.copy(p, end+4, next) }()
	<-frozen
	other := on(t, nodes[1])
	other.ok(other.logs.Promote(s.ctx, topic, mirror.Promotion{Forced: true}))
	close(thaw)
	s.fails("the frozen copy", <-late, mirror.ErrNotMirrored)
	at, err := s.produce("t")
	s.equal("the cut and the first local offset", []any{other.topic().Promotion.Cut[0], at, err}, []any{end + 4, end + 4, nil})
}

// freezer holds a copy back after the task has found its topic mirrored.
type freezer struct {
	broker.Inner
	frozen, thaw chan struct{}
}

func (f freezer) Copy(c broker.Copy, done func(broker.Produced)) {
	close(f.frozen)
	<-f.thaw
	f.Inner.Copy(c, done)
}

// Goal: a promotion that was interrupted after its first fence stops the mirror only for a while, and can be repeated. Method: set that
// fence alone.
func TestInterruptedPromotion(t *testing.T) { synctest.Test(t, interruptPromotion) }

func interruptPromotion(t *testing.T) {
	s := on(t, clustertest.Start(t, cluster.Config{}))
	topic := s.create(2)
	p := topic.Partition(0)
	fence := broker.Fence{Topic: "t", Producer: partition.MirrorProducer, Epoch: 1, Deadline: time.Now().Add(limit)}
	a, err := broker.Await(s.ctx, func(done func(broker.Fenced)) { s.port.Fence(fence, done) })
	s.ok(err, a.Err)
	s.fails("the fenced copy", s.copy(p, 0, s.batch(3)), mirror.ErrMoved)
	s.ok(s.copy(p, s.attach(p).End, s.batch(3)))
	s.ok(s.logs.Promote(s.ctx, topic, mirror.Promotion{Cut: []record.Offset{4, 0}}))
}
