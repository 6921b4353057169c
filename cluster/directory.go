package cluster

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/controller"
	groupactor "github.com/millstream-io/millstream/actors/group"
	"github.com/millstream-io/millstream/actors/replica"
	txnactor "github.com/millstream-io/millstream/actors/txn"
	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/cluster/internal/repair"
	"github.com/millstream-io/millstream/cluster/internal/streams"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/liveness"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine"
)

// directory knows what lives on this member, and makes it follow the metadata table, and the terms in which replicas
// lead here. Readers take an immutable map by an atomic pointer. Who decides is the metadata replica's actor: changed
// runs in its mailbox, table after table, and nobody else writes once begin has started it.
type directory struct {
	log      *slog.Logger
	self     record.MemberID
	metadata record.ReplicaID
	system   *actors.System
	store    *engine.Store
	apps     *host.Host
	groups   *groupHost
	peers    *peers
	repairs  *repair.Service

	transactions *transactionHost
	streams      *streams.Host

	here    atomic.Pointer[residents]
	settled bool // the store knows who lives here; of changed

	anyDamaged  atomic.Bool // a replica has been damaged or has failed since the start
	anyCopying  atomic.Bool // a leader may be copying its log to a new replica
	anyReadOnly atomic.Bool // a replica has become so since the start: until then nobody has to look for one
}

// residents are the replicas that live here. Immutable once published.
type residents struct {
	at   map[record.TopicPartition]*placed
	byID map[record.ReplicaID]*placed
}

func (r *residents) add(p *placed) { r.at[p.tp], r.byID[p.id] = p, p }

// serves reports whether clients are led to a replica. They are not to a damaged one whose successor lives beside it.
func (r *residents) serves(p *placed) bool { return r.at[p.tp] == p }

// placed is a replica that lives here.
type placed struct {
	id       record.ReplicaID
	tp       record.TopicPartition
	topic    *placement.Topic // nil for the metadata log
	view     atomic.Pointer[segment.View]
	bell     broker.Bell
	busy     atomic.Uint64 // see replica.Ports
	ref      atomic.Pointer[actors.Ref]
	settings atomic.Pointer[partition.Settings]
	failed   atomic.Pointer[error] // why it ended by itself
	ended    chan struct{}         // closed when it did, and what follows it is in its place
	endOnce  sync.Once
	readOnly atomic.Bool        // since it ended its log is served without being written to
	voters   []record.ReplicaID // of the group, where it begins with this replica
	joins    bool               // the group is there: this replica gets the log from it

	recoveredIn uint64        // see placement.Replica
	replays     atomic.Uint64 // how often it was started anew after a repair

	unreadable atomic.Pointer[error] // why not even that can be done
}

var _ broker.Directory = (*directory)(nil)

// Replica implements broker.Directory.
func (d *directory) Replica(tp record.TopicPartition) (broker.Replica, bool) {
	if p := d.here.Load().at[tp]; p != nil {
		if ref := p.ref.Load(); ref != nil {
			r := broker.Replica{Ref: *ref, View: &p.view, Bell: &p.bell}
			if err := p.unreadable.Load(); err != nil {
				r.Err = *err
			}
			return r, true
		}
	}
	return broker.Replica{}, false
}

// Controller implements broker.Directory.
func (d *directory) Controller() (actors.Ref, bool) {
	if ref, ok := d.system.Lookup(controller.KindName, controllerName); ok {
		return ref, true
	}
	return d.peers.beside(d.here.Load().byID[d.metadata], controller.KindName, controllerName)
}

// named finds a replica by the name of its actor.
func (d *directory) named(name string) *placed {
	id, err := strconv.ParseUint(name, 10, 64)
	must(err == nil, "replica actor named %q", name)
	return d.here.Load().byID[record.ReplicaID(id)]
}

// isPlain reports whether a replica has only records: nothing that the cluster itself needs waits for it.
func (d *directory) isPlain(id actors.Identity) bool {
	p := d.named(id.Name)
	return p != nil && machineOf(p.topic) == nil
}

// resident finds the actor of a replica that lives here.
func (d *directory) resident(id record.ReplicaID) *actors.Ref {
	if here := d.here.Load(); here != nil && here.byID[id] != nil {
		return here.byID[id].ref.Load()
	}
	return nil
}

// begin places the metadata replica, which no table names.
func (d *directory) begin() error {
	p := &placed{
		id: d.metadata, voters: []record.ReplicaID{d.metadata}, joins: d.metadata != membership.FirstReplica, ended: make(chan struct{}),
	}
	p.settings.Store(&partition.Settings{Class: state.ClassMeta})
	here := newResidents()
	here.add(p)
	d.here.Store(here)
	return d.activate(p)
}

// changed makes what lives here follow the newest table. It runs on the metadata replica's goroutine, so it
// only starts and stops: nothing is waited for.
func (d *directory) changed(old, now *placement.Table) {
	c := placement.Diff(old, now, d.self)
	// The first table is all that the log says. Where nobody lives here by it, the store hears of that too: else it would
	// keep what it has of topics that were deleted before the start.
	for _, h := range c.Reconfigure {
		if p := d.here.Load().byID[h.Replica]; p != nil && p.recoveredIn != h.RecoveredIn {
			c.Start = append(c.Start, h) // it begins a new life, as the whole group
		}
	}
	dropped, setAside := d.repairs.KeepDropped(old, now, c.Stop, !d.settled)
	if len(c.Start)+len(c.Stop)+len(dropped) > 0 || !d.settled {
		d.replace(c.Start, c.Stop, c.Reconfigure, dropped)
		setAside()
		d.settled = true
	}
	d.keepRestoring(old, now)
	for _, h := range c.Reconfigure {
		d.reconfigure(h)
	}
	d.apps.Changed()
	d.groups.changedTopics(now, c.Deleted)
	d.streams.TableChanged(old, now, c)
}

// keepRestoring has the store keep the logs that a restore writes, although their replicas do not run yet.
func (d *directory) keepRestoring(old, now *placement.Table) {
	was, are := placement.RestoringOn(old, d.self), placement.RestoringOn(now, d.self)
	if len(was)+len(are) == 0 {
		return
	}
	was = slices.DeleteFunc(was, func(id record.ReplicaID) bool { return d.here.Load().byID[id] != nil })
	d.store.ChangeLive(are, was) // those in both stay
	d.store.Ended(slices.Values(was))
}

// replace publishes a new set of residents, stops those that left and starts those that came. The store keeps the logs of keep.
func (d *directory) replace(start, stop, stay []placement.Hosted, keep []record.ReplicaID) {
	before := d.here.Load()
	after := &residents{at: maps.Clone(before.at), byID: maps.Clone(before.byID)}
	came, left := []record.ReplicaID{d.metadata}, []record.ReplicaID(nil) // no table names the first
	for _, h := range stop {
		left = append(left, h.Replica)
		delete(after.byID, h.Replica)
		delete(after.at, h.Partition)
	}
	fresh := make([]*placed, len(start))
	for i, h := range start {
		fresh[i] = newPlaced(h)
		after.byID[h.Replica] = fresh[i]
		came = append(came, h.Replica)
	}
	for _, h := range slices.Concat(start, stay) {
		if p := after.byID[h.Replica]; p != nil && !h.Superseded {
			after.add(p)
		}
	}
	d.here.Store(after)
	d.store.ChangeLive(append(came, keep...), left)
	d.store.Ended(slices.Values(left))
	for _, h := range stop {
		d.system.Stop(replica.KindName, replica.Name(h.Replica))
	}
	for _, h := range slices.Concat(stop, start) { // a recovery starts a read-only replica anew
		if p := before.byID[h.Replica]; p != nil && p.readOnly.Load() {
			d.system.Stop(readOnlyKind, replica.Name(h.Replica))
		}
	}
	for _, p := range fresh {
		if err := d.activate(p); err != nil {
			d.log.Error("replica not started", "topic", p.topic.Name, "partition", p.tp.Partition, "err", err)
		}
	}
}

// reconfigure passes a topic's changed configuration to a replica that stays.
func (d *directory) reconfigure(h placement.Hosted) {
	p := d.here.Load().byID[h.Replica]
	if s := settingsOf(h.Topic); p != nil && *p.settings.Swap(&s) != s {
		if ref := p.ref.Load(); ref != nil {
			ref.Tell(partition.Configure{Settings: s})
		}
	}
}

func (d *directory) activate(p *placed) error {
	ref, err := d.system.Activate(replica.KindName, replica.Name(p.id), 1+p.recoveredIn+p.replays.Load())
	if err != nil {
		return err
	}
	p.ref.Store(&ref)
	return nil
}

// leads hears from a replica in which term it leads, record.NoEpoch where it does not. Who decides beside the leader, an
// actor of this kind, lives as long. It runs on the replica's goroutine, so no end overtakes a beginning, and nothing is
// waited for: the runtime lets the one of the next term begin when that of the last has ended.
func (d *directory) leads(replica, kind string, term record.Epoch) {
	if term == record.NoEpoch {
		d.over(replica)
		return
	}
	name := replica
	if kind == controller.KindName {
		name = controllerName
	}
	if _, err := d.system.Activate(kind, name, uint64(term)); err != nil && fault.CodeOf(err) != fault.Closing {
		d.log.Error("nobody decides beside the leader", "kind", kind, "identity", name, "epoch", term, "err", err)
	}
}

// over ends who decides beside a replica, if there is somebody: the controller for the metadata, and who begins the
// coordinators for a partition of an internal topic. The table may not tell any more which that was.
func (d *directory) over(name string) {
	kinds := []string{groupactor.WakerKind, txnactor.WakerKind}
	if name == replica.Name(d.metadata) {
		kinds, name = []string{controller.KindName}, controllerName
	}
	for _, kind := range kinds {
		if _, ok := d.system.Lookup(kind, name); ok {
			d.system.Stop(kind, name)
		}
	}
}

// stopped hears of a replica that ended, by itself where err is not nil. Its view has gone with it: clients are told
// that it has no leader. After a crash nobody has told the end of its term yet.
func (d *directory) stopped(id actors.Identity, err error) {
	d.over(id.Name)
	d.streams.StopOtherTerms(id.Name, record.NoEpoch)
	p := d.named(id.Name)
	if p == nil || err == nil {
		return
	}
	topic := "metadata"
	if p.topic != nil {
		topic = p.topic.Name
	}
	d.turned(p, p.view.Load(), nil)
	p.hide()
	if !errors.Is(err, partition.ErrRemoved) {
		d.anyDamaged.Store(true)
	}
	p.failed.Store(&err)
	if errors.Is(err, partition.ErrRemoved) { // it has moved, and the table will say so
		p.endOnce.Do(func() { close(p.ended) })
		return
	}
	d.log.Error("replica stopped", "topic", topic, "partition", p.tp.Partition, "identity", id.Name,
		"code", fault.CodeOf(err).String(), "err", err)
	if fault.CodeOf(err) == fault.CorruptRecord && p.topic != nil && len(p.voters) == 1 {
		d.serveReadOnly(p)
	}
	p.endOnce.Do(func() { close(p.ended) })
}

// turned hears of each view of a replica, with the one before it. It notes what would else take a look at all replicas with each beat,
// and tells other nodes what has ended.
func (d *directory) turned(p *placed, before, now *segment.View) {
	if now != nil && now.Damaged {
		d.anyDamaged.Store(true)
		d.repairs.Wake()
	}
	if now != nil && now.Copied.Total > 0 {
		d.anyCopying.Store(true)
	}
	if e, ok := liveness.EndedBetween(p.tp, before, now); ok && d.peers != nil {
		d.peers.heartbeat.Tell(e)
	}
}

// serveReadOnly serves what is left of a partition that damage has ended, which no other replica can mend.
func (d *directory) serveReadOnly(p *placed) {
	d.anyReadOnly.Store(true)
	p.readOnly.Store(true)
	ref, err := d.system.Activate(readOnlyKind, replica.Name(p.id), 1)
	if err != nil {
		d.log.Error("damaged partition not served", "topic", p.topic.Name, "partition", p.tp.Partition, "err", err)
		return
	}
	p.ref.Store(&ref)
	if d.here.Load().byID[p.id] != p { // it was taken away in this moment, perhaps before there was anything to stop
		d.system.Stop(readOnlyKind, replica.Name(p.id))
	}
}

// hide takes the view away, and tells those who wait for more of it.
func (p *placed) hide() {
	p.view.Store(nil)
	p.bell.Ring(nil)
}

// name is how messages call the partition: "topic/3".
func (p *placed) name() string {
	if p.topic == nil {
		return "the metadata log"
	}
	return fmt.Sprintf("%s/%d", p.topic.Name, p.tp.Partition)
}

func newPlaced(h placement.Hosted) *placed {
	p := &placed{id: h.Replica, tp: h.Partition, topic: h.Topic, joins: h.Joins, recoveredIn: h.RecoveredIn, ended: make(chan struct{})}
	for _, peer := range h.Peers {
		p.voters = append(p.voters, peer.ID)
	}
	s := settingsOf(h.Topic)
	p.settings.Store(&s)
	return p
}

func settingsOf(t *placement.Topic) partition.Settings {
	return partition.Settings{
		Class: t.Config.Class(), LogAppendTime: t.Config.LogAppendTime, FlushMs: t.Config.FlushMs,
		MinInsync: t.Config.MinInsync, RetentionMs: t.Config.LogRetentionMs(), RetentionBytes: t.Config.RetentionBytes,
		Compact: t.Config.Compact, MinLagMs: t.Config.MinLagMs, MaxLagMs: t.Config.MaxLagMs,
		DeleteRetentionMs: t.Config.DeleteRetentionMs, DirtyRatio: t.Config.DirtyRatio, KeepPerKey: t.Config.KeepPerKey,
	}
}

func newResidents() *residents {
	return &residents{at: map[record.TopicPartition]*placed{}, byID: map[record.ReplicaID]*placed{}}
}
