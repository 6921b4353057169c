package directory

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/controller"
	groupactor "github.com/millstream-io/millstream/actors/group"
	"github.com/millstream-io/millstream/actors/replica"
	"github.com/millstream-io/millstream/actors/supervise"
	txnactor "github.com/millstream-io/millstream/actors/txn"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/internal/repair"
	"github.com/millstream-io/millstream/cluster/internal/storage"
	"github.com/millstream-io/millstream/cluster/internal/streams"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/liveness"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// ControllerName is the one identity of the kind "controller".
const ControllerName = "cluster"

// Config is what a Directory works with. All fields are required.
type Config struct {
	Self     record.MemberID
	Metadata record.ReplicaID // this node's replica of the metadata log
	System   *actors.System
	Storage  *storage.Storage
	File     *membership.Directory
	Metrics  *observe.Metrics
	Memory   *memory.Budget
	Observer *partition.Observer // replaces the metrics of replicas in tests; may be nil

	AcceptLoss bool

	Logger, RaftLogger *slog.Logger
	Now                func() time.Time
}

// Services are what replicas need of the rest of the node. They depend on the directory in turn, so Connect adds them later.
type Services struct {
	Repairs *repair.Service
	Streams *streams.Host
	Peers   Peers // nil on a node that no other can join

	// Publish gets each table of the metadata replica, on its goroutine, and passes it to Changed.
	Publish func(*placement.Table)
	// Enlisting returns the function with which a replica verifies the first batch of a transaction.
	Enlisting func(*Replica) func(partition.Enlist, func(error))
}

// Peers is the way to the replicas on other nodes. No method blocks.
type Peers interface {
	// Beside finds an actor next to the leader of a log that another node leads.
	Beside(r *Replica, kind, name string) (actors.Ref, bool)
	// ConnectReplica adds the ports that lead to the other replicas of its partition.
	ConnectReplica(to *replica.Ports, r *Replica)
	// Ended tells other nodes that a replica, or its leadership, has ended.
	Ended(liveness.Ended)
}

// Directory knows what lives on this member, and makes it follow the metadata table, and the terms in which replicas
// lead here. Readers take an immutable map by an atomic pointer. Who decides is the metadata replica's actor: Changed
// runs in its mailbox, table after table, and nobody else writes once Begin has started it.
type Directory struct {
	c        Config
	services Services

	here    atomic.Pointer[Residents]
	settled bool // the store knows who lives here; of Changed

	anyDamaged  atomic.Bool // a replica has been damaged or has failed since the start
	anyCopying  atomic.Bool // a leader may be copying its log to a new replica
	anyReadOnly atomic.Bool // a replica has become so since the start: until then nobody has to look for one
}

// New returns an empty directory, and registers the actor kinds of replicas. Call Connect, then Begin.
func New(c Config) *Directory {
	d := &Directory{c: c}
	d.here.Store(newResidents())
	c.Storage.Damage.Attach(d.replicaName, d.tellReplica)
	plan := c.Memory.Plan
	replicas := replica.Kind(d.replicaPorts, supervise.Replica(), replica.Limits{
		KeyBytes: plan.CompactionKeys(replica.DefaultKeyBytes), TailBytes: plan.RecentBatches(), SharedTailBytes: plan.Tails,
	})
	replicas.Shared = d.isPlain
	c.System.Register(replicas)
	c.System.Register(actors.Kind{Name: ReadOnlyKind, Restart: supervise.Replica(), New: d.newReadOnly})
	return d
}

// Connect completes the directory. It must precede the first message from another node.
func (d *Directory) Connect(s Services) { d.services = s }

// Residents is the current set of replicas on this node. It is empty before Begin.
func (d *Directory) Residents() *Residents { return d.here.Load() }

// LocalReplicas is Residents for the packages that know only the broker's interface.
func (d *Directory) LocalReplicas() broker.LocalReplicas { return d.here.Load() }

// MetadataReplica is this node's replica of the metadata log; nil before Begin.
func (d *Directory) MetadataReplica() *Replica { return d.here.Load().byID[d.c.Metadata] }

// Replica implements broker.Directory.
func (d *Directory) Replica(tp record.TopicPartition) (broker.Replica, bool) {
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
func (d *Directory) Controller() (actors.Ref, bool) {
	if ref, ok := d.c.System.Lookup(controller.KindName, ControllerName); ok {
		return ref, true
	}
	if d.services.Peers == nil {
		return actors.Ref{}, false
	}
	return d.services.Peers.Beside(d.MetadataReplica(), controller.KindName, ControllerName)
}

// Named finds a replica by the name of its actor.
func (d *Directory) Named(name string) *Replica {
	id, err := strconv.ParseUint(name, 10, 64)
	must(err == nil, "replica actor named %q", name)
	return d.here.Load().byID[record.ReplicaID(id)]
}

// isPlain reports whether a replica has only records: nothing that the cluster itself needs waits for it.
func (d *Directory) isPlain(id actors.Identity) bool {
	p := d.Named(id.Name)
	return p != nil && MachineOf(p.topic) == nil
}

// Resident finds the actor of a replica that lives here.
func (d *Directory) Resident(id record.ReplicaID) *actors.Ref {
	if p := d.here.Load().byID[id]; p != nil {
		return p.ref.Load()
	}
	return nil
}

// Begin places the metadata replica, which no table names.
func (d *Directory) Begin() error {
	p := &Replica{
		id: d.c.Metadata, voters: []record.ReplicaID{d.c.Metadata}, joins: d.c.Metadata != membership.FirstReplica, ended: make(chan struct{}),
	}
	p.settings.Store(&partition.Settings{Class: state.ClassMeta})
	here := newResidents()
	here.add(p)
	d.here.Store(here)
	return d.Activate(p)
}

// Changed makes what lives here follow the newest table. It runs on the metadata replica's goroutine, so it
// only starts and stops: nothing is waited for.
func (d *Directory) Changed(old, now *placement.Table) placement.Change {
	c := placement.Diff(old, now, d.c.Self)
	// The first table is all that the log says. Where nobody lives here by it, the store hears of that too: else it would
	// keep what it has of topics that were deleted before the start.
	for _, h := range c.Reconfigure {
		if p := d.here.Load().byID[h.Replica]; p != nil && p.recoveredIn != h.RecoveredIn {
			c.Start = append(c.Start, h) // it begins a new life, as the whole group
		}
	}
	dropped, setAside := d.services.Repairs.KeepDropped(old, now, c.Stop, !d.settled)
	if len(c.Start)+len(c.Stop)+len(dropped) > 0 || !d.settled {
		d.replace(c.Start, c.Stop, c.Reconfigure, dropped)
		setAside()
		d.settled = true
	}
	d.keepRestoring(old, now)
	for _, h := range c.Reconfigure {
		d.reconfigure(h)
	}
	return c
}

// keepRestoring has the store keep the logs that a restore writes, although their replicas do not run yet.
func (d *Directory) keepRestoring(old, now *placement.Table) {
	was, are := placement.RestoringOn(old, d.c.Self), placement.RestoringOn(now, d.c.Self)
	if len(was)+len(are) == 0 {
		return
	}
	was = slices.DeleteFunc(was, func(id record.ReplicaID) bool { return d.here.Load().byID[id] != nil })
	d.c.Storage.Log.ChangeLive(are, was) // those in both stay
	d.c.Storage.Log.Ended(slices.Values(was))
}

// replace publishes a new set of residents, stops those that left and starts those that came. The store keeps the logs of keep.
func (d *Directory) replace(start, stop, stay []placement.Hosted, keep []record.ReplicaID) {
	before := d.here.Load()
	after := &Residents{at: maps.Clone(before.at), byID: maps.Clone(before.byID)}
	came, left := []record.ReplicaID{d.c.Metadata}, []record.ReplicaID(nil) // no table names the first
	for _, h := range stop {
		left = append(left, h.Replica)
		delete(after.byID, h.Replica)
		delete(after.at, h.Partition)
	}
	fresh := make([]*Replica, len(start))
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
	d.c.Storage.Log.ChangeLive(append(came, keep...), left)
	d.c.Storage.Log.Ended(slices.Values(left))
	for _, h := range stop {
		d.c.System.Stop(replica.KindName, replica.Name(h.Replica))
	}
	for _, h := range slices.Concat(stop, start) { // a recovery starts a read-only replica anew
		if p := before.byID[h.Replica]; p != nil && p.readOnly.Load() {
			d.c.System.Stop(ReadOnlyKind, replica.Name(h.Replica))
		}
	}
	for _, p := range fresh {
		if err := d.Activate(p); err != nil {
			d.c.Logger.Error("replica not started", "topic", p.topic.Name, "partition", p.tp.Partition, "err", err)
		}
	}
}

// reconfigure passes a topic's changed configuration to a replica that stays.
func (d *Directory) reconfigure(h placement.Hosted) {
	p := d.here.Load().byID[h.Replica]
	if s := SettingsOf(h.Topic); p != nil && *p.settings.Swap(&s) != s {
		if ref := p.ref.Load(); ref != nil {
			ref.Tell(partition.Configure{Settings: s})
		}
	}
}

// Activate starts the actor of a replica.
func (d *Directory) Activate(p *Replica) error {
	return d.ActivateIn(p, 1+p.recoveredIn+p.replays.Load())
}

// ActivateIn starts it in an epoch, which ends the activation of an earlier one.
func (d *Directory) ActivateIn(p *Replica, epoch uint64) error {
	ref, err := d.c.System.Activate(replica.KindName, replica.Name(p.id), epoch)
	if err != nil {
		return err
	}
	p.ref.Store(&ref)
	return nil
}

// leads hears from a replica in which term it leads, record.NoEpoch where it does not. Who decides beside the leader, an
// actor of this kind, lives as long. It runs on the replica's goroutine, so no end overtakes a beginning, and nothing is
// waited for: the runtime lets the one of the next term begin when that of the last has ended.
func (d *Directory) leads(replica, kind string, term record.Epoch) {
	if term == record.NoEpoch {
		d.over(replica)
		return
	}
	name := replica
	if kind == controller.KindName {
		name = ControllerName
	}
	if _, err := d.c.System.Activate(kind, name, uint64(term)); err != nil && fault.CodeOf(err) != fault.Closing {
		d.c.Logger.Error("nobody decides beside the leader", "kind", kind, "identity", name, "epoch", term, "err", err)
	}
}

// over ends who decides beside a replica, if there is somebody: the controller for the metadata, and who begins the
// coordinators for a partition of an internal topic. The table may not tell any more which that was.
func (d *Directory) over(name string) {
	kinds := []string{groupactor.WakerKind, txnactor.WakerKind}
	if name == replica.Name(d.c.Metadata) {
		kinds, name = []string{controller.KindName}, ControllerName
	}
	for _, kind := range kinds {
		if _, ok := d.c.System.Lookup(kind, name); ok {
			d.c.System.Stop(kind, name)
		}
	}
}

// Stopped hears of a replica that ended, by itself where err is not nil. Its view has gone with it: clients are told
// that it has no leader. After a crash nobody has told the end of its term yet.
func (d *Directory) Stopped(id actors.Identity, err error) {
	d.over(id.Name)
	d.services.Streams.StopOtherTerms(id.Name, record.NoEpoch)
	p := d.Named(id.Name)
	if p == nil || err == nil {
		return
	}
	topic := "metadata"
	if p.topic != nil {
		topic = p.topic.Name
	}
	d.Turned(p, p.view.Load(), nil)
	p.Hide()
	if !errors.Is(err, partition.ErrRemoved) {
		d.anyDamaged.Store(true)
	}
	p.failed.Store(&err)
	if errors.Is(err, partition.ErrRemoved) { // it has moved, and the table will say so
		p.endOnce.Do(func() { close(p.ended) })
		return
	}
	d.c.Logger.Error("replica stopped", "topic", topic, "partition", p.tp.Partition, "identity", id.Name,
		"code", fault.CodeOf(err).String(), "err", err)
	if fault.CodeOf(err) == fault.CorruptRecord && p.topic != nil && len(p.voters) == 1 {
		d.serveReadOnly(p)
	}
	p.endOnce.Do(func() { close(p.ended) })
}

// Turned hears of each view of a replica, with the one before it. It notes what would else take a look at all replicas with each beat,
// and tells other nodes what has ended.
func (d *Directory) Turned(p *Replica, before, now *segment.View) {
	if now != nil && now.Damaged {
		d.anyDamaged.Store(true)
		d.services.Repairs.Wake()
	}
	if now != nil && now.Copied.Total > 0 {
		d.anyCopying.Store(true)
	}
	if e, ok := liveness.EndedBetween(p.tp, before, now); ok && d.services.Peers != nil {
		d.services.Peers.Ended(e)
	}
}

// serveReadOnly serves what is left of a partition that damage has ended, which no other replica can mend.
func (d *Directory) serveReadOnly(p *Replica) {
	d.anyReadOnly.Store(true)
	p.readOnly.Store(true)
	ref, err := d.c.System.Activate(ReadOnlyKind, replica.Name(p.id), 1)
	if err != nil {
		d.c.Logger.Error("damaged partition not served", "topic", p.topic.Name, "partition", p.tp.Partition, "err", err)
		return
	}
	p.ref.Store(&ref)
	if d.here.Load().byID[p.id] != p { // it was taken away in this moment, perhaps before there was anything to stop
		d.c.System.Stop(ReadOnlyKind, replica.Name(p.id))
	}
}

// SettingsOf is what the replicas of a topic obey.
func SettingsOf(t *placement.Topic) partition.Settings {
	return partition.Settings{
		Class: t.Config.Class(), LogAppendTime: t.Config.LogAppendTime, FlushMs: t.Config.FlushMs,
		MinInsync: t.Config.MinInsync, RetentionMs: t.Config.LogRetentionMs(), RetentionBytes: t.Config.RetentionBytes,
		Compact: t.Config.Compact, MinLagMs: t.Config.MinLagMs, MaxLagMs: t.Config.MaxLagMs,
		DeleteRetentionMs: t.Config.DeleteRetentionMs, DirtyRatio: t.Config.DirtyRatio, KeepPerKey: t.Config.KeepPerKey,
	}
}

// Repaired lets a replica lead and serve again. A witness has applied nothing since its damage, so it starts anew and replays its log.
func (d *Directory) Repaired(id record.ReplicaID) {
	p := d.here.Load().byID[id]
	if p == nil || p.ref.Load() == nil {
		return
	}
	if v := p.view.Load(); v == nil || !v.Witness {
		p.ref.Load().Tell(partition.Repaired{})
	} else if p.replays.Add(1); d.Activate(p) == nil { // otherwise the node is closing, or a recovery has started it anew
		p.ref.Load().Tell(partition.Configure{Settings: *p.settings.Load()}) // a change may have gone to the previous activation
	}
}
