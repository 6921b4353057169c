package statedb

// makeRoom keeps to Options.MaxAwake after a database has woken. It evicts those first that were not used since the tender's last
// look, and otherwise at random: tasks take turns, so the least recently used database is the one that is needed next.
func (s *States) makeRoom(woken *DB) {
	if !s.crowded() {
		return
	}
	if !s.warnedOfCrowding.Swap(true) {
		s.o.Logger.Warn("more state databases are in use than fit into memory, so they are opened in turns and tasks are slower",
			"limit", s.o.MaxAwake, "hint", "give the node more memory, add nodes, or use fewer partitions")
	}
	all := s.databases()
	for _, evenIfTouched := range []bool{false, true} {
		for _, d := range all {
			if d != woken && s.crowded() && (evenIfTouched || !d.use.touched.Load()) {
				d.evict()
			}
		}
	}
}

func (s *States) crowded() bool { return s.o.MaxAwake > 0 && s.awake.Load() > int64(s.o.MaxAwake) }

// evict makes the database rest, unless a call is using, opening or closing it.
func (d *DB) evict() {
	if !d.gate.Enter() {
		return
	}
	defer d.gate.Leave()
	if !d.use.mu.TryLock() {
		return
	}
	defer d.use.mu.Unlock()
	if d.badger != nil && d.use.inside == 0 {
		d.restLocked()
	}
}
