package cluster

import (
	"path/filepath"

	"github.com/millstream-io/millstream/cluster/internal/repair"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/engine"
)

// openRepairs connects the repair of damaged replicas with the node. It needs the store and the directory.
func openRepairs(m *Member) *repair.Service {
	return repair.Open(repair.Config{
		Self: m.id.member, Dir: m.dir, Store: m.store, Nodes: m.fanout, Table: m.table.Load, Replicas: m.directory.localReplicas,
		Logger: m.config.Logger, Recheck: func(id record.ReplicaID) bool { return recheckDamage(m, id) }, Repaired: m.directory.repaired,
		Found:  func(id record.ReplicaID, index uint64) { _, _ = m.reader.Entries(id, index, index+1, 1, nil) }, // the reader reports it
		Define: m.define, Losses: m.losses, Metadata: m.id.metadata, AnchorDir: tieringDir(m),
	})
}

// noteLosses finds out what a power cut, this start or an interrupted one has lost. It must precede the store's Accept.
func noteLosses(m *Member) (err error) {
	if m.losses, err = repair.OpenLossFile(m.dir); err != nil {
		return err
	}
	if err := m.losses.NoteStart(m.store, m.config.Now()); err != nil {
		m.config.Logger.Warn("start not noted: what a power cut takes with flush.policy=interval may not be recorded", "err", err)
	}
	if err := m.losses.NoteOpened(m.store); err != nil {
		m.config.Logger.Warn(progressNotNoted, "err", err)
	}
	if !m.config.AcceptLoss {
		return nil
	}
	if err := m.losses.Accept(m.store, m.file.Written(), m.config.Now()); err != nil { // a full volume must not prevent the start
		m.config.Logger.Warn("accepted loss not noted: it is recorded only if this start completes", "err", err)
	}
	return nil
}

const progressNotNoted = "progress not noted: an older copy of a storage class may go unnoticed"

// noteStop tells the next start how the store was closed.
func noteStop(m *Member, synced bool) {
	m.losses.NoteStop(synced)
	if m.losses == nil || !synced {
		return
	}
	if err := m.losses.NoteGrown(m.store); err != nil {
		m.config.Logger.Warn(progressNotNoted, "err", err)
	}
}

// openStopped opens the store in the data directory of a node that does not run.
func openStopped(dir string) (*engine.Store, error) {
	return engine.Open(engine.Options{Dir: filepath.Join(dir, logDirName), BallastBytes: -1, SalvageBelow: -1, Reached: repair.Reached(dir)})
}

// recheckDamage reads the reported ranges of a replica again, and reports whether all are intact. A repair may have passed an entry
// before it was damaged.
func recheckDamage(m *Member, id record.ReplicaID) bool {
	reported := m.damage.list()
	m.damage.forget(id)
	for _, d := range reported {
		if d.Replica == id && d.First > 0 {
			_, _ = m.reader.Entries(id, d.First, d.First+1, 1, nil) // the reader reports it
			_, _ = m.reader.Entries(id, d.Last, d.Last+1, 1, nil)
		}
	}
	return m.damage.count(id) == 0
}

// repaired lets a replica lead and serve again. A witness has applied nothing since its damage, so it starts anew and replays its log.
func (d *directory) repaired(id record.ReplicaID) {
	p := d.here.Load().byID[id]
	if p == nil || p.ref.Load() == nil {
		return
	}
	if v := p.view.Load(); v == nil || !v.Witness {
		p.ref.Load().Tell(partition.Repaired{})
	} else if p.replays.Add(1); d.activate(p) == nil { // otherwise the node is closing, or a recovery has started it anew
		p.ref.Load().Tell(partition.Configure{Settings: *p.settings.Load()}) // a change may have gone to the previous activation
	}
}
