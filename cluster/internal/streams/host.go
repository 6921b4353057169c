package streams

import (
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/replica"
	streamactor "github.com/millstream-io/millstream/actors/stream"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/actors/wake"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/medianclock"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// The auxiliary actor kinds: a waker for each partition that this node leads, and one sweeper of orphaned rows.
const (
	WakerKind   = "stream-waker"
	SweeperKind = "stream-sweeper"
)

// maxStreams is how many streams may have an actor at one time on a node. Streams without requests or timers have none.
const maxStreams = 20_000

// restartBackoff is how long a failed stream stays stopped, unless a request arrives for it.
const restartBackoff = 5 * time.Second

// Config is what a Host needs of its node.
type Config struct {
	System   *actors.System
	Table    func() *placement.Table
	Replicas func() broker.LocalReplicas
	Broker   *broker.Broker // of this node
	Cluster  broker.Inner   // reaches every node
	States   state.States   // for the index caches

	Step    func(job func()) error // runs the steps of streams
	DiskJob func(job func()) error // runs other jobs that block on the disk

	// CatchUp calls done once Table has every change that was committed before the call, or with false.
	CatchUp func(deadline time.Time, done func(caughtUp bool))
	Closing func() bool // the node is shutting down

	CreateTopics bool // a missing dead letter topic is created
	MaxSubjects  int  // see stream.Settings

	Shortage func() error // see stream.Settings

	Republish func([]nats.Message) // sends messages to core NATS subscribers, and must not block; may be nil

	Owners Owners

	Count  func(stream.Counts)
	Logger *slog.Logger
	Now    func() time.Time

	Ahead      func(now time.Time) time.Duration // how far this node's clock is ahead of the median clock when it reads now
	KnowsClock func() bool                       // Ahead can be trusted: the node is alone, or has heard from its cluster
}

func (c *Config) wall() time.Time { return medianclock.At(c.Now(), c.Ahead) }

// Host runs the actors of the streams whose partitions this node leads. It is safe for concurrent use.
type Host struct {
	c            Config
	incarnations atomic.Uint64 // the last number given to an incarnation: the newest gets the cache
	caches       caches
	missed       missedBoard
	events       eventRelay
	originReads  atomic.Int64 // in flight, with records
}

// New registers the actor kinds.
func New(c Config) *Host {
	h := &Host{c: c, caches: caches{states: c.States, log: c.Logger}}
	h.events.early = make(chan func(), maxEarlyEvents)
	kind := streamactor.Kind(h.ports, c.Step, supervise.Task())
	kind.Limit = maxStreams
	c.System.Register(kind)
	c.System.Register(wake.Waker(WakerKind, h.wakerPorts, supervise.Task()))
	c.System.Register(wake.Sweeper(SweeperKind, h.sweeperPorts, supervise.Task()))
	return h
}

// Stream returns the actor of a partition's stream, and starts it if necessary. Errors: fault.NotLeader, fault.LeaderNotAvailable,
// fault.ThrottlingQuotaExceeded.
func (h *Host) Stream(tp record.TopicPartition) (actors.Ref, error) {
	p := h.c.Replicas().Serving(tp)
	if p == nil {
		return actors.Ref{}, fault.New(fault.NotLeader, "partition %s is not on this node", tp).WithHint("ask its leader")
	}
	term, err := p.Term()
	if err != nil {
		return actors.Ref{}, err
	}
	return h.activate(p, term)
}

// InUse reports whether a partition that this node leads has subjects bound to it, or a running stream.
func (h *Host) InUse(tp record.TopicPartition) bool {
	if t := h.c.Table().ByID[tp.Topic]; t != nil && t.Config.Stream != nil {
		return true
	}
	p := h.c.Replicas().Serving(tp)
	if p == nil {
		return false
	}
	_, running := h.c.System.Lookup(streamactor.KindName, replica.Name(p.ID()))
	return running
}

// activate returns the actor of a stream, and starts one if there is none. An actor of an older term is replaced.
func (h *Host) activate(p broker.LocalReplica, term uint64) (actors.Ref, error) {
	name := replica.Name(p.ID())
	if ref, ok := h.c.System.Lookup(streamactor.KindName, name); ok && ref.Identity().Epoch == term {
		return ref, nil
	}
	ref, err := h.c.System.Activate(streamactor.KindName, name, term)
	switch fault.CodeOf(err) {
	case fault.ThrottlingQuotaExceeded:
		err = fault.New(fault.ThrottlingQuotaExceeded, "%s: too many streams are in use on this node: %w", p.Name(), err).
			WithHint("add nodes, or delete unused queues")
	case fault.LeaderNotAvailable:
		err = fault.New(fault.LeaderNotAvailable, "%s: %w", p.Name(), broker.ErrStreamStopping).WithHint("retry in a moment")
	case fault.FencedLeaderEpoch:
		err = fault.New(fault.NotLeader, "%s is changing its term: %w", p.Name(), err).WithHint("retry")
	}
	return ref, err
}

// led returns the replica of an actor if it still leads in the actor's term, else nil.
func (h *Host) led(id actors.Identity) broker.LocalReplica {
	p := h.named(id.Name)
	if p == nil {
		return nil
	}
	if v := p.View(); v == nil || !v.Leader || uint64(v.Epoch) != id.Epoch {
		return nil
	}
	return p
}

// LeadershipChanged is called with the term in which a replica leads, or record.NoEpoch. It runs on the replica's goroutine.
func (h *Host) LeadershipChanged(p broker.LocalReplica, term record.Epoch) {
	h.StopOtherTerms(replica.Name(p.ID()), term)
	if table := h.c.Table(); term != record.NoEpoch && (broker.QueuesTopic(table) != nil || alwaysRuns(table, p)) {
		h.watch(p, uint64(term))
	}
}

func alwaysRuns(table *placement.Table, p broker.LocalReplica) bool {
	t := table.ByID[p.Partition().Topic]
	return t != nil && t.Config.Stream.Tended()
}

// StopOtherTerms stops a replica's stream actor and waker unless they belong to term. An actor that starts concurrently notices
// the end of its term in ports.
func (h *Host) StopOtherTerms(name string, term record.Epoch) {
	if ref, ok := h.c.System.Lookup(streamactor.KindName, name); ok && ref.Identity().Epoch != uint64(term) {
		ref.Tell(streamactor.Over{})
	}
	if ref, ok := h.c.System.Lookup(WakerKind, name); ok && ref.Identity().Epoch != uint64(term) {
		h.c.System.Stop(WakerKind, name)
	}
}

// watch starts a partition's waker for a term.
func (h *Host) watch(p broker.LocalReplica, term uint64) actors.Ref {
	ref, err := h.c.System.Activate(WakerKind, replica.Name(p.ID()), term)
	if _, over := p.Term(); err != nil && over == nil && fault.CodeOf(err) != fault.Closing {
		h.c.Logger.Warn("stream waker not started", "topic", p.Topic().Name, "partition", p.Partition().Partition, "epoch", term, "err", err)
	}
	return ref
}

// TableChanged makes streams follow the newest metadata. It runs on the metadata replica's goroutine, so it does not wait.
func (h *Host) TableChanged(old, now *placement.Table, c placement.Change) {
	here := h.c.Replicas()
	for _, gone := range c.Stop {
		h.StopOtherTerms(replica.Name(gone.Replica), record.NoEpoch)
	}
	if len(c.Stop) > 0 && broker.QueuesTopic(now) != nil {
		_ = h.c.DiskJob(h.DropCaches) // on an error, the next start of the node does it
	}
	for _, r := range c.Reconfigure {
		if p := here.ByID(r.Replica); p != nil {
			h.reconfigured(now, p)
		}
	}
	if broker.QueuesTopic(old) != nil || broker.QueuesTopic(now) == nil {
		return
	}
	for p := range here.All() { // a term may have begun before this node learned that queues are in use
		if term, err := p.Term(); err == nil && p.Topic() != nil && !p.Topic().Internal {
			h.watch(p, term)
		}
	}
}

// flushTimeout bounds the wait for a stream to save its queues.
const flushTimeout = 2 * time.Second

// TransferPorts returns PrepareTransfer and AbandonTransfer of replica.Ports. They pause and resume the replica's stream, if it runs.
func (h *Host) TransferPorts(name string) (prepare func(done func()), abandon func()) {
	running := func() actors.Ref {
		ref, _ := h.c.System.Lookup(streamactor.KindName, name)
		return ref // the zero Ref rejects a request at once
	}
	prepare = func(done func()) {
		deadline := h.c.Now().Add(flushTimeout)
		running().Ask(deadline, streamactor.Request{Body: stream.Pause{}, Deadline: deadline}, func(any, error) { done() })
	}
	return prepare, func() { running().Tell(stream.Resume{}) }
}

// Flush makes the running streams save their queues' buffered acknowledgements, and waits briefly for that. Otherwise a clean
// shutdown would redeliver the records that were acknowledged last.
func (h *Host) Flush() {
	var asked sync.WaitGroup
	deadline := h.c.Now().Add(flushTimeout)
	for p := range h.c.Replicas().All() {
		if ref, ok := h.c.System.Lookup(streamactor.KindName, replica.Name(p.ID())); ok {
			asked.Add(1)
			ref.Ask(deadline, streamactor.Request{Body: stream.Flush{}, Deadline: deadline}, func(any, error) { asked.Done() })
		}
	}
	asked.Wait()
}

func (h *Host) reconfigured(table *placement.Table, p broker.LocalReplica) {
	name := replica.Name(p.ID())
	if ref, ok := h.c.System.Lookup(streamactor.KindName, name); ok {
		ref.Tell(streamactor.Reconfigured{})
	}
	if term, err := p.Term(); err == nil && alwaysRuns(table, p) {
		h.watch(p, term).Tell(wake.Again{Name: name})
	}
}

// Stopped is called when a stream actor has ended. One that failed may have timers pending, so it is restarted as long as its
// term lasts.
func (h *Host) Stopped(id actors.Identity, err error) {
	p := h.led(id)
	if err == nil || p == nil || h.c.Closing() {
		return
	}
	delay := time.Duration(0)
	if fault.CodeOf(err).Family() != fault.FamilyPlace {
		delay = restartBackoff
		h.c.Logger.Error("stream stopped", "topic", p.Topic().Name, "partition", p.Partition().Partition, "epoch", id.Epoch, "err", err)
	}
	time.AfterFunc(delay, func() {
		if waker, ok := h.c.System.Lookup(WakerKind, id.Name); ok {
			waker.Tell(wake.Again{Name: id.Name})
		}
	})
}

// wakerPorts returns the dependencies of a partition's waker, which wakes only that partition's stream.
func (h *Host) wakerPorts(id actors.Identity) wake.WakerPorts {
	p := h.led(id)
	if p == nil {
		return wake.WakerPorts{}
	}
	return wake.WakerPorts{
		Find: func(deadline time.Time, done func([]string, error)) {
			if alwaysRuns(h.c.Table(), p) {
				done([]string{id.Name}, nil)
				return
			}
			h.hasQueues(p, deadline, func(has bool, err error) {
				if !has {
					done(nil, err)
					return
				}
				done([]string{id.Name}, nil)
			})
		},
		Wake: func(string) error {
			_, err := h.activate(p, id.Epoch)
			return err
		},
		Refused: func(_ int, err error) {
			if fault.CodeOf(err) == fault.ThrottlingQuotaExceeded { // other errors are logged once for the queue state topic, not for each stream
				h.c.Logger.Warn("a stream waits for its actor", "topic", p.Topic().Name, "partition", p.Partition().Partition, "err", err)
			}
		},
	}
}

// QueueStateLeadershipChanged is LeadershipChanged for replicas of the queue state topic. The first leader on this node starts
// the sweeper.
func (h *Host) QueueStateLeadershipChanged(term record.Epoch) {
	if term == record.NoEpoch {
		return
	}
	if _, err := h.c.System.Activate(SweeperKind, "member", 1); err != nil && !h.c.Closing() {
		h.c.Logger.Error("sweeper of stream rows not started", "topic", config.QueuesTopic, "err", err)
	}
}

// DropCaches deletes the caches of replicas that are no longer on this node. It blocks on the disk.
func (h *Host) DropCaches() {
	h.caches.drop(func(name string) bool { return h.named(name) == nil })
}

// named finds a replica by the name of its actor.
func (h *Host) named(name string) broker.LocalReplica {
	id, err := strconv.ParseUint(name, 10, 64)
	if err != nil {
		return nil
	}
	return h.c.Replicas().ByID(record.ReplicaID(id))
}
