package statedb

// Snapshot reads one version of a database, whatever is applied later. Between its calls the database may
// rest or be closed, but the space of replaced rows comes back only after Release.
type Snapshot struct {
	d       *DB
	version uint64
}

// Snapshot holds the newest version. It does not block, and lacks the rows that ApplyBehind has kept.
func (d *DB) Snapshot() Snapshot { return Snapshot{d, d.versions.holdNewest()} }

// Release must be called once.
func (s Snapshot) Release() { s.d.versions.end(s.version, nil, nil, false) }

// Get is DB.Get of the snapshot's version, without the row cache.
func (s Snapshot) Get(dst, key []byte) (value []byte, ok bool, err error) {
	d := s.d
	if err := d.enter(); err != nil {
		return dst, false, err
	}
	defer d.gate.Leave()
	d.counts.Gets.Add(1)
	if err := d.acquire(); err != nil {
		return dst, false, err
	}
	defer d.release()
	txn := d.badger.NewTransactionAt(s.version, false)
	defer txn.Discard()
	return d.read(txn, dst, key)
}

// GetCached is Get that uses the row cache while the snapshot is the newest version.
func (s Snapshot) GetCached(dst, key []byte) (value []byte, ok bool, err error) {
	value, ok, err = s.d.Get(dst, key)
	if newest, _ := s.d.versions.state(); newest == s.version {
		return value, ok, err
	}
	return s.Get(dst, key)
}

// Range is a forward DB.Range of the snapshot's version.
func (s Snapshot) Range(lo, hi []byte, fn func(key, value []byte) bool) error {
	return s.d.rangeAt(s.version, lo, hi, false, fn)
}

// DiskBytes is the size of the database's files. It blocks on the disk.
func (d *DB) DiskBytes() int64 { return diskBytes(d.dir) }

// Space returns the free and the total bytes of the volume.
func (s *States) Space() (free, total int64, _ error) { return s.o.Faults.Space() }
