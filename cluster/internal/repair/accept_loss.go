package repair

import (
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine"
)

// A start with storage.accept_loss gives data up before it has read the metadata, and afterwards the store shows no trace of that. So:
//
//  1. LossFile.Accept notes which classes are damaged, which logs exist, and where they end. Then the store accepts.
//  2. Terms gives the affected replicas a gap in their leader epochs.
//  3. RecordAccepted replaces the note with their losses, and records those.
//
// After a crash, the next start finds the note and repeats the last two steps. It needs the setting only if a whole log is gone.

// acceptance is what the store had when a loss was accepted. Its keys are a stored format.
type acceptance struct {
	TimeMs  int64                              `json:"time_ms,omitempty"` // 0 if nothing waits to be recorded
	Classes []string                           `json:"classes,omitempty"` // that have lost durable writes
	Written record.ReplicaID                   `json:"written,omitempty"` // the local replicas up to this one have had a log
	Ends    map[record.ReplicaID]record.Offset `json:"ends,omitempty"`    // of the logs that were left; a lower bound
	Used    map[record.ReplicaID][]string      `json:"used,omitempty"`    // the classes that those logs may have written to

	// Term is the highest in which a log has continued after an earlier acceptance. It outlasts the rest, because the metadata records
	// nothing during an upgrade.
	Term uint64 `json:"term,omitempty"`
}

// Accept notes the state of a store that has yet to accept its losses. After an error, only the file lacks the note.
func (f *LossFile) Accept(store *engine.Store, written record.ReplicaID, now time.Time) error {
	return f.change(func(n *lossNotes) {
		was := n.Accepted
		a := &n.Accepted
		a.Ends, a.Used, a.Classes = map[record.ReplicaID]record.Offset{}, map[record.ReplicaID][]string{}, slices.Clone(was.Classes)
		for _, d := range store.Damaged() {
			a.Classes = append(a.Classes, d.Class.String())
		}
		for _, id := range store.Replicas() {
			a.Used[id] = slices.DeleteFunc(slices.Clone(n.Assigned[id]), func(class string) bool { return !a.damaged(class) })
			for _, class := range store.ClassesOf(id) {
				a.Used[id] = withClass(a.Used[id], class.String())
			}
			if earlier, had := was.Ends[id]; had {
				a.Ends[id] = min(Log{store, id}.end(), earlier)
			} else if was.TimeMs == 0 { // otherwise the interrupted start has begun this log
				a.Ends[id] = Log{store, id}.end()
			}
		}
		if was.TimeMs == 0 {
			a.TimeMs, a.Written = now.UnixMilli(), written
		}
	})
}

// end returns the offset after the last intact entry, or a lower bound of it.
func (l Log) end() record.Offset {
	tail, _, _ := l.Store.Load(l.ID) // the replica reports an error
	for i := tail.Last; i >= max(tail.First, 1); i-- {
		if e, err := l.entry(i); err != nil {
			break
		} else if e.Frame != nil {
			return max(tail.LogStart, e.Next())
		}
	}
	return tail.LogStart
}

// LostWrites reports whether a replica has no log, or uses a class whose loss is not accepted. It does not block.
func (s *Service) LostWrites(r broker.LocalReplica) bool {
	used := s.c.Store.ClassesOf(r.ID())
	return len(used) == 0 || slices.ContainsFunc(s.c.Store.Damaged(), func(d state.Damage) bool {
		return slices.Contains(used, d.Class) || d.Class == r.Topic().Config.Class()
	})
}

func (a *acceptance) damaged(class string) bool { return slices.Contains(a.Classes, class) }

// affects reports whether a replica with a present class may have lost records. One with peers never begins anew without its log.
func (a *acceptance) affects(id record.ReplicaID, class state.Class, alone bool) bool {
	ofRecords := slices.ContainsFunc(a.Classes, func(c string) bool { return c != state.ClassMeta.String() })
	if _, has := a.Ends[id]; !has {
		return alone && (id <= a.Written || ofRecords || a.damaged(class.String()))
	}
	classUnknown := a.damaged(state.ClassMeta.String()) // its change may be lost
	return a.damaged(class.String()) || slices.ContainsFunc(a.Used[id], a.damaged) || classUnknown && ofRecords
}

// Terms returns partition.Config.SkipTerms and FirstTerm for the only replica of a partition.
func (s *Service) Terms(r broker.LocalReplica) (skip, first uint64) {
	a := &s.c.Losses.notes.Load().Accepted
	if a.TimeMs == 0 || !a.affects(r.ID(), r.Topic().Config.Class(), true) {
		return 0, 0
	}
	left := meta.Survivor{Term: a.Term} // an old copy of a log does not know the terms of later recoveries
	if _, has := a.Ends[r.ID()]; has {
		left.Replica = r.ID()
	}
	return meta.TermGap, broker.TermBeforeRecovery(s.c.Table(), r.Partition(), left, time.UnixMilli(a.TimeMs)) + meta.TermGap
}

// RecordAccepted records the accepted losses, those of a power cut, and the pending ones. Call it once, when the replicas without peers
// lead. It blocks for one attempt.
func (s *Service) RecordAccepted() {
	if a := s.c.Losses.notes.Load().Accepted; a.TimeMs != 0 {
		losses, term := s.lossesOf(&a)
		if err := s.c.Losses.change(func(n *lossNotes) { n.add(s.c.Table(), losses); n.Accepted = acceptance{Term: term} }); err != nil {
			s.c.Logger.Warn("note of an accepted loss not cleared: the next start may report the loss again", "err", err)
		}
	}
	s.keepPowerCut()
	s.recordOnce()
	s.recording.Store(false)
	s.RecordPending()
}

// lossesOf also returns the new acceptance.Term.
func (s *Service) lossesOf(a *acceptance) (losses []meta.Loss, term uint64) {
	term = a.Term
	if a.affects(s.c.Metadata, state.ClassMeta, true) { // first, because it skips the numbers of losses that were lost with it
		l := meta.Loss{
			Name: meta.MetadataName, Partition: meta.AllPartitions, Cause: meta.LostByAcceptLoss, TimeMs: a.TimeMs,
			Detail: fmt.Sprintf("on node %d", s.c.Self),
		}
		if len(s.c.Table().Members) > 1 {
			l.Detail += "; other nodes may have the changes"
		}
		losses = append(losses, l)
	}
	for _, h := range placement.ReplicasOf(s.c.Table(), s.c.Self) {
		if !a.affects(h.Replica, h.Topic.Config.Class(), len(h.Peers) == 1) {
			continue
		}
		tail, _, _ := s.c.Store.Load(h.Replica) // the replica has reported an error
		l := meta.Loss{
			Topic: h.Topic.ID, Partition: h.Partition.Partition, Cause: meta.LostByAcceptLoss, TimeMs: a.TimeMs, Term: tail.Term,
			Ranges: []meta.LostRange{{From: a.Ends[h.Replica], To: meta.OpenEnd}}, Detail: fmt.Sprintf("on node %d", s.c.Self),
		}
		if used := a.Used[h.Replica]; len(used) > 1 && slices.ContainsFunc(used, a.damaged) { // later records may be in an intact class
			l.Ranges[0].From = min(l.Ranges[0].From, tail.LogStart)
		}
		if len(h.Peers) > 1 {
			l.Detail += "; nothing is lost if another replica had them and has repaired this one: consume from that offset to check"
		}
		if a.Ends[h.Replica] > 0 {
			l.Detail += "; " + broker.LostMarkers
		}
		s.c.Logger.Error("loss accepted: records may be missing from this offset on", "topic", h.Topic.Name, "partition", l.Partition,
			"offset", l.Ranges[0].From)
		losses, term = append(losses, l), max(term, tail.Term)
	}
	return losses, term
}
