package cluster

import (
	"cmp"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/replica"
	"github.com/millstream-io/millstream/actors/supervise"
	txnactor "github.com/millstream-io/millstream/actors/txn"
	"github.com/millstream-io/millstream/actors/wake"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/txn"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// maxTransactors is how many transactional ids may have an actor at one time on a node; those without an open transaction have
// none. maxStoredIDs is about how many ids one partition stores: those being created may not count yet.
const (
	maxTransactors = 20_000
	maxStoredIDs   = 1 << 16
)

// sweepIDsEvery is how often unused ids are looked for, and sweepIDs how many of a partition are woken for it at a time.
const (
	sweepIDsEvery = time.Minute
	sweepIDs      = 500
)

// transactionHost runs the transaction coordinators (KIP-98) of the ids whose partition of the transaction topic this node leads.
// It starts nothing before that topic exists.
type transactionHost struct{ coordinators }

// newTransactionHost registers the actor kinds.
func newTransactionHost(m *Member) *transactionHost {
	h := &transactionHost{coordinators{
		m: m, topic: config.TransactionsTopic, partitionOf: txn.PartitionOf, noun: "transactional id",
		kind: txnactor.KindName, waker: txnactor.WakerKind, over: txnactor.Over{},
	}}
	kind := txnactor.Kind(h.ports, supervise.Replica())
	kind.Limit = maxTransactors
	m.system.Register(kind)
	m.system.Register(wake.Waker(txnactor.WakerKind, h.wakerPorts, supervise.Task()))
	m.system.Register(wake.Sweeper(txnactor.SweeperKind, h.sweeperPorts, supervise.Task()))
	return h
}

// ports returns the dependencies of one incarnation of a coordinator.
func (h *transactionHost) ports(id actors.Identity) txnactor.Ports {
	p, epoch, err := h.partition(id.Name)
	if err != nil || epoch != id.Epoch {
		return txnactor.Ports{}
	}
	settings, meter := txn.DefaultSettings(), h.m.metrics.Transactions()
	settings.MaxTimeout, settings.Expiry = h.m.config.MaxTransactionTimeout, h.m.config.TransactionalIDExpiration
	return txnactor.Ports{
		Settings: settings, Ahead: h.m.clocks.ahead, Append: appending(*p.ref.Load(), id.Epoch), Mark: h.mark,
		Load: func(deadline time.Time, done func(txnactor.Stored, error)) { h.load(p, id.Name, deadline, done) },
		Allocate: func(deadline time.Time, done func(record.ProducerID, error)) {
			h.m.broker.InitProducer(broker.InitProducer{Deadline: deadline}, func(a broker.InitedProducer) { done(a.ID, a.Err) })
		},
		Open: func(startMs int64) {
			if startMs < 0 {
				meter.Closed(id.Name)
			} else {
				meter.Opened(id.Name, startMs)
			}
		},
		Decided: func(commit bool, timedOut *txn.Row) {
			if meter.Ended(commit, timedOut != nil); timedOut != nil {
				h.m.config.Logger.Warn("transaction aborted by its timeout", "txn", id.Name, "producer", int64(timedOut.Producer.ID),
					"client", timedOut.ClientID, "took", timedOut.Timeout)
			}
		},
	}
}

// load reads the row of an id, and checks that there is room for a new one.
func (h *transactionHost) load(p *placed, id string, deadline time.Time, done func(txnactor.Stored, error)) {
	ref := *p.ref.Load()
	broker.QueryMachine(ref, txn.Load{ID: id}, deadline, func(row txn.Row, err error) {
		if err != nil || row.State != txn.Dead {
			done(txnactor.Stored{Row: row}, err)
			return
		}
		broker.QueryMachine(ref, txn.Size{}, deadline, func(n int, err error) {
			s := txnactor.Stored{Row: row}
			fit := h.m.memory.Plan.TransactionalIDs() / config.TransactionsPartitions / (1 + len(id)/256) // an id may have 32 KiB
			if n >= cmp.Or(h.m.config.maxStoredIDs, min(fit, maxStoredIDs)) {
				s.Full = fault.New(fault.PolicyViolation, "transactional id %q is new, and %s keeps %d already", id, p.name(), n).
					WithHint("use the same ids again, keep them short, give a small node more memory, " +
						"or let unused ones go sooner: transactions.id_expiration")
			}
			done(s, err)
		})
	})
}

// mark has a transaction marker written by its partition's leader. An unknown partition may be newer than this node's metadata,
// and its transaction would stay open for ever without the marker: it counts as deleted only after the metadata has caught up.
func (h *transactionHost) mark(m txn.Mark, deadline time.Time, done func(error)) {
	name := broker.PartitionName{Topic: m.Topic, Partition: m.Partition}
	h.m.cluster.Mark(broker.Mark{PartitionName: name, Marker: m.Marker, Deadline: deadline}, func(err error) {
		if fault.CodeOf(err) != fault.UnknownTopicOrPartition {
			done(err)
			return
		}
		h.m.catchUp(deadline, func(caughtUp bool) {
			if t := h.m.table.Load().Topics[m.Topic]; !caughtUp || t != nil && int(m.Partition) < len(t.Partitions) {
				err = fault.New(fault.LeaderNotAvailable, "this node does not know the partition yet: %w", err)
			}
			done(err)
		})
	})
}

// enlisting returns the function with which a replica verifies the first batch of a transaction with the coordinator (KIP-890).
func (h *transactionHost) enlisting(p *placed) func(partition.Enlist, func(error)) {
	here := []broker.PartitionName{{Topic: p.topic.Name, Partition: p.tp.Partition}}
	return func(e partition.Enlist, done func(error)) {
		h.m.cluster.Enlist(broker.AddToTransaction{
			Who: broker.Who{ClientID: e.ClientID}, Transactor: broker.Transactor{ID: e.ID, Producer: e.Producer, Epoch: e.Epoch},
			Partitions: here, OnlyVerify: !e.Add, Bump: e.Add, Deadline: e.Deadline,
		}, done)
	}
}

// stopped is called when a coordinator has ended. One that failed may have left a transaction open, so it is restarted as long as
// its term lasts.
func (h *transactionHost) stopped(id actors.Identity, err error) {
	if err == nil {
		return
	}
	h.m.config.Logger.Info("transaction coordinator ended", "txn", id.Name, "epoch", id.Epoch, "err", err)
	if _, ok := h.m.system.Lookup(h.kind, id.Name); !ok {
		h.m.metrics.Transactions().Closed(id.Name) // a crashed coordinator has not reported it
	}
	if p, _, err := h.partition(id.Name); err == nil {
		if waker, ok := h.m.system.Lookup(h.waker, replica.Name(p.id)); ok {
			waker.Tell(wake.Again{Name: id.Name})
		}
	}
}

// wakerPorts returns the dependencies of a partition's waker. The first waker starts the sweeper.
func (h *transactionHost) wakerPorts(id actors.Identity) wake.WakerPorts {
	p := h.m.directory.named(id.Name)
	if p == nil { // the table has just dropped the partition
		return wake.WakerPorts{}
	}
	if _, err := h.m.system.Activate(txnactor.SweeperKind, "member", 1); err != nil && !h.m.closing() {
		h.m.config.Logger.Error("sweeper of transactional ids not started", "err", err)
	}
	return wake.WakerPorts{
		Wake: h.waking(id.Epoch),
		Find: func(deadline time.Time, done func([]string, error)) {
			var ref actors.Ref // rejects requests: the directory does not have the replica's actor yet
			if known := p.ref.Load(); known != nil {
				ref = *known
			}
			broker.QueryMachine(ref, txn.Unfinished{}, deadline, done)
		},
		Refused: func(waiting int, err error) {
			if fault.CodeOf(err) != fault.Closing {
				h.m.config.Logger.Warn("open transactions wait for their coordinators", "partition", p.tp.Partition, "epoch", id.Epoch,
					"transactions", waiting, "err", err)
			}
		},
	}
}

// sweeperPorts returns the dependencies of this node's sweeper.
func (h *transactionHost) sweeperPorts() wake.SweeperPorts {
	return wake.SweeperPorts{
		Every: sweepIDsEvery,
		Aged: func(now time.Time, done func([]string)) {
			before := h.m.clocks.middle(now).Add(-h.m.config.TransactionalIDExpiration)
			h.names(txn.Aged{BeforeMs: before.UnixMilli(), Limit: sweepIDs}, now.Add(sweepIDsEvery), done)
		},
		Expire: func(id string) {
			if ref, err := h.find(id); err == nil { // otherwise the next sweep finds it again
				ref.Tell(txn.Expire{})
			}
		},
	}
}

// Transactor implements broker.Directory.
func (d *directory) Transactor(id string) (actors.Ref, error) { return d.transactions.find(id) }
