package cluster

import (
	"maps"
	"slices"
)

// hasWritten reports whether a replica had a log on this node. If it is the only replica, the operator may accept its loss.
func (m *Member) hasWritten(p *placed) bool {
	return p.id <= m.file.Written() && (!m.config.AcceptLoss || len(p.voters) > 1)
}

// noteWritten records the replica id up to which all local replicas have a log. It blocks on the disk.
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
		m.config.Logger.Warn("list of written logs not saved", "err", err)
	}
}
