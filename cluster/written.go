package cluster

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
)

// hasWritten reports whether a replica had a log here. Where it is the only one, the operator may accept that it is lost.
func (m *Member) hasWritten(p *placed) bool {
	return p.id <= m.file.Written() && (!m.config.AcceptLoss || len(p.voters) > 1)
}

// noteWritten notes through which replica all that live here have a log by now. It blocks on the disk.
func (m *Member) noteWritten() {
	if m.directory == nil || m.store == nil || m.directory.here.Load() == nil {
		return
	}
	through := m.file.Written()
	for _, id := range slices.Sorted(maps.Keys(m.directory.here.Load().byID)) {
		if id <= through {
			continue
		}
		tail, _, err := m.store.Load(id)
		if err != nil || tail.First == 0 {
			break
		}
		through = id
	}
	if err := m.file.RaiseWritten(through); err != nil {
		m.config.Logger.Warn("not noted which logs there are", "err", err)
	}
}

// renew has a replica made again from the others, whose log cannot be opened here or is lost. Without others there is nothing
// to make it from.
func (m *Member) renew(p *placed, why error) {
	if m.peers == nil || p.topic == nil || fault.CodeOf(why) != fault.CorruptRecord {
		return
	}
	_, where, _ := m.table.Load().Partition(p.tp)
	if len(where.Replicas) < 2 {
		return
	}
	r := controller.RenewReplica{Partition: p.tp, Replica: p.id, Deadline: m.config.Now().Add(localTimeout)}
	broker.AskController(m.directory, r.Deadline, r, func(_ controller.Done, err error) {
		if err != nil {
			m.config.Logger.Error("damaged replica is not made again from the others", "topic", p.topic.Name,
				"partition", p.tp.Partition, "err", err)
			return
		}
		m.config.Logger.Info("damaged replica is made again from the others", "topic", p.topic.Name, "partition", p.tp.Partition)
	})
}
