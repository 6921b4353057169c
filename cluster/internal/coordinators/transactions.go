package coordinators

import (
	"cmp"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/replica"
	"github.com/millstream-io/millstream/actors/supervise"
	txnactor "github.com/millstream-io/millstream/actors/txn"
	"github.com/millstream-io/millstream/actors/wake"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/directory"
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

// SweepIDsEvery is how often unused ids are looked for, and sweepIDs how many of a partition are woken for it at a time.
const (
	SweepIDsEvery = time.Minute
	sweepIDs      = 500
)

// TransactionHost runs the transaction coordinators (KIP-98) of the ids whose partition of the transaction topic this node leads.
// It starts nothing before that topic exists.
type TransactionHost struct{ coordinators }

// NewTransactionHost registers the actor kinds.
func NewTransactionHost(node Config) *TransactionHost {
	h := &TransactionHost{coordinators{
		node: node, topic: config.TransactionsTopic, partitionOf: txn.PartitionOf, noun: "transactional id",
		kind: txnactor.KindName, waker: txnactor.WakerKind, over: txnactor.Over{},
	}}
	kind := txnactor.Kind(h.ports, supervise.Replica())
	kind.Limit = maxTransactors
	node.System.Register(kind)
	node.System.Register(wake.Waker(txnactor.WakerKind, h.wakerPorts, supervise.Task()))
	node.System.Register(wake.Sweeper(txnactor.SweeperKind, h.SweeperPorts, supervise.Task()))
	return h
}

// ports returns the dependencies of one incarnation of a coordinator.
func (h *TransactionHost) ports(id actors.Identity) txnactor.Ports {
	p, epoch, err := h.Partition(id.Name)
	if err != nil || epoch != id.Epoch {
		return txnactor.Ports{}
	}
	settings, meter := txn.DefaultSettings(), h.node.Metrics.Transactions()
	settings.MaxTimeout, settings.Expiry = h.node.MaxTransactionTimeout, h.node.TransactionalIDExpiration
	return txnactor.Ports{
		Settings: settings, Ahead: h.node.Clocks.Ahead, Append: appending(*p.Ref(), id.Epoch), Mark: h.mark,
		Load: func(deadline time.Time, done func(txnactor.Stored, error)) { h.load(p, id.Name, deadline, done) },
		Allocate: func(deadline time.Time, done func(record.ProducerID, error)) {
			h.node.Broker().InitProducer(broker.InitProducer{Deadline: deadline}, func(a broker.InitedProducer) { done(a.ID, a.Err) })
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
				h.node.Logger.Warn("transaction aborted by its timeout", "txn", id.Name, "producer", int64(timedOut.Producer.ID),
					"client", timedOut.ClientID, "took", timedOut.Timeout)
			}
		},
	}
}

// load reads the row of an id, and checks that there is room for a new one.
func (h *TransactionHost) load(p *directory.Replica, id string, deadline time.Time, done func(txnactor.Stored, error)) {
	ref := *p.Ref()
	broker.QueryMachine(ref, txn.Load{ID: id}, deadline, func(row txn.Row, err error) {
		if err != nil || row.State != txn.Dead {
			done(txnactor.Stored{Row: row}, err)
			return
		}
		broker.QueryMachine(ref, txn.Size{}, deadline, func(n int, err error) {
			s := txnactor.Stored{Row: row}
			fit := h.node.Memory.Plan.TransactionalIDs() / config.TransactionsPartitions / (1 + len(id)/256) // an id may have 32 KiB
			if n >= cmp.Or(h.node.MaxStoredIDs, min(fit, maxStoredIDs)) {
				s.Full = fault.New(fault.PolicyViolation, "transactional id %q is new, and %s keeps %d already", id, p.Name(), n).
					WithHint("use the same ids again, keep them short, give a small node more memory, " +
						"or let unused ones go sooner: transactions.id_expiration")
			}
			done(s, err)
		})
	})
}

// mark has a transaction marker written by its partition's leader. An unknown partition may be newer than this node's metadata,
// and its transaction would stay open for ever without the marker: it counts as deleted only after the metadata has caught up.
func (h *TransactionHost) mark(m txn.Mark, deadline time.Time, done func(error)) {
	name := broker.PartitionName{Topic: m.Topic, Partition: m.Partition}
	h.node.Cluster().Mark(broker.Mark{PartitionName: name, Marker: m.Marker, Deadline: deadline}, func(err error) {
		if fault.CodeOf(err) != fault.UnknownTopicOrPartition {
			done(err)
			return
		}
		h.node.CatchUp(deadline, func(caughtUp bool) {
			if t := h.node.Table().Topics[m.Topic]; !caughtUp || t != nil && int(m.Partition) < len(t.Partitions) {
				err = fault.New(fault.LeaderNotAvailable, "this node does not know the partition yet: %w", err)
			}
			done(err)
		})
	})
}

// Enlisting returns the function with which a replica verifies the first batch of a transaction with the coordinator (KIP-890).
func (h *TransactionHost) Enlisting(p *directory.Replica) func(partition.Enlist, func(error)) {
	here := []broker.PartitionName{{Topic: p.Topic().Name, Partition: p.Partition().Partition}}
	return func(e partition.Enlist, done func(error)) {
		h.node.Cluster().Enlist(broker.AddToTransaction{
			Who: broker.Who{ClientID: e.ClientID}, Transactor: broker.Transactor{ID: e.ID, Producer: e.Producer, Epoch: e.Epoch},
			Partitions: here, OnlyVerify: !e.Add, Bump: e.Add, Deadline: e.Deadline,
		}, done)
	}
}

// Stopped is called when a coordinator has ended. One that failed may have left a transaction open, so it is restarted as long as
// its term lasts.
func (h *TransactionHost) Stopped(id actors.Identity, err error) {
	if err == nil {
		return
	}
	h.node.Logger.Info("transaction coordinator ended", "txn", id.Name, "epoch", id.Epoch, "err", err)
	if _, ok := h.node.System.Lookup(h.kind, id.Name); !ok {
		h.node.Metrics.Transactions().Closed(id.Name) // a crashed coordinator has not reported it
	}
	if p, _, err := h.Partition(id.Name); err == nil {
		if waker, ok := h.node.System.Lookup(h.waker, replica.Name(p.ID())); ok {
			waker.Tell(wake.Again{Name: id.Name})
		}
	}
}

// wakerPorts returns the dependencies of a partition's waker. The first waker starts the sweeper.
func (h *TransactionHost) wakerPorts(id actors.Identity) wake.WakerPorts {
	p := h.node.Directory.Named(id.Name)
	if p == nil { // the table has just dropped the partition
		return wake.WakerPorts{}
	}
	if _, err := h.node.System.Activate(txnactor.SweeperKind, "member", 1); err != nil && !h.node.Closing() {
		h.node.Logger.Error("sweeper of transactional ids not started", "err", err)
	}
	return wake.WakerPorts{
		Wake: h.waking(id.Epoch),
		Find: func(deadline time.Time, done func([]string, error)) {
			var ref actors.Ref // rejects requests: the directory does not have the replica's actor yet
			if known := p.Ref(); known != nil {
				ref = *known
			}
			broker.QueryMachine(ref, txn.Unfinished{}, deadline, done)
		},
		Refused: func(waiting int, err error) {
			if fault.CodeOf(err) != fault.Closing {
				h.node.Logger.Warn("open transactions wait for their coordinators", "partition", p.Partition().Partition, "epoch", id.Epoch,
					"transactions", waiting, "err", err)
			}
		},
	}
}

// SweeperPorts returns the dependencies of this node's sweeper.
func (h *TransactionHost) SweeperPorts() wake.SweeperPorts {
	return wake.SweeperPorts{
		Every: SweepIDsEvery,
		Aged: func(now time.Time, done func([]string)) {
			before := h.node.Clocks.Median(now).Add(-h.node.TransactionalIDExpiration)
			h.names(txn.Aged{BeforeMs: before.UnixMilli(), Limit: sweepIDs}, now.Add(SweepIDsEvery), done)
		},
		Expire: func(id string) {
			if ref, err := h.find(id); err == nil { // otherwise the next sweep finds it again
				ref.Tell(txn.Expire{})
			}
		},
	}
}

// Transactor implements broker.Directory.
func (h *TransactionHost) Transactor(id string) (actors.Ref, error) { return h.find(id) }
