package partition

import (
	"encoding/binary"
	"errors"
	"math"
	"time"

	"github.com/millstream-io/millstream/partition/compaction"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

const (
	cleanRowVersion = 1
	cleanRowHeader  = 17 // version, cleaned, waiting
	idleChecks      = 10 // idle and damaged logs are looked at this many times less often

	// While commit markers wait, the row has another version, and them behind its header. Earlier builds read every other.
	commitsRowVersion = 2
	commitsRowHeader  = cleanRowHeader + 24 // last, append time, bytes

	// Where more than one record of a key was left, this version and their number stand in front of one of the others.
	historyRowVersion = 3
	historyRowHeader  = 5
)

// cleaning is how far log compaction has come. What is on the disk of this replica is its own matter; marks
// is what all agree on.
type cleaning struct {
	cleaned  uint64 // each key is once in the log through here, or keep times
	waiting  uint64 // the lowest index of a tombstone in it that waits; 0 for none
	marks    compaction.Marks
	underWay bool
	dirt     state.Dirt // what a pass would go over, as of the last look; no bytes where none is worth it
	again    bool       // what a pass needs is on its way to the disk; it comes soon
	ask      bool       // the store was not asked yet whether a pass is worth it
	looked   uint64     // the applied entry when the log was last looked at
	told     bool       // that a pass failed was logged
	waited   bool       // a replica gets nothing before a pass has ended; see withheld

	end record.Offset // see segment.View.CompactionEnd

	stable record.Offset // where transactions were open from when the last pass began
	held   bool          // and it came as far as that

	commits compaction.Commits // the commit markers that the last pass has left

	keep    int    // the most records of a key that passes have left through cleaned; 0 for 1
	changed uint64 // how far passes had come when cleaned was taken back, or records were erased
	passes  uint64 // how many have ended in this incarnation, also by an error
}

// lasting is what the store has made durable: a pass must not go beyond it, or a restart would lack what
// followed from what is gone.
type lasting struct {
	commit    uint64
	snapshots included
}

// note takes in a write that has become durable.
func (d *lasting) note(w state.Write) {
	d.commit = max(d.commit, w.Tail.Commit)
	for _, row := range w.Carried {
		if row.Kind != RowProducers && row.Kind != RowMachine {
			continue
		}
		index, _, err := splitSnapshotRow(row.Value)
		must(err == nil, "a snapshot row that was written: %v", err)
		if row.Kind == RowProducers {
			d.snapshots.producers = max(d.snapshots.producers, index)
		} else {
			d.snapshots.machine = max(d.snapshots.machine, index)
		}
	}
}

// lastingBound is the last entry that a pass may go over now.
func (r *Replica) lastingBound() uint64 {
	bound := min(r.durable.commit, r.applied)
	if r.producers.Len() > 0 || r.snapped.producers > 0 {
		bound = min(bound, r.durable.snapshots.producers)
	}
	if r.cfg.Machine != nil {
		bound = min(bound, r.durable.snapshots.machine)
	}
	return bound
}

// secure writes what a pass over all that is applied needs to be durable before it.
func (r *Replica) secure() {
	r.takeSnapshot()
	r.write.dirty, r.write.sync, r.clean.again = true, true, true
}

// compactionAt is when the log should be looked at for compaction; the zero time for never.
func (r *Replica) compactionAt() time.Time {
	switch c := &r.clean; {
	case !r.compacts() || c.underWay:
		return time.Time{}
	case (c.again || c.ask || c.waited) && r.full == nil:
		return r.now.Add(min(r.cfg.TickInterval, r.cfg.RetentionCheck))
	case r.damage != nil, c.looked == r.applied && c.waiting == 0 && c.marks.Oldest.Cleaned == 0 && c.dirt.Bytes == 0:
		return r.now.Add(idleChecks * r.cfg.RetentionCheck)
	}
	return r.now.Add(r.cfg.RetentionCheck)
}

// lookSooner looks at a log again that was idle.
func (r *Replica) lookSooner() {
	at := r.now.Add(r.cfg.RetentionCheck)
	if r.cfg.Settings.Compact && r.damage == nil && !r.trim.lookAt.IsZero() && at.Before(r.trim.lookAt) {
		r.trim.lookAt = at
	}
}

// planCompaction begins a pass where it is worth it: to the topic, and then to the store.
func (r *Replica) planCompaction(in Measured) {
	c, s := &r.clean, r.cfg.Settings
	if !r.compacts() || c.underWay || r.full != nil || r.cut != nil {
		return
	}
	c.looked = r.applied
	r.keepFewer()
	policy := compaction.Policy{
		Open: in.Open, MinLagMs: s.MinLagMs, MaxLagMs: s.MaxLagMs, MinDirtyRatio: s.DirtyRatio,
	}
	l := compaction.Log{
		Spans: in.Spans, Bound: min(r.commit, r.applied),
		Cleaned: c.cleaned, Waiting: c.waiting, Tombstones: c.marks.Tombstones,
	}
	if c.commits.Last <= c.marks.Commits {
		l.Released = c.commits
	}
	if c.waited { // for no more than it takes, and whatever the topic says by now
		policy, l.Bound = compaction.Policy{Open: in.Open}, min(l.Bound, c.marks.Horizon())
	}
	stable := r.producers.Stable(r.commitEnd)
	if c.held = c.held && stable == c.stable; c.held { // no pass would come further
		l.Bound = min(l.Bound, c.cleaned)
	}
	now := r.logNowMs()
	work, asked := policy.Weigh(now, l), c.dirt.Bytes > 0
	c.dirt, c.ask = state.Dirt{}, false
	if work.Worth {
		c.dirt = state.Dirt{
			Replica: r.cfg.ID, Bytes: max(work.Dirty, 1), SinceMs: work.SinceMs, Overdue: work.Overdue,
		}
	}
	if work.Worth && in.NotYet && !c.waited {
		c.again, c.ask = false, !asked
		return
	}
	if bound := r.lastingBound(); work.Worth && work.Through > max(bound, c.cleaned) {
		if !c.again {
			r.secure()
			return
		}
		l.Bound = bound // it grew since, or grows too slowly to wait for
		work = policy.Weigh(now, l)
	}
	c.again = false
	if !work.Worth || work.Through < r.tail.First {
		return
	}
	c.underWay, c.dirt, c.stable = true, state.Dirt{}, stable
	c.end, r.viewStale = r.commitEnd, true
	r.eff.Compact = &Compact{
		First: r.tail.First, Cleaned: c.cleaned, Through: work.Through, Tombstones: l.Tombstones, End: r.commitEnd,
		Commits: c.marks.Commits, Stable: stable, Aborts: r.producers.Aborts(), KeepPerKey: s.KeepPerKey,
	}
	if s.KeepPerKey > 1 {
		c.keep = s.KeepPerKey
	}
	if policy.MinLagMs > 0 {
		r.eff.Compact.SpareMs = now - s.MinLagMs
	}
}

// keepFewer makes all of the log dirty again if the topic keeps fewer records of a key than passes have left. Else a tombstone
// would go from the clean part, and the records before it would stay.
func (r *Replica) keepFewer() {
	if c := &r.clean; c.keep > max(1, r.cfg.Settings.KeepPerKey) {
		c.changed = max(c.changed, c.cleaned)
		c.keep, c.cleaned, c.waiting, c.commits, c.held = 0, 0, 0, compaction.Commits{}, false
		r.carryClean()
	}
}

// Builder begins the pass, with at most limitBytes for its keys.
func (k Compact) Builder(limitBytes int) *compaction.Builder {
	b := compaction.NewBuilder(k.Cleaned, limitBytes)
	b.Leave(k.KeepPerKey)
	b.Spare(k.SpareMs)
	b.Release(k.Commits)
	b.Decided(k.Stable, k.Aborts.In)
	return b
}

// logNowMs is the time by which the age of entries is told: the clock of a leader, and what a follower knows
// of it.
func (r *Replica) logNowMs() int64 {
	if r.ready && !r.doubtsClock {
		return max(r.wallMs(), r.log.End().AppendTimeMs)
	}
	e, ok := r.log.At(r.applied)
	must(ok, "the applied entry %d is not in memory", r.applied)
	return e.AppendTimeMs
}

// onCompacted takes in what a pass has done.
func (r *Replica) onCompacted(in Compacted) {
	if in.By != r.cfg.Incarnation {
		r.cfg.Observer.dropped("compacted by an older incarnation")
		return
	}
	c := &r.clean
	c.underWay = false
	c.passes++
	if in.Err != nil {
		r.compactionFailed(in.Err)
		r.lookLater()
		return
	}
	c.told, c.waited = false, false
	r.reread()
	if in.Through >= c.cleaned { // a pass that was cut short has not seen all that wait
		c.cleaned, c.waiting, c.commits = in.Through, in.Facts.Waiting, in.Facts.Commits
		r.viewStale = true
	}
	c.held = c.held || in.Facts.HeldAt == in.Through+1
	// Not as soon as their records are gone here: a new replica may get this list, and the log from one that still has them.
	if last := in.Facts.Unmarked; last.Index > 0 && last.Index <= in.Through {
		r.producers.ForgetAborted(last.Offset + 1)
		r.viewStale = true
	}
	r.carryClean()
	r.cfg.Observer.compacted(in.Before, in.After, r.applied-min(r.applied, c.cleaned))
	r.cfg.Logger.Debug("log compacted", "partition", r.cfg.Name, "through", in.Through, "before", in.Before,
		"after", in.After, "records", in.Facts.Kept, "dropped", in.Facts.Dropped)
	r.markClean()
	r.lookLater()
}

// shown is what readers get from memory: entries as they were appended, and so none of which a pass has taken something
// on the disk.
func (r *Replica) shown() []state.Entry {
	tail := r.log.Tail(r.commit)
	changed := max(r.clean.cleaned, r.clean.changed)
	if len(tail) == 0 || tail[0].Index > changed {
		return tail
	}
	return tail[min(changed+1-tail[0].Index, uint64(len(tail))):]
}

// compactionFailed says once that a pass did not come to its end. It is tried again later.
func (r *Replica) compactionFailed(err error) {
	if errors.Is(err, fault.CorruptRecord) {
		r.spoil(err)
	}
	r.clean.looked = 0
	r.reread()
	if r.clean.told || errors.Is(err, fault.ThrottlingQuotaExceeded) {
		return // other passes have the memory
	}
	r.clean.told = true
	r.cfg.Logger.Warn("the log was not compacted, it will be tried again", "partition", r.cfg.Name, "err", err)
}

// markClean proposes what a leader has to say about compaction: how far its log is clean while tombstones
// wait in it, and through where they may go, once every replica has what they hide and readers had their
// time. Commit markers wait for the replicas only.
func (r *Replica) markClean() {
	c := &r.clean
	if !r.ready || !r.cfg.Settings.Compact {
		return
	}
	var say compaction.Clean
	if c.waiting > c.marks.Tombstones && c.cleaned > c.marks.Newest.Cleaned {
		say.Cleaned = c.cleaned
	}
	// A replica that joins while the mark is on its way would not have been asked.
	if t, ok := c.marks.Ripe(r.logNowMs(), r.cfg.Settings.DeleteRetentionMs, r.minMatch()); ok && r.members.coming == 0 {
		say.Tombstones = t
	}
	if c.commits.Last > c.marks.Commits && r.members.coming == 0 {
		if all := min(c.cleaned, r.minMatch()); all > c.marks.Commits {
			say.Commits = all
		}
	}
	if say != (compaction.Clean{}) {
		frame := say.Append(make([]byte, state.FrameRoom, state.FrameRoom+32))
		r.enqueue(pending{acks: noReply, epoch: record.NoEpoch, entry: state.EntryClean, frame: frame}, nil)
	}
}

// minMatch is the last entry that every replica is known to hold.
func (r *Replica) minMatch() uint64 {
	least := uint64(math.MaxUint64)
	for _, p := range r.node.Status().Progress {
		least = min(least, p.Match)
	}
	return least
}

// commitClean takes in a committed mark. Error: fault.CorruptRecord.
func (r *Replica) commitClean(e state.Entry) error {
	before := r.clean.marks
	if err := r.clean.marks.Apply(e.Payload(), e.AppendTimeMs); err != nil {
		return err
	}
	if r.clean.marks != before {
		r.viewStale = true
		r.carryClean()
		r.reread()
	}
	return nil
}

// carryClean puts what is known of compaction into the next write: version, cleaned, waiting, perhaps commits, marks.
func (r *Replica) carryClean() {
	b := append(make([]byte, 0, 64), cleanRowVersion)
	b = binary.BigEndian.AppendUint64(b, r.clean.cleaned)
	b = binary.BigEndian.AppendUint64(b, r.clean.waiting)
	if k := r.clean.commits; k.Last > 0 {
		b[0] = commitsRowVersion
		b = binary.BigEndian.AppendUint64(b, k.Last)
		b = binary.BigEndian.AppendUint64(b, uint64(k.AppendTimeMs))
		b = binary.BigEndian.AppendUint64(b, uint64(k.Bytes))
	}
	if r.clean.keep > 1 {
		b = append(binary.BigEndian.AppendUint32([]byte{historyRowVersion}, uint32(r.clean.keep)), b...)
	}
	r.write.row(RowClean, r.clean.marks.Append(b))
	r.write.dirty = true
}

// openClean reads what carryClean wrote. Error: fault.CorruptRecord.
func (r *Replica) openClean(b []byte) (err error) {
	if len(b) >= historyRowHeader && b[0] == historyRowVersion {
		if keep := int32(binary.BigEndian.Uint32(b[1:])); keep > 1 {
			r.clean.keep, b = int(keep), b[historyRowHeader:]
		}
	}
	header := cleanRowHeader
	switch {
	case len(b) >= cleanRowHeader && b[0] == cleanRowVersion:
	case len(b) >= commitsRowHeader && b[0] == commitsRowVersion && binary.BigEndian.Uint64(b[cleanRowHeader:]) > 0:
		k := b[cleanRowHeader:]
		header, r.clean.commits = commitsRowHeader, compaction.Commits{
			Last: binary.BigEndian.Uint64(k), AppendTimeMs: int64(binary.BigEndian.Uint64(k[8:])), Bytes: int64(binary.BigEndian.Uint64(k[16:])),
		}
	default:
		return fault.New(fault.CorruptRecord, "compaction row of %d bytes, or not of version %d to %d",
			len(b), cleanRowVersion, historyRowVersion)
	}
	r.clean.cleaned, r.clean.waiting = binary.BigEndian.Uint64(b[1:]), binary.BigEndian.Uint64(b[9:])
	r.clean.marks, err = compaction.DecodeMarks(b[header:])
	return err
}

// emptied reports whether compaction has left no record in an entry of records.
func emptied(e state.Entry) bool {
	if e.Type != state.EntryRecords || !segment.Emptied(e.Payload()) {
		return false
	}
	for rest := e.Payload(); len(rest) > 0; {
		b, next, err := record.Next(rest)
		if err != nil || b.Count() > 0 {
			return false
		}
		rest = next
	}
	return true
}
