package cluster

import (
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
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The kinds beside that of streams: a waker for each partition that is led here, and the sweeper of the member's rows.
const (
	streamWakerKind   = "stream-waker"
	streamSweeperKind = "stream-sweeper"
)

// maxStreams is how many streams may have an actor at one time on a member; those that nobody asks or has to watch sleep.
const maxStreams = 20_000

// brokenStreamPause is how long a stream that has failed is left alone, unless somebody asks for it.
const brokenStreamPause = 5 * time.Second

// streamHost keeps the actors of the streams whose partitions this member leads. Each has the name of its replica, and the
// replica's term as its epoch. Before streams are used in a cluster it starts nothing.
type streamHost struct {
	m      *Member
	lives  atomic.Uint64 // the last number given to a life: the newest gets the cache
	caches streamCaches
}

// newStreamHost makes the kinds known.
func newStreamHost(m *Member) *streamHost {
	h := &streamHost{m: m, caches: streamCaches{states: m.states, log: m.config.Logger}}
	kind := streamactor.Kind(h.ports, m.steppers.Submit, supervise.Task())
	kind.Limit = maxStreams
	m.system.Register(kind)
	m.system.Register(wake.Waker(streamWakerKind, h.wakerPorts, supervise.Task()))
	m.system.Register(wake.Sweeper(streamSweeperKind, h.sweeperPorts, supervise.Task()))
	return h
}

// Stream implements broker.Directory.
func (d *directory) Stream(tp record.TopicPartition) (actors.Ref, error) {
	p := d.here.Load().at[tp]
	if p == nil {
		return actors.Ref{}, fault.New(fault.NotLeader, "partition %s is not on this member", tp).WithHint("ask its leader")
	}
	term, err := p.term()
	if err != nil {
		return actors.Ref{}, err
	}
	return d.streams.activate(p, term)
}

// term is the one in which a replica leads, and is ready to answer.
func (p *placed) term() (uint64, error) {
	if cause := p.failed.Load(); cause != nil {
		return 0, fault.New(fault.LeaderNotAvailable, "partition %s has stopped: %w", p.name(), *cause).
			WithHint("millstream doctor says what is damaged")
	}
	switch v := p.view.Load(); {
	case v == nil || v.Leader && !v.Ready || p.ref.Load() == nil:
		return 0, fault.New(fault.LeaderNotAvailable, "partition %s is loading its log", p.name()).WithHint("retry in a moment")
	case !v.Leader:
		return 0, fault.New(fault.NotLeader, "this member does not lead partition %s", p.name()).WithHint("ask its leader")
	default:
		return uint64(v.Epoch), nil
	}
}

// activate finds the actor of a stream, beginning its life where it has none. One of an older term is replaced.
func (h *streamHost) activate(p *placed, term uint64) (actors.Ref, error) {
	name := replica.Name(p.id)
	if ref, ok := h.m.system.Lookup(streamactor.KindName, name); ok && ref.Identity().Epoch == term {
		return ref, nil
	}
	ref, err := h.m.system.Activate(streamactor.KindName, name, term)
	switch fault.CodeOf(err) {
	case fault.ThrottlingQuotaExceeded:
		err = fault.New(fault.ThrottlingQuotaExceeded, "%s: too many streams are in use on this member: %w", p.name(), err).
			WithHint("add members, or delete the queues that nobody needs")
	case fault.LeaderNotAvailable:
		err = fault.New(fault.LeaderNotAvailable, "%s: %w", p.name(), broker.ErrFallingAsleep).WithHint("retry in a moment")
	case fault.FencedLeaderEpoch:
		err = fault.New(fault.NotLeader, "%s has a new term in this moment: %w", p.name(), err).WithHint("retry")
	}
	return ref, err
}

// led finds the replica that an actor stands beside, as long as its term lasts.
func (h *streamHost) led(id actors.Identity) *placed {
	p := h.m.directory.named(id.Name)
	if p == nil {
		return nil
	}
	if v := p.view.Load(); v == nil || !v.Leader || uint64(v.Epoch) != id.Epoch {
		return nil
	}
	return p
}

// leads hears from a replica in which term it leads, record.NoEpoch where it does not. It runs on the replica's goroutine.
func (h *streamHost) leads(p *placed, term record.Epoch) {
	h.over(replica.Name(p.id), term)
	if table := h.m.table.Load(); term != record.NoEpoch && (broker.QueuesTopic(table) != nil || tended(table, p)) {
		h.watch(p, uint64(term))
	}
}

func tended(table *placement.Table, p *placed) bool {
	t := table.ByID[p.tp.Topic]
	return t != nil && t.Config.Stream.Tended()
}

// over ends who stands beside a replica in another term than this one. An actor that begins in this moment finds out by itself,
// in its ports.
func (h *streamHost) over(name string, term record.Epoch) {
	if ref, ok := h.m.system.Lookup(streamactor.KindName, name); ok && ref.Identity().Epoch != uint64(term) {
		ref.Tell(streamactor.Over{})
	}
	if ref, ok := h.m.system.Lookup(streamWakerKind, name); ok && ref.Identity().Epoch != uint64(term) {
		h.m.system.Stop(streamWakerKind, name)
	}
}

// watch gives a partition its waker for a term.
func (h *streamHost) watch(p *placed, term uint64) actors.Ref {
	ref, err := h.m.system.Activate(streamWakerKind, replica.Name(p.id), term)
	if _, over := p.term(); err != nil && over == nil && fault.CodeOf(err) != fault.Closing {
		h.m.config.Logger.Warn("nobody wakes the stream", "topic", p.topic.Name, "partition", p.tp.Partition, "epoch", term, "err", err)
	}
	return ref
}

// changed makes streams follow the newest table. It runs where that changes, so nothing is waited for.
func (h *streamHost) changed(old, now *placement.Table, c placement.Change) {
	here := h.m.directory.here.Load()
	for _, gone := range c.Stop {
		h.over(replica.Name(gone.Replica), record.NoEpoch)
	}
	if len(c.Stop) > 0 && broker.QueuesTopic(now) != nil {
		_ = h.m.jobs.Submit(h.dropCaches) // the next start makes up for it
	}
	for _, r := range c.Reconfigure {
		if p := here.byID[r.Replica]; p != nil {
			h.reconfigured(now, p)
		}
	}
	if broker.QueuesTopic(old) != nil || broker.QueuesTopic(now) == nil {
		return
	}
	for _, p := range here.byID { // a term may have begun before this member heard of queues
		if term, err := p.term(); err == nil && p.topic != nil && !p.topic.Internal {
			h.watch(p, term)
		}
	}
}

// flush has the streams that are awake save what their queues have gathered, and waits for that a little while. Else a member
// that is stopped in good order would deliver again what was acknowledged in its last moments.
func (h *streamHost) flush() {
	const patience = 2 * time.Second
	here := h.m.directory.here.Load()
	if here == nil {
		return // the member has not come so far
	}
	var asked sync.WaitGroup
	deadline := h.m.config.Now().Add(patience)
	for _, p := range here.byID {
		if ref, ok := h.m.system.Lookup(streamactor.KindName, replica.Name(p.id)); ok {
			asked.Add(1)
			ref.Ask(deadline, streamactor.Request{Body: stream.Flush{}, Deadline: deadline}, func(any, error) { asked.Done() })
		}
	}
	asked.Wait()
}

func (h *streamHost) reconfigured(table *placement.Table, p *placed) {
	name := replica.Name(p.id)
	if ref, ok := h.m.system.Lookup(streamactor.KindName, name); ok {
		ref.Tell(streamactor.Reconfigured{})
	}
	if term, err := p.term(); err == nil && tended(table, p) {
		h.watch(p, term).Tell(wake.Again{Name: name})
	}
}

// stopped hears of a stream that ended. One that did not mean to may have something to watch, so it is woken again as long as its
// term lasts.
func (h *streamHost) stopped(id actors.Identity, err error) {
	p := h.led(id)
	if err == nil || p == nil || h.m.closing() {
		return
	}
	pause := time.Duration(0)
	if fault.CodeOf(err).Family() != fault.FamilyPlace {
		pause = brokenStreamPause
		h.m.config.Logger.Error("stream stopped", "topic", p.topic.Name, "partition", p.tp.Partition, "epoch", id.Epoch, "err", err)
	}
	time.AfterFunc(pause, func() {
		if waker, ok := h.m.system.Lookup(streamWakerKind, id.Name); ok {
			waker.Tell(wake.Again{Name: id.Name})
		}
	})
}

// wakerPorts gives the waker of a partition what it works with. It has one name at most: that of its stream.
func (h *streamHost) wakerPorts(id actors.Identity) wake.WakerPorts {
	p := h.led(id)
	if p == nil {
		return wake.WakerPorts{}
	}
	return wake.WakerPorts{
		Find: func(deadline time.Time, done func([]string, error)) {
			if tended(h.m.table.Load(), p) {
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
			if fault.CodeOf(err) == fault.ThrottlingQuotaExceeded { // all else is told of the topic of queues, not of each who needs it
				h.m.config.Logger.Warn("a stream waits for its actor", "topic", p.topic.Name, "partition", p.tp.Partition, "err", err)
			}
		},
	}
}

// keepsRows hears from a replica of the topic of queues in which term it leads. The first one brings the sweeper.
func (h *streamHost) keepsRows(term record.Epoch) {
	if term == record.NoEpoch {
		return
	}
	if _, err := h.m.system.Activate(streamSweeperKind, "member", 1); err != nil && !h.m.closing() {
		h.m.config.Logger.Error("nobody sweeps the rows of streams", "topic", config.QueuesTopic, "err", err)
	}
}

// dropCaches deletes the caches of replicas that do not live here. It blocks on the disk.
func (h *streamHost) dropCaches() {
	h.caches.drop(func(name string) bool {
		id, err := strconv.ParseUint(name, 10, 64)
		return err != nil || h.m.directory.here.Load().byID[record.ReplicaID(id)] == nil
	})
}
