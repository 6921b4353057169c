package engine

import (
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Progress has the number of a group that has been durable, by the name of its class. Keep it outside the store's directory: an older
// copy of a class has its own sidecar, so only Options.Reached shows that it is behind.
type Progress map[string]uint64

// Progress returns what the sidecars know of all classes, and of those that got an entry with a payload since Open. It includes groups
// that are lost, even with their folder, and also works after Close. It may wait for the disk.
func (s *Store) Progress() (all, grown Progress) {
	all, grown = Progress{}, Progress{}
	for _, c := range s.classes {
		c.noteMu.Lock()
		sequence := max(c.note.sequence, s.o.Reached[c.id.String()])
		c.noteMu.Unlock()
		if sequence == 0 {
			continue
		}
		if all[c.id.String()] = sequence; c.grown.Load() {
			grown[c.id.String()] = sequence
		}
	}
	return all, grown
}

// EndsRelaxed reports whether a replica's last write is in state.ClassRelaxed. No other log loses acknowledged writes in a power cut,
// because a change of class is durable at once. It does not block.
func (s *Store) EndsRelaxed(id record.ReplicaID) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r := s.replicas[id]
	return r != nil && r.known && r.home == state.ClassRelaxed
}

// noteMissing marks a class without a folder as damaged if it has had groups: a replica with older writes in another class would look
// whole. The node has its own check for the metadata.
func (c *class) noteMissing() {
	if reached := c.s.o.Reached[c.id.String()]; reached > 0 && c.id != state.ClassMeta {
		c.lose(1, reached, "its folder is not there")
	}
}
