package engine

// Progress has the number of a group that has been durable, by the name of its class. Keep it outside the store's directory: an older
// copy of a class has its own sidecar, so only Options.Reached shows that it is behind.
type Progress map[string]uint64

// Progress returns what the sidecars know of all classes, and of those that got an entry with a payload since Open. It includes groups
// that are lost, and also works after Close. It may wait for the disk.
func (s *Store) Progress() (all, grown Progress) {
	all, grown = Progress{}, Progress{}
	for _, c := range s.classes {
		c.noteMu.Lock()
		sequence := c.note.sequence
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
