package directory

// hasWritten reports whether a replica had a log on this node. If it is the only replica, the operator may accept its loss.
func (d *Directory) hasWritten(p *Replica) bool {
	return p.id <= d.c.File.Written() && (!d.c.AcceptLoss || len(p.voters) > 1)
}

// NoteWritten records the replica id up to which all local replicas have a log. It blocks on the disk.
func (d *Directory) NoteWritten() {
	through := d.c.File.Written()
	for _, id := range d.here.Load().IDs() {
		if id <= through {
			continue
		}
		tail, _, err := d.c.Storage.Log.Load(id)
		if err != nil || tail.First == 0 {
			break
		}
		through = id
	}
	if err := d.c.File.RaiseWritten(through); err != nil {
		d.c.Logger.Warn("list of written logs not saved", "err", err)
	}
}
